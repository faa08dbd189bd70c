package topic

import (
	"context"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
)

// A sink is deleted and set again while its write waits for the broker. The old write must neither follow the newer
// events, nor fence their writer and replace its mark.
func TestSinkThatIsSetAgainWaitsForTheWriteOfTheDeletedOne(t *testing.T) {
	var b brokertest.Memory
	_, _ = b.CreateTopic(t.Context(), "t", 1, 1) // never fails
	p := New(Config{Brokers: map[string]broker.Conn{"main": &b}})
	defer p.Close()
	send := func(incarnation string, number uint64) error {
		return p.write(t.Context(), &write{Sink: "s", Output: Output{To: "main/t", ExactlyOnce: true, Raw: true}, Incarnation: incarnation,
			First: number, Events: []encodedEvent{codec.Append(nil, &Event{Number: number, Body: []byte(incarnation + " ")})}})
	}
	b.Fail = func(context.Context, string) error {
		b.Fail = nil
		_ = send("new", 1) // its answer is lost, so the topic repeats it
		return nil
	}
	for number, incarnation := range []string{"old", "new"} {
		if err := send(incarnation, uint64(number)); err != nil {
			t.Fatal(err)
		}
	}
	var got []byte
	for _, r := range b.Records("t") {
		got = append(got, r.Value...)
	}
	if want := "old new "; string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The answer to a write is lost, and one of its events is erased before the topic repeats it.
func TestMarkCoversABatchWithAnErasedEvent(t *testing.T) {
	w := write{Incarnation: "i", Events: []encodedEvent{{1}, {2}, {3}}}
	mark := w.mark(2)
	w.Events[0] = nil
	if covered, err := w.covered(mark); covered != 2 || err != nil {
		t.Errorf("got %d and error %v, want 2", covered, err)
	}
}
