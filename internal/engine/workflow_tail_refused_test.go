package engine

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// The run that has called the entity may end before it reads the refusal, which then leaves no other trace.
func TestStartByTheTailCallOfAnAwaitedEntityIsADeadLetterIfItsQueueRefusesIt(t *testing.T) {
	r := newQueueRig(t, true)
	unqueued := flow
	unqueued.Name = "caller"
	r.config.Kinds[0] = thing("add")
	r.config.Kinds = append(r.config.Kinds, unqueued)
	r.restart(nil)
	r.program["add"] = func(*msg.Turn) *msg.Outcome {
		return &msg.Outcome{Tail: &msg.Outgoing{Target: flowRef("refused"), Handler: msg.HandlerRun, Payload: script()}}
	}
	for _, id := range []string{"holder", "first", "second"} { // they fill the queue
		r.submitFlow(id, action{Do: "await"})
	}

	start := msg.Request{Target: msg.Ref{Kind: unqueued.Name, Key: "c"}, Handler: msg.HandlerRun, Payload: script(action{Do: "call", Name: "a"})}
	want(t, r.call(start), "")
	letters := 0
	for _, p := range r.partitions {
		letters += p.deadLetters.Len()
	}
	if letters != 1 {
		t.Errorf("got %d dead letters, want 1", letters)
	}
}
