package topic

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

func TestHandlerGetsTheDataInSpiteOfFlawedMetadata(t *testing.T) {
	const item, frame, head = `{"cents":5}`, "\x00\x00\x00\x00\x01", `{"specversion":"1.0","id":"e","source":"/s","type":"t",`
	for _, c := range []struct{ header, value, want string }{
		{"", head + `"tenantId":"x","trace":{},"time":7,"data":` + item + "}", item + " [{tenantId x} {time 7} {trace {}}]"},
		{"", `{"specversion":"1.0","source":"/s","type":"t","data":1}`, "the event has no id"},
		{"", `{"specversion":"0.3","id":"e","source":"/s","type":"t"}`, "unsupported specversion"},
		{"", `{"specversion":"mine"}`, `{"specversion":"mine"} []`},
		{"ce_traceparent=1", head + `"data":` + item + "}", item + " []"},
		{"ce_datacontenttype=text/plain", "5", `"5" []`},
		{"ce_time=yesterday", item, item + " [{ce_time yesterday}]"},
		{"ce_tenant_id=x", item, item + " [{ce_tenant_id x}]"},
		{"content-type=application/json", frame + item, item + " []"},
		{"", frame + head + `"data":` + item + "}", item + " []"},
	} {
		r := broker.Record{ID: "r", Value: []byte(c.value)}
		if name, value, found := strings.Cut(c.header, "="); found {
			r.Headers = []msg.Header{{Name: name, Value: value}}
		}
		e, others, err := EventOf(&r, "/s")
		got := fmt.Sprintf("%s %v", e.input(schema{}), others)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%q: got %s", c, got)
		}
	}
	e, _, err := EventOf(&broker.Record{ID: "r", Value: []byte(frame + item)}, "/s")
	if got := e.input(schema{Type: "string"}); err != nil || !bytes.Equal(got, jsonOf(frame+item)) {
		t.Errorf("got %s and %v for a string, want the text with its frame", got, err)
	}
	if got := e.input(schema{Type: []any{"string", "null"}}); got[0] != '"' {
		t.Errorf("got %s for an optional string, want a string", got)
	}
	if got := e.input(schema{ContentEncoding: "base64"}); !bytes.Equal(got, jsonOf(e.Body)) {
		t.Errorf("got %s for []byte, want the value with its frame", got)
	}
}

func TestKeptHeadersDoNotSteerNATS(t *testing.T) {
	r := broker.Record{Headers: []msg.Header{{Name: "ce-time", Value: "t"}}}
	e := Event{Others: []msg.Header{{Name: "Nats-Rollup", Value: "all"}, {Name: "a:b", Value: "\r\n"}, {Name: "ce-time", Value: "x"}}}
	e.addOthers(&r, HeaderPrefix)
	if got, want := fmt.Sprint(r.Headers), "[{ce-time t} {record-Nats-Rollup all} {a%3Ab %0D%0A} {record-ce-time x}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Release 0.3.0 lacks these fields, so a noun without any fields must take them.
func TestFieldsOfRefusalsAndRecordsKeepTheirEncodingAndCanBeSkipped(t *testing.T) {
	var got strings.Builder
	for _, n := range []codec.Noun{
		&Event{Key: []byte("k"), Others: []msg.Header{{Name: "n", Value: "v"}}, Null: true}, &Ack{Refused: true, PauseSeconds: 2},
		&Subscription{Position: Position{Refused: true}}, &broker.Position{Stamps: []uint64{0, 3}}, &broker.Batch{Stamps: []uint64{4}, Notice: "n"},
		&Event{EmptyKey: true, NullKey: true, NullOthers: []uint64{0}}, &broker.Record{EmptyKey: true, NullHeaders: []uint64{0}}, &broker.Position{Held: []uint64{0}},
	} {
		fmt.Fprintf(&got, "%T %x\n", n, codec.Append(nil, n))
		if err := codec.Decode("Place", codec.Append(nil, n), new(Place)); err != nil {
			t.Errorf("%T: %v", n, err)
		}
	}
	fmt.Fprintf(&got, "%s\n", jsonOf(again{keyless{"s", []byte("{}"), &skipped{"r", []byte("e"), true}}, "t", "u", "", "b/t", true, "i", Secrets{}}))
	if want, err := os.ReadFile("testdata/refusals.golden"); got.String() != string(want) {
		t.Errorf("got\n%swant (error %v)\n%s", &got, err, want)
	}
}
