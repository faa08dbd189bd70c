package engine

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: each message of a source gets one receipt, which has an error exactly if the message has had no
// effect, and the engine keeps no dead letter beside it. Method: a toy source lists its receipts.

var toySource = msg.Ref{Kind: msg.SourceKind, Key: "s"}

// withSource adds the kind of sources to a rig. Its handler emit has the outcome.
func (r *rig) withSource(o msg.Outcome) {
	kind := thing("emit", msg.HandlerReplied)
	kind.Name = msg.SourceKind
	r.config.Kinds = append(r.config.Kinds, kind)
	r.restart(nil)
	r.program["emit"] = func(*msg.Turn) *msg.Outcome {
		emitted := o
		emitted.Tasks = slices.Clone(o.Tasks)
		return &emitted
	}
	r.program[msg.HandlerReplied] = func(t *msg.Turn) *msg.Outcome {
		code := "ok"
		if t.Message.Err != nil {
			code = t.Message.Err.Code
		}
		return &msg.Outcome{Root: new(body(string(t.State.Root.Body) + code + " "))}
	}
}

func (r *rig) emit() { want(r.t, r.call(msg.Request{Target: toySource, Handler: "emit"}), "") }

func (r *rig) wantReceipts(codes string) {
	r.t.Helper()
	got := ""
	if i := r.partitions[r.place(toySource)].findInstance(toySource); i != nil {
		got = string(i.root.Body)
	}
	if letters := r.allLetters(); got != codes || len(letters) > 0 {
		r.t.Errorf("got the receipts %q and %d dead letters, want %q and none", got, len(letters), codes)
	}
	r.sameAfterReplay()
}

func receipted(to msg.Ref, handler string, input msg.Payload) msg.Outcome {
	return msg.Outcome{Sends: []msg.Outgoing{{Kind: msg.MessageSend, Step: 1, Target: to, Handler: handler, Payload: input}}}
}

func TestReceiptHasAnErrorOnlyWithoutAnEffect(t *testing.T) {
	failure := msg.Errorf(msg.CodeFailed, "no")
	for name, c := range map[string]struct {
		outcome msg.Outcome
		want    string
	}{
		"success":                  {msg.Outcome{}, "ok "},
		"error":                    {msg.Outcome{Err: failure}, "failed "},
		"error with kept changes":  {msg.Outcome{Err: failure, Keep: true}, "ok "},
		"no reaction of a machine": {msg.Outcome{DeadLetter: "unhandled"}, "failed "},
		"panic":                    {*panicking(nil), "panic "},
		"tail call to a long run":  {msg.Outcome{Tail: &msg.Outgoing{Target: flowRef("a"), Handler: msg.HandlerRun, Payload: script(awaitPing)}}, "ok "},
	} {
		t.Run(name, func(t *testing.T) {
			r := newQueueRig(t, false)
			r.withSource(receipted(ref("a"), "drop", msg.Payload{}))
			r.program["drop"] = func(*msg.Turn) *msg.Outcome { return new(c.outcome) }
			r.emit()
			for range 10 {
				r.advance(time.Minute)
			}
			r.wantReceipts(c.want)
		})
	}
}

func TestReceiptOfAStartComesWhenTheRunBegins(t *testing.T) {
	r := newQueueRig(t, false)
	r.withSource(receipted(flowRef("a"), msg.HandlerRun, script(awaitPing)))
	r.emit()
	r.emit() // joins the run
	r.wantReceipts("ok ok ")
	r.operate(msg.OperationTerminate, "a")
	r.emit() // repeats a run that has failed
	r.wantReceipts("ok ok ok ")

	r = newQueueRig(t, false)
	r.withSource(receipted(flowRef("a"), msg.HandlerRun, script()))
	r.submitFlow("a", awaitPing)
	r.emit()
	r.wantReceipts("conflict ")
}

func TestReceiptOfAQueuedStartWaitsForThePermit(t *testing.T) {
	r := newFullRig(t)
	r.withSource(receipted(flowRef("d"), msg.HandlerRun, script(awaitPing)))
	r.emit()
	r.wantReceipts("resource_exhausted ")
	r.signal("a", "")
	r.emit()
	r.emit()
	r.signal("b", "")
	r.restart(nil)
	r.wantReceipts("resource_exhausted ")
	r.signal("c", "")
	r.wantReceipts("resource_exhausted ok ok ")
	r.signal("d", "")
	r.wantReceipts("resource_exhausted ok ok ")
}

func TestEntityStopsItsEarlierTasks(t *testing.T) {
	r := newQueueRig(t, false)
	r.withSource(msg.Outcome{Stop: []msg.StepNumber{1}, Tasks: []msg.Task{{Activity: "read", Handler: "emit"}}})
	r.emit()
	r.emit()
	r.restart(nil)
	if len(r.interrupted) != 1 || len(r.tasks) != 1 {
		t.Errorf("got %d interrupted attempts and %d tasks, want 1 and 1", len(r.interrupted), len(r.tasks))
	}
}
