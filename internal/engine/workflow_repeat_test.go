package engine

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a client can repeat an operation on a workflow, before and after a crash, and it is done
// once. Method: each request is made twice with one identity.

// identities returns the identity of the nth request, for sessions and for keys.
var identities = map[string]func(nth uint64) msg.Identity{
	"session": func(nth uint64) msg.Identity { return msg.Identity{Session: msg.SessionID{7}, SessionNumber: nth} },
	"key": func(nth uint64) msg.Identity {
		return msg.Identity{IdempotencyKey: string(rune('a' + nth))}
	},
}

func TestRepeatedRestartIsDoneOnce(t *testing.T) {
	for name, identity := range identities {
		r := newFlowRig(t, Limits{})
		r.startFlow("w", action{Do: "activity", Name: "pay"})
		restart := func(nth uint64) msg.Index {
			t.Helper()
			want(t, r.call(msg.Request{Operation: msg.OperationRestart, Restart: msg.RestartForce, Target: flowRef("w"), Identity: identity(nth)}), "")
			return r.describe("w").Run
		}
		first := restart(1)
		if got := restart(1); got != first {
			t.Errorf("%s: a repetition began run %d, want %d", name, got, first)
		}
		r.restart(nil)
		if got := restart(1); got != first {
			t.Errorf("%s: a repetition after a crash began run %d, want %d", name, got, first)
		}
		if got := restart(2); got <= first {
			t.Errorf("%s: another restart began run %d, want one after %d", name, got, first)
		}
		r.sameAfterReplay()
	}
}

func TestRepeatedCompletionOfAPromiseSucceeds(t *testing.T) {
	for name, identity := range identities {
		r := newFlowRig(t, Limits{})
		r.startFlow("w", action{Do: "promise", Start: true}, action{Do: "promise", Start: true}, action{Do: "gather"})
		run := *r.describe("w")
		resolve := func(step msg.StepNumber, nth uint64, value string) msg.Reply {
			id := run.Promise(flowRef("w"), step)
			return r.call(msg.Request{Operation: msg.OperationResolve, Target: id.Target, Promise: id, Payload: body(value), Identity: identity(nth)})
		}
		want(t, resolve(1, 1, "yes"), "")
		want(t, resolve(1, 1, "yes"), "")
		r.restart(nil)
		want(t, resolve(1, 1, "yes"), "")
		want(t, resolve(1, 2, "yes"), msg.CodeConflict)
		if name == "key" { // the scope of the key is the promise
			want(t, resolve(1, 1, "no"), msg.CodeUnprocessable)
			want(t, resolve(2, 1, "no"), "")
		} else {
			want(t, resolve(2, 3, "no"), "")
		}
		r.wantCompleted("w", "yes no")
		r.sameAfterReplay()
	}
}

// The error is a part of the request.
func TestKeyThatRejectedAPromiseCannotResolveIt(t *testing.T) {
	r := newFlowRig(t, Limits{})
	r.startFlow("w", action{Do: "promise"}, action{Do: "activity", Name: "pay"})
	id := r.describe("w").Promise(flowRef("w"), 1)
	complete := func(err *msg.Error) msg.Reply {
		return r.call(msg.Request{Operation: msg.OperationResolve, Target: id.Target, Promise: id, Err: err, Identity: msg.Identity{IdempotencyKey: "k"}})
	}
	no := &msg.Error{Code: "declined", Class: msg.ClassDenied, Message: "no"}
	want(t, complete(no), "")
	want(t, complete(no), "")
	want(t, complete(nil), msg.CodeUnprocessable)
	want(t, complete(&msg.Error{Code: "other", Class: msg.ClassDenied, Message: "no"}), msg.CodeUnprocessable)
}

func TestResumeOfARunningWorkflowChangesNothing(t *testing.T) {
	r := newFlowRig(t, Limits{})
	want(t, r.operate(msg.OperationResume, "w"), msg.CodeNotFound)
	r.startFlow("w", action{Do: "activity", Name: "pay"})
	want(t, r.operate(msg.OperationPause, "w"), "")
	want(t, r.operate(msg.OperationResume, "w"), "")
	want(t, r.operate(msg.OperationResume, "w"), "")
	r.performed("pay", msg.TaskOutcome{Output: body("paid")})
	want(t, r.operate(msg.OperationResume, "w"), msg.CodeConflict)
}

// The network may deliver a request again, long after its answer. A simulated market found this,
// with seed 19.
func TestLateRepetitionDoesNotUndoALaterRequest(t *testing.T) {
	one, two := msg.SessionID{1}, msg.SessionID{2}
	for name, identities := range map[string][2]msg.Identity{
		"two sessions": {{Session: one, SessionNumber: 1}, {Session: two, SessionNumber: 1}},
		"one session":  {{Session: one, SessionNumber: 1}, {Session: one, SessionNumber: 2}},
		"two keys":     {{IdempotencyKey: "a"}, {IdempotencyKey: "b"}},
		"one key":      {{IdempotencyKey: "a"}, {IdempotencyKey: "a"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newFlowRig(t, Limits{})
			r.startFlow("w", action{Do: "await"})
			pause := msg.Request{Operation: msg.OperationPause, Target: flowRef("w"), Identity: identities[0]}
			resume := msg.Request{Operation: msg.OperationResume, Target: flowRef("w"), Identity: identities[1]}
			for _, q := range []msg.Request{pause, resume, pause} {
				r.call(q) // the last one may get an error, because its session has gone on
			}
			if r.describe("w").Paused {
				t.Error("a repetition has paused the resumed run")
			}
			r.restart(nil)
			if r.call(pause); r.describe("w").Paused {
				t.Error("a repetition has paused the run after a restart")
			}
			r.sameAfterReplay()
		})
	}
}

// The request that stopped the first run arrives again after the restart.
func TestLateRepetitionDoesNotStopTheNextRun(t *testing.T) {
	for _, operation := range []msg.Operation{msg.OperationCancel, msg.OperationTerminate} {
		for name, identities := range map[string][2]msg.Identity{
			"two sessions": {{Session: msg.SessionID{1}, SessionNumber: 1}, {Session: msg.SessionID{2}, SessionNumber: 1}},
			"one session":  {{Session: msg.SessionID{1}, SessionNumber: 1}, {Session: msg.SessionID{1}, SessionNumber: 2}},
			"one key":      {{IdempotencyKey: "a"}, {IdempotencyKey: "a"}},
		} {
			r := newFlowRig(t, Limits{})
			r.startFlow("w", action{Do: "await"})
			stop := msg.Request{Operation: operation, Target: flowRef("w"), Identity: identities[0]}
			again := msg.Request{Operation: msg.OperationRestart, Restart: msg.RestartForce, Target: flowRef("w"), Identity: identities[1]}
			want(t, r.call(stop), "")
			want(t, r.call(stop), "") // an early repetition gets the same answer
			want(t, r.call(again), "")
			run := r.describe("w").Run
			r.call(stop)
			r.restart(nil)
			r.call(stop)
			if got := r.describe("w"); got.Status != msg.WorkflowRunning || got.Cancelling || got.Run != run {
				t.Errorf("operation %d, %s: a repetition has stopped the next run: %+v", operation, name, got)
			}
			r.sameAfterReplay()
		}
	}
}

// The second cancellation changes nothing, and its repetition must change nothing either.
func TestSecondCancellationDoesNotStopTheNextRun(t *testing.T) {
	r := newFlowRig(t, Limits{})
	r.startFlow("w", action{Do: "activity", Name: "pay"})
	r.holding[msg.HandlerRun] = true
	first := msg.Request{Operation: msg.OperationCancel, Target: flowRef("w"), Identity: msg.Identity{IdempotencyKey: "a"}}
	second := msg.Request{Operation: msg.OperationCancel, Target: flowRef("w"), Identity: msg.Identity{IdempotencyKey: "b"}}
	want(t, r.call(first), "")
	want(t, r.call(second), "")
	r.holding[msg.HandlerRun] = false
	r.drain()
	want(t, r.call(msg.Request{Operation: msg.OperationRestart, Restart: msg.RestartForce, Target: flowRef("w")}), "")
	r.call(second)
	if got := r.describe("w"); got.Status != msg.WorkflowRunning || got.Cancelling {
		t.Errorf("a repetition has stopped the next run: %+v", got)
	}
	r.sameAfterReplay()
}

func TestResumeContinuesAPausedAndParkedWorkflow(t *testing.T) {
	r := newFlowRig(t, Limits{AttemptsMax: 1})
	r.startFlow("w", action{Do: "activity", Name: "pay"})
	interpreter := r.program[msg.HandlerRun]
	r.program[msg.HandlerRun] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{Fault: "the journal does not fit", Park: true} }
	r.performed("pay", msg.TaskOutcome{Output: body("paid")})
	want(t, r.operate(msg.OperationPause, "w"), "")
	r.program[msg.HandlerRun] = interpreter
	if got := r.operate(msg.OperationDescribe, "w"); len(got.Parked) != 1 || !got.Workflow.Paused {
		t.Fatalf("got %+v, want that it is parked and paused", got)
	}
	want(t, r.operate(msg.OperationResume, "w"), "")
	r.wantCompleted("w", "paid")
	r.sameAfterReplay()
}

// The workflow may have begun or ended before.
func TestStartReturnsTheStatusOfTheWorkflow(t *testing.T) {
	r := newFlowRig(t, Limits{})
	start := func(notBefore msg.Time) msg.Reply {
		return r.call(msg.Request{Operation: msg.OperationSubmit, Target: flowRef("w"), Handler: msg.HandlerRun, NotBefore: notBefore,
			Payload: script(action{Do: "activity", Name: "pay"})})
	}
	if got := start(r.now + 1e9); got.Workflow == nil || !got.Workflow.Scheduled() || got.Invocation.IsZero() {
		t.Errorf("a delayed start: got %+v, want that it is scheduled", got)
	}
	if got := start(0).Workflow; got == nil || got.Status != msg.WorkflowRunning || got.Run == 0 {
		t.Errorf("got %+v, want that it runs", got)
	}
	late := r.call(msg.Request{Operation: msg.OperationSubmit, Target: flowRef("late"), Handler: msg.HandlerRun, Payload: script(), Deadline: 1})
	if want(t, late, ""); late.Workflow == nil || late.Workflow.Run != 0 || !late.Workflow.Err.Has(msg.CodeDeadlineExceeded) {
		t.Errorf("a start after its deadline: got workflow %+v, want no run, and the error of its invocation", late.Workflow)
	}
	r.performed("pay", msg.TaskOutcome{Output: body("paid")})
	if got := start(0).Workflow; got == nil || got.Status != msg.WorkflowCompleted || string(got.Output.Body) != `"paid"` {
		t.Errorf("got %+v, want that it has completed", got)
	}
	r.sameAfterReplay()
}

func TestStartReplacesARunInATurnAndAParkedRun(t *testing.T) {
	r := newFlowRig(t, Limits{AttemptsMax: 1})
	replace := func(id string, actions ...action) msg.Reply {
		t.Helper()
		reply := r.call(msg.Request{Operation: msg.OperationSubmit, Target: flowRef(id), Handler: msg.HandlerRun, Payload: script(actions...),
			OnConflict: msg.ConflictReplace})
		want(t, reply, "")
		return reply
	}
	r.holding[msg.HandlerRun] = true
	a := r.startFlow("w", action{Do: "activity", Name: "pay"})
	run := r.describe("w").Run
	if got := replace("w", action{Do: "call", Name: "x"}).Workflow; got == nil || got.Run <= run {
		t.Errorf("got %+v, want a run after %d", got, run)
	}
	want(t, a.reply(t), msg.CodeCancelled)
	r.finishHeld(msg.HandlerRun) // the outcome of the first run is late
	r.wantCompleted("w", "1")

	interpreter := r.program[msg.HandlerRun]
	r.program[msg.HandlerRun] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{Fault: "the journal does not fit", Park: true} }
	r.startFlow("v", action{Do: "activity", Name: "pay"})
	r.program[msg.HandlerRun] = interpreter
	run = r.describe("v").Run
	if got := replace("v", action{Do: "activity", Name: "pay"}); got.Workflow == nil || got.Workflow.Run != run {
		t.Errorf("got %+v, want the same run for the same input", got.Workflow)
	}
	replace("v", action{Do: "call", Name: "y"})
	if got := r.operate(msg.OperationDescribe, "v"); len(got.Parked) != 0 || string(got.Workflow.Output.Body) != `"1"` {
		t.Errorf("got %+v, want that the second run has completed", got.Workflow)
	}
	r.sameAfterReplay()
}
