package shape

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// converting reads the earlier name of its field, and writes a member that it does not read.
type converting struct{ Amount int }

func (c *converting) UnmarshalJSON(text []byte) error {
	var both struct{ Amount, Cents int }
	err := json.Unmarshal(text, &both)
	c.Amount = both.Amount + both.Cents
	return err
}

func (c converting) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]int{"Amount": c.Amount, "Scale": 2})
}

type probed struct {
	ID    int
	Lines []map[string]*struct{ Price int }
	Sum   converting
	Raw   json.RawMessage
	Any   map[string]any
	Next  *probed
}

func probeOf[T any](codec Codec) *Probe {
	return NewProbe(new(New(reflect.TypeFor[T](), codec, false, func(reflect.Type) (reflect.Type, bool, bool) { return nil, false, false })))
}

func TestProbeFindsExactlyTheUnreadMembers(t *testing.T) {
	p := probeOf[probed](nil)
	for text, want := range map[string]string{
		`{"id":1,"Raw":{"a":1},"Any":{"b":{"c":1}}}`:       "",
		`{"a":0.0,"b":"","c":null,"d":[],"e":{"f":false}}`: "",
		`{"ID":1,"Id":2}`: "Id",
		`{"lines":[{"k":{"Tax":0}},{"k":{"Tax":1},"l":{"Tax":2}}]}`: "Lines.Tax",
		`{"Sum":{"Cents":7,"Scale":2}}`:                             "",
		`{ "Sum" : { "Cents" : 7, "Tip" : 1 }, "Next":{"x":true}}`:  "Sum.Tip Next.x",
	} {
		reading, err := p.Read(msg.Payload{Body: []byte(text)})
		var got []string
		for _, e := range reading.Unread {
			got = append(got, e.Path)
		}
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: got %v and %v, want %q", text, got, err, want)
		}
	}
	for _, want := range []string{"Lines.Price", "Sum.Scale", "Any.*", "Next.ID"} {
		if !slices.Contains(p.Paths(), want) {
			t.Errorf("the paths %v lack %s", p.Paths(), want)
		}
	}
}

type gobCodec struct{}

func (gobCodec) ContentType() string             { return "application/x-gob" }
func (gobCodec) Unmarshal(b []byte, v any) error { return gob.NewDecoder(bytes.NewReader(b)).Decode(v) }

func (gobCodec) Marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	err := gob.NewEncoder(&b).Encode(v)
	return b.Bytes(), err
}

func TestProbeTrustsACodecOnlyIfItWritesTheValueAgain(t *testing.T) {
	type fee struct{ ID, Cents int }
	body, _ := gobCodec{}.Marshal(fee{1, 777})
	for opaque, p := range map[bool]*Probe{false: probeOf[fee](gobCodec{}), true: probeOf[struct{ ID, Amount int }](gobCodec{})} {
		if got, err := p.Read(msg.Payload{ContentType: "application/x-gob", Body: body}); err != nil || got.Opaque != opaque {
			t.Errorf("got %+v and %v, want Opaque %v", got, err, opaque)
		}
	}
}
