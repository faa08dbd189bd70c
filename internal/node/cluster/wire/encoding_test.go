package wire

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// filler sets all fields of a value, each to a value of its own.
type filler struct {
	t    *testing.T
	next uint64
}

func (f *filler) fill(v reflect.Value) {
	f.next++
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		f.fill(v.Elem())
	case reflect.Struct:
		switch filled := v.Addr().Interface().(type) {
		case *msg.Delivery: // It has no other policies than conditional ones.
			defer func() { filled.OnConflict = msg.ConflictRejectIfOpen }()
		case *msg.SignalPlace: // It is either in the journal or has a key.
			defer func() { filled.Key = "" }()
		case *msg.Workflow: // Its attributes are sorted.
			defer func() { filled.Attributes = []msg.Header{{Name: "a", Value: "1"}, {Name: "b", Value: "2"}} }()
		}
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() && v.Field(i).Type() != reflect.TypeFor[msg.Advice]() {
				f.fill(v.Field(i))
			}
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		f.fill(v.Index(0))
		f.fill(v.Index(1))
	case reflect.Array:
		for i := range v.Len() {
			f.fill(v.Index(i))
		}
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Uint8:
		v.SetUint(1) // valid for all enumerations
	case reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(f.next)
	case reflect.Int, reflect.Int32, reflect.Int64:
		v.SetInt(int64(f.next))
	case reflect.String:
		v.SetString(strings.Repeat("x", int(f.next%7)) + string(rune('a'+f.next%26)))
	case reflect.Interface:
		v.Set(reflect.ValueOf(&tables{{name: "list", list: true, entries: []entry{{"", []byte("1")}}}, {name: "map", entries: []entry{{"k", []byte("2")}, {"l", []byte("3")}}}}))
	case reflect.Map:
		// Places of a search follow from its other fields.
	case reflect.Func:
		// The node of the partition calls Reply.Read.
	default:
		f.t.Fatalf("cannot fill a %v", v.Type())
	}
}

func TestEveryFieldOfAFrameIsEncoded(t *testing.T) {
	f := &Frame{}
	(&filler{t: t}).fill(reflect.ValueOf(f).Elem())
	f.Probe.Runner, f.Probe.Err = msg.Party{}, nil                  // such a probe stays in its node
	f.Reply.Err.Advice = msg.Advice{PauseSeconds: 7, Refusal: true} // No other advice leaves its node.
	f.Probe.Search.Places = placesOf(f.Probe.Search)
	f.Reply.Unheard = &msg.Unheard{Kind: msg.UnheardUnread, Target: f.Request.Target, Handler: "go", Count: 2} // A sort uses one of its fields.
	f.Request.Children = false                                                                                 // It stays in its node.
	f.Request.Starts = nil                                                                                     // Only an await has them.
	got, err := Decode(Append(nil, f))
	if err != nil {
		t.Fatal(err)
	}
	compare(t, "Frame", reflect.ValueOf(got).Elem(), reflect.ValueOf(f).Elem())
}

// compare reports the fields that differ.
func compare(t *testing.T, name string, got, want reflect.Value) {
	t.Helper()
	switch {
	case reflect.DeepEqual(got.Interface(), want.Interface()):
	case want.Kind() == reflect.Pointer && !got.IsNil():
		compare(t, name, got.Elem(), want.Elem())
	case want.Kind() == reflect.Slice && got.Len() == want.Len():
		for i := range want.Len() {
			compare(t, name, got.Index(i), want.Index(i))
		}
	case want.Kind() == reflect.Struct:
		for i := range want.NumField() {
			if want.Type().Field(i).IsExported() {
				compare(t, name+"."+want.Type().Field(i).Name, got.Field(i), want.Field(i))
			}
		}
	default:
		t.Errorf("%s: got %+v, want %+v", name, got.Interface(), want.Interface())
	}
}

func TestAnEmptyFrameStaysEmpty(t *testing.T) {
	for _, f := range []Frame{{}, {Kind: KindRequest, Request: &msg.Request{}}, {Kind: KindReply, Reply: &msg.Reply{}}, {Kind: KindDeliver, Message: &msg.Message{}}} {
		got, err := Decode(Append(nil, &f))
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(got, &f) {
			t.Errorf("got %+v, want %+v", got, &f)
		}
	}
}

func TestAReplyThatIsTooLargeBecomesAnError(t *testing.T) {
	large := &tables{{name: "t", entries: []entry{{"k", make([]byte, stateBytesMax+1)}}}}
	got, err := Decode(Append(nil, &Frame{Kind: KindReply, Call: 7, Reply: &msg.Reply{State: &msg.Snapshot{Fields: large}}}))
	if err != nil {
		t.Fatal(err)
	}
	if got.Call != 7 || got.Reply.Err == nil || got.Reply.Err.Code != msg.CodePayloadTooLarge {
		t.Errorf("got %+v, want an error with code %s", got.Reply, msg.CodePayloadTooLarge)
	}
}

func TestDamagedFramesAreErrors(t *testing.T) {
	f := &Frame{}
	(&filler{t: t}).fill(reflect.ValueOf(f).Elem())
	encoded := Append(nil, f)
	random := rand.New(rand.NewPCG(1, 2))
	for range 10_000 {
		damaged := append([]byte(nil), encoded[:random.IntN(len(encoded))]...)
		for range random.IntN(4) {
			if len(damaged) > 0 {
				damaged[random.IntN(len(damaged))] = byte(random.Uint32())
			}
		}
		_, _ = Decode(damaged) // does not panic
	}
}

// Such a node skips unknown fields, and refuses an operation from its OperationCount on.
func TestRemoteRequestHasAnOperationThatOlderNodesRefuse(t *testing.T) {
	sent := &msg.Request{Operation: msg.OperationSubmit, Remote: true}
	encoded := Append(nil, &Frame{Kind: KindRequest, Request: sent})

	var older Frame
	if err := codec.DecodeKnown("Frame", encoded, (*frame)(&older)); err != nil {
		t.Fatal(err)
	}
	if older.Request.Operation < msg.OperationCount || sent.Operation != msg.OperationSubmit || msg.OperationCount >= remoteBit {
		t.Errorf("an older node reads the operation %d, and the sender keeps %d", older.Request.Operation, sent.Operation)
	}
}

// Nodes of release 0.9.0 read these facts from the headers of a request.
func TestMarksAndStartsOfARequestTravelAsHeaders(t *testing.T) {
	start := msg.Request{Operation: msg.OperationSubmit, OnConflict: msg.ConflictRejectIfOpen, Headers: []msg.Header{{Name: "tenant", Value: "acme"}},
		Marks: msg.MarksOf(msg.RareMarks{Start: msg.StartMarks{NoWait: true}})}
	start.Marks.SetCaller("ada")
	await := msg.Request{Operation: msg.OperationAwait, Remote: true, Starts: []msg.NamedStart{{ID: "b", Key: "1"}, {ID: ":caller", Key: "2"}}}

	for want, r := range map[string]*msg.Request{
		"reject [{:caller ada} {:no-wait true} {:on-conflict reject_if_open} {tenant acme}]": &start,
		"attach [{b 1} {:caller 2}]": &await,
	} {
		before := *r
		encoded := Append(nil, &Frame{Kind: KindRequest, Request: r})

		var older Frame
		if err := codec.DecodeKnown("Frame", encoded, (*frame)(&older)); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(older.Request.OnConflict.Name(), " ", older.Request.Headers); got != want {
			t.Errorf("got %s on the wire, want %s", got, want)
		}
		if got, err := Decode(encoded); err != nil || !reflect.DeepEqual(*got.Request, before) || !reflect.DeepEqual(*r, before) {
			t.Errorf("got %+v and %v, and the sender keeps %+v, want %+v", got, err, r, before)
		}
	}
}
