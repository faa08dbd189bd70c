package engine

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// The queue is full, and the process crashes after each record of the delete in turn.
func TestDeleteOfARetiredEntityMakesDeadLettersOfItsMessages(t *testing.T) {
	const messages = 3
	for crash := range messages + 2 {
		r := newRig(t, 1, Limits{QueueMax: messages}, thing("add"))
		r.program["add"] = add
		r.mustCall("a", "add")
		r.holding["a"] = true
		for range messages {
			want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("a"), Handler: "add"}), "")
		}
		r.config.Kinds = nil
		r.restart(nil)
		r.advance(time.Minute)
		r.crashAfter = crash
		for range 2 { // the client repeats it
			r.request(msg.Request{Operation: msg.OperationDelete, Target: ref("a"), Identity: session(1, 1)})
			r.advance(time.Minute)
		}
		p, exists := r.partitions[0], r.call(msg.Request{Operation: msg.OperationExists, Target: ref("a")}).Found
		if exists || p.parked.Len() > 0 || p.deadLetters.Len() != messages {
			t.Errorf("crash %d: exists: %v, %d parked, %d dead letters; want only %d dead letters", crash, exists, p.parked.Len(), p.deadLetters.Len(), messages)
		}
		r.sameAfterReplay()
	}
}

func TestTerminateGivesUpTheStartOfARetiredWorkflow(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing(msg.HandlerRun)) // an entity keeps the message in its inbox, like a start under way
	r.program[msg.HandlerRun], r.holding["a"] = add, true
	start := r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("a"), Handler: msg.HandlerRun})
	r.config.Kinds = nil
	r.restart(nil)
	for range 2 { // the client repeats it
		want(t, r.call(msg.Request{Operation: msg.OperationTerminate, Mode: msg.ModeWorkflow, Target: ref("a"), Identity: session(1, 1)}), "")
	}
	want(t, r.call(msg.Request{Operation: msg.OperationResult, Invocation: start.Invocation}), msg.CodeCancelled)
	if p := r.partitions[0]; p.parked.Len() > 0 || p.deadLetters.Len() != 1 {
		t.Errorf("got %d parked and %d dead letters, want only one dead letter", p.parked.Len(), p.deadLetters.Len())
	}
	r.sameAfterReplay()
}
