package cloudstate

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/replicated"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

func TestPayloadsSurviveATopic(t *testing.T) {
	for url, want := range map[string]string{
		"type.googleapis.com/a.B": "application/protobuf a.B \n\x02{}",
		"json.cloudstate.io/a/B":  "application/json a/B {}",
		"p.cloudstate.io/string":  "text/plain; charset=utf-8 string {}",
		"p.cloudstate.io/bytes":   "application/octet-stream bytes {}",
		"p.cloudstate.io/int32":   typeAny + " p.cloudstate.io/int32 \n\x02{}",
	} {
		m := Message{Payload: Any{url, []byte("\n\x02{}")}, Metadata: []Metadatum{{Key: "CE-ID", Value: []byte("own")}}}
		e, err := EventOf(&m, "source", "default")
		if got := fmt.Sprintf("%s %s %s", e.ContentType, e.Attribute("type"), e.Body); got != want || err != nil || e.Attribute("id") != "own" {
			t.Errorf("%s: got %+v and error %v, want %q with its own id", url, e, err, want)
		}
		if got := MessageOf(e).Payload; !reflect.DeepEqual(got, m.Payload) {
			t.Errorf("got %q, want %q", got, m.Payload)
		}
	}
}

func TestDataOfAnEventChoosesThePayload(t *testing.T) {
	for _, c := range []struct{ contentType, body, url, value string }{
		{"", `2`, urlJSON + "t", `2`},
		{"", `two`, urlBytes, `two`},
		{"text/plain; charset=iso-8859-1", "\xfc", urlString, "ü"},
		{"application/xml; charset=iso-8859-1", "\xfc", urlBytes, "\xfc"},
	} {
		e := topic.Event{ContentType: c.contentType, Body: []byte(c.body), Attributes: []msg.Header{{Name: "type", Value: "t"}}}
		if got, want := MessageOf(&e).Payload, (Any{c.url, codec.Append(nil, &wrapped{[]byte(c.value)})}); !reflect.DeepEqual(got, want) {
			t.Errorf("%s %q: got %q, want %q", c.contentType, c.body, got, want)
		}
	}
}

func TestEventThatKeepsFailingBecomesADeadLetter(t *testing.T) {
	current := &turn{Turn: &msg.Turn{Message: new(msg.Message)}, outcome: new(msg.Outcome)}
	c := &Command{Retried: true, Failures: failuresMax - 1, To: remote.Address{Entity: topic.Ref("t")}}
	current.end(c, &Commit{Steps: []Step{{Kind: StepEffect}, {Kind: StepResult, Result: Result{Code: codeUnknown, Failure: "boom"}}}})
	if sends := current.outcome.Sends; len(sends) != 2 || sends[0].Handler != topic.HandlerAck || !strings.Contains(c.GivenUp, "boom") {
		t.Errorf("got %+v, want an ack and the dead letter", sends)
	}
}

// randomDelta returns a delta of a map with all types in it.
func randomDelta(r *rand.Rand, of replicated.Type) replicated.Delta {
	d := replicated.Delta{Type: of, Number: r.Uint64N(2), Content: []byte{byte(r.IntN(2))}, Cleared: of != replicated.GSet && r.IntN(9) == 0}
	for _, list := range []*[]replicated.Entry{&d.Added, &d.Updated, &d.Removed}[:1+r.IntN(3)] {
		e := replicated.Entry{Key: []byte{byte(r.IntN(7))}}
		if of == replicated.ORMap {
			e.Delta = randomDelta(r, replicated.Type(1+int(e.Key[0])+r.IntN(2)))
		}
		*list = append(*list, e)
	}
	return d
}

func TestDiffsAndSnapshotsLeadToTheValue(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	var stored, shown replicated.Value
	for n := range 1000 {
		for range 1 + r.IntN(3) {
			stored.Apply(new(randomDelta(r, replicated.ORMap)))
		}
		d, ok := replicated.Diff(&shown, &stored, n%2 == 0)
		if shown.Adopt(&d); !ok || !reflect.DeepEqual(viewOfCRDT(&shown), viewOfCRDT(&stored)) {
			t.Fatalf("step %d: got %+v, want %+v", n, shown.Whole(), stored.Whole())
		}
		var loaded replicated.Value
		if err := loaded.ApplyEncoded(codec.Append(nil, new(stored.Whole()))); err != nil || !reflect.DeepEqual(loaded.Whole(), stored.Whole()) {
			t.Fatalf("step %d: loaded %+v with error %v, want %+v", n, loaded.Whole(), err, stored.Whole())
		}
	}
}
