package topic

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// idLog is a writer that keeps the ids of its records, with a sign in place of a hash.
type idLog struct {
	broker.Writer
	ids []string
}

func (l *idLog) Write(_ context.Context, records []broker.Record, _ broker.Mark) error {
	for n := range records {
		parts := strings.Split(records[n].ID, "-")
		l.ids = append(l.ids, parts[0]+"-"+parts[1]+strings.Repeat("#", len(parts)-2))
	}
	return nil
}

// Release 0.4.0 has begun a batch, whose ids have no hash. The broker may have it, so its repeat needs the same ids.
func TestBatchOfAnOlderReleaseKeepsItsIDsUntilItIsAcknowledged(t *testing.T) {
	s := &Subscription{Position: Position{Ticket: "old"}, Sink: &Sink{Incarnation: "i", Since: 1, Writing: true}}
	var log idLog
	var events [][]byte
	acknowledge := func(a *Ack) {
		events = append(events, codec.Append(nil, &Event{Number: uint64(len(events)), Body: []byte("1")}))
		turn := &turn{Turn: &msg.Turn{Message: new(msg.Message)}, program: New(Config{}), outcome: new(msg.Outcome),
			root: Root{Next: uint64(len(events))}, added: events, moved: map[string]Position{}}
		turn.ackSink(sinkPrefix+"s", s, a)
		var w write
		if err := codec.Decode("Write", turn.outcome.Tasks[0].Input.Body, &w); err != nil {
			t.Fatal(err)
		}
		if err := (&writer{Writer: &log}).write(t.Context(), &w, "ce-"); err != nil {
			t.Fatal(err)
		}
	}
	acknowledge(new(Ack)) // the write was cut off by the upgrade
	acknowledge(&Ack{Incarnation: "i", Next: 1})
	acknowledge(new(Ack))
	if got, want := fmt.Sprint(log.ids), "[i-0 i-1# i-1# i-2#]"; got != want {
		t.Errorf("got the ids %s, want %s", got, want)
	}
}

// idsOfBody publishes a body from KAR as the first event of a topic, and returns its ids for a URL and for a broker.
func idsOfBody(t *testing.T, now msg.Time, body string) [2]string {
	in := &msg.Turn{Now: now, Message: &msg.Message{Target: Ref("t"), Handler: HandlerPublish, Payload: payload(&Event{Body: []byte(body)})}}
	in.State.Exists = true
	changes := New(Config{}).Turn(t.Context(), in).Changes
	var posted Event
	if err := codec.Decode("Event", changes[0].Value, &posted); err != nil {
		t.Fatal(err)
	}
	written := posted
	posted.completeForURL()
	return [2]string{posted.Attribute("id"), msg.HeaderOf(written.Record("i-0", "ce-").Headers, "ce-id")}
}

func TestCopyOfTheDataGivesOtherIDsToOtherBodies(t *testing.T) {
	first := idsOfBody(t, 1, "a")
	if again := idsOfBody(t, 1, "a"); again != first {
		t.Errorf("got %q and %q for one event", first, again)
	}
	for _, other := range [][2]string{idsOfBody(t, 1, "b"), idsOfBody(t, 2, "a")} {
		if other[0] == first[0] || other[1] == first[1] {
			t.Errorf("got %q and %q for two events", first, other)
		}
	}
}
