package engine

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: operators get a report of each accepted input that fails without a caller. Method: inputs
// that fail, and the reports about them.

// unheard returns the reported failures, as "handler: reason".
func (r *rig) unheard() (list []string) {
	for n := range r.reports {
		if u := r.reports[n].Unheard; u != nil {
			list = append(list, u.Handler+": "+u.Reason)
		}
	}
	return list
}

// allLetters returns the dead letters of all partitions.
func (r *rig) allLetters() (list []*msg.DeadLetter) {
	for _, p := range r.partitions {
		list = append(list, p.deadLetters.Values()...)
	}
	return list
}

func (r *rig) redeliverLetter(d *msg.DeadLetter) msg.Reply {
	r.t.Helper()
	return r.call(msg.Request{Operation: msg.OperationRedeliver, Target: d.Message.Target, Invocation: d.ID})
}

func spoil(*msg.Turn) *msg.Outcome {
	return &msg.Outcome{Err: &msg.Error{Code: "spoilt", Class: msg.ClassConflict, Message: "it is spoilt"}}
}

func TestFailureWithoutCallerIsADeadLetter(t *testing.T) {
	type handler = func(*msg.Turn) *msg.Outcome
	with := func(change func(o *msg.Outcome)) handler {
		return func(t *msg.Turn) *msg.Outcome { o := sendTo("add", "a")(t); change(o); return o }
	}
	for name, c := range map[string]struct {
		add  handler // of the receiver
		send handler // of the sender
		want string
	}{
		"a message is refused":       {spoil, sendTo("add", "a"), "spoilt: it is spoilt"},
		"a submission is refused":    {spoil, spoil, "spoilt"},
		"a turn writes too much":     {func(*msg.Turn) *msg.Outcome { return become(strings.Repeat("x", 5000)) }, sendTo("add", "a"), "would write"},
		"a message comes too late":   {add, with(func(o *msg.Outcome) { o.Sends[0].Deadline = 1 }), "deadline passed"},
		"a message has a key":        {spoil, with(func(o *msg.Outcome) { o.Sends[0].Identity.IdempotencyKey = "k" }), "spoilt"},
		"a tail call of a sent turn": {spoil, with(func(o *msg.Outcome) { o.Tail, o.Sends = &o.Sends[0], nil }), "spoilt"},
		"a reminder is refused": {spoil, with(func(o *msg.Outcome) {
			o.Sends, o.Remind = nil, []msg.Reminder{{Name: "r", Handler: "add", Due: 1}}
		}), "spoilt"},
	} {
		t.Run(name, func(t *testing.T) {
			begin := func(t *testing.T) *rig {
				r := newRig(t, 2, Limits{RecordBytesMax: 4000}, thing("add", "go"))
				r.program["add"], r.program["go"] = c.add, c.send
				return r
			}
			crashEverywhere(t, begin, []func(*rig){submitting("b", "go", "1")}, func(t *testing.T, r *rig) {
				r.advance(time.Second)
				letters := r.allLetters()
				if len(letters) != 1 || !strings.Contains(letters[0].Reason, c.want) {
					t.Fatalf("got the dead letters %+v, want one with %q", letters, c.want)
				}
				runs := 0
				r.program[letters[0].Message.Handler] = func(*msg.Turn) *msg.Outcome { runs++; return &msg.Outcome{} }
				want(t, r.redeliverLetter(letters[0]), "")
				if r.advance(time.Second); runs != 1 || len(r.allLetters()) != 0 {
					t.Errorf("got %d runs and %d dead letters after the redelivery, want 1 and 0", runs, len(r.allLetters()))
				}
				r.sameAfterReplay()
			})
		})
	}
}

func TestFailureOfAnAppliedMessageIsOnlyReported(t *testing.T) {
	for want, o := range map[string]msg.Outcome{"add: no use": {Unheard: []msg.Unheard{{Reason: "no use"}}}, "add: spoilt: it is spoilt": {Err: spoil(nil).Err, Keep: true}} {
		r := newRig(t, 1, Limits{}, thing("add"))
		r.program["add"] = func(*msg.Turn) *msg.Outcome { return &o }
		r.submit("a", "add", "")
		if got := r.unheard(); len(got) != 1 || got[0] != want || r.partitions[0].Stats().Unheard != 1 || len(r.letters()) > 0 {
			t.Errorf("got reports %q and %d dead letters, want only %q", got, len(r.letters()), want)
		}
	}
}

func TestFailureWithACallerIsNotReported(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("add", "go"))
	r.program["add"] = spoil
	r.program["go"] = func(*msg.Turn) *msg.Outcome {
		return &msg.Outcome{Tail: &msg.Outgoing{Target: ref("b"), Handler: "add"}}
	}
	want(t, r.call(msg.Request{Target: ref("a"), Handler: "add"}), "spoilt")
	want(t, r.call(msg.Request{Target: ref("a"), Handler: "go"}), "spoilt")
	if len(r.reports) > 0 {
		t.Errorf("got reports %+v, want none", r.reports)
	}
}

func TestSentStartIsADeadLetterUnlessItRepeatsTheRun(t *testing.T) {
	r := newTailRig(t)
	r.program["add"] = func(t *msg.Turn) *msg.Outcome {
		return &msg.Outcome{Sends: []msg.Outgoing{{Target: flowRef("w"), Handler: msg.HandlerRun, Payload: t.Message.Payload}}}
	}
	for _, name := range []string{"first", "first", "other"} {
		r.submit("a", "add", string(script(action{Do: "fail", Name: name}).Body))
		r.advance(time.Second)
	}
	if got := r.allLetters(); len(got) != 1 || !strings.Contains(got[0].Reason, "another input") {
		t.Errorf("got the dead letters %+v, want one of the start with another input", got)
	}
}

func TestRefusedMessageOfAWorkflowIsADeadLetter(t *testing.T) {
	r := newTailRig(t)
	r.program["add"] = spoil
	r.submitFlow("w", action{Do: "send", Name: "x"})
	if r.advance(time.Second); len(r.allLetters()) != 1 {
		t.Errorf("got the dead letters %+v, want one", r.allLetters())
	}
}

func TestRefusedEventWithoutCallerIsADeadLetter(t *testing.T) {
	r := newEventRig(t, Limits{})
	keys, moved := r.keyOnEach(), r.program["moved"]
	r.program["moved"] = spoil
	later := raising("moved", keys...)
	later.Do = "raise later"
	wantOutput(t, r.startFlow("w", later).reply(t), "")
	r.advance(time.Minute)
	want(t, r.raise("moved", refs(keys...)...).reply(t), "spoilt")
	got := r.allLetters()
	if len(got) != 1 || !strings.HasPrefix(got[0].Reason, "spoilt") {
		t.Fatalf("got the dead letters %+v, want one of the event without a caller", got)
	}
	r.program["moved"] = moved
	want(t, r.redeliverLetter(got[0]), "")
	if r.advance(time.Minute); len(r.allLetters()) > 0 {
		t.Errorf("got the dead letters %+v after the redelivery, want none", r.allLetters())
	}
	r.sameAfterReplay()
}

func TestPartitionKeepsDeadLettersBeyondTheLimit(t *testing.T) {
	r := newMachine(t, 1, Limits{DeadLettersMax: 3})
	for n := range 5 {
		r.now += msg.Time(time.Second)
		r.submit("a", "odd", fmt.Sprint(n))
	}
	if got := r.unheard(); len(got) != 0 || len(r.letters()) != 5 {
		t.Errorf("got %d dead letters and the reports %q, want 5 and none", len(r.letters()), got)
	}
	r.sameAfterReplay()
}
