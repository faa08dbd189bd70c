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

// The process crashes after each record of the delete in turn, and the next one has the code again.
func TestDeleteOfARetiredInitialiserLeavesAKeyThatWorks(t *testing.T) {
	for crash := range 3 {
		r := newMadeRig(t)
		served := r.config.Kinds
		want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: madeRef("a"), Handler: "add"}), "")
		r.config.Kinds = served[1:]
		r.restart(nil)
		r.crashAfter = crash
		r.request(msg.Request{Operation: msg.OperationDelete, Target: madeRef("a")})
		r.advance(time.Minute)
		r.config.Kinds, r.crashAfter, r.tasks = served, 0, nil
		r.restart(nil)
		update := r.request(msg.Request{Target: madeRef("a"), Handler: "add"})
		r.performAll(1, "7")
		want(t, update.reply(t), "")
		r.sameAfterReplay()
	}
}

func TestDeleteEndsARetiredInitialiserWhoseCallerIsGone(t *testing.T) {
	r := newMadeRig(t)
	r.request(msg.Request{Target: madeRef("a"), Handler: "add"})
	r.config.Kinds = r.config.Kinds[1:]
	r.restart(nil)
	want(t, r.call(msg.Request{Operation: msg.OperationDelete, Target: madeRef("a")}), "")
	r.sameAfterReplay()
}

func TestDeleteEndsARepeatingReminderWithoutAHandler(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("add", "gone"))
	r.program["add"] = func(t *msg.Turn) *msg.Outcome {
		o := add(t)
		o.Remind = []msg.Reminder{{Name: "n", Handler: "gone", Due: r.now.Add(time.Hour), Schedule: msg.Schedule{Every: time.Second}}}
		return o
	}
	r.mustCall("a", "add")
	r.config.Kinds = []msg.Kind{thing("add")}
	r.restart(nil)
	r.advance(2 * time.Hour)
	if r.partitions[0].parked.Len() != 1 {
		t.Fatal("the reminder has not parked its entity")
	}
	deleted := r.request(msg.Request{Operation: msg.OperationDelete, Target: ref("a")})
	r.advance(time.Minute)
	want(t, deleted.reply(t), "")
	if p := r.partitions[0]; p.parked.Len() > 0 || p.deadLetters.Len() != 1 {
		t.Errorf("got %d parked and %d dead letters, want only one dead letter", p.parked.Len(), p.deadLetters.Len())
	}
	r.sameAfterReplay()
}
