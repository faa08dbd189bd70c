package engine

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: an instance shows the obstacle of each step that waits there. Method: runs that wait for
// different things.

func (r *rig) pending(run, at msg.Ref, steps ...msg.StepNumber) []msg.Pending {
	r.t.Helper()
	holder := msg.Holder{Workflow: run, Run: r.describe(run.Key).Run}
	return r.call(msg.Request{Operation: msg.OperationPending, Target: at, Holder: holder, Steps: steps}).Pending
}

// onePending returns the pending step at an instance, which must have an obstacle.
func (r *rig) onePending(run, at msg.Ref, step msg.StepNumber, want msg.Obstacle) msg.Pending {
	r.t.Helper()
	got := r.pending(run, at, step)
	if len(got) != 1 || got[0].Step != step || got[0].Obstacle != want {
		r.t.Fatalf("step %d of %s at %s: got %+v, want %s", step, run, at, got, want)
	}
	return got[0]
}

func TestInstanceShowsTheObstacleOfAPendingStep(t *testing.T) {
	r := newFlowRig(t, Limits{AttemptsMax: 2})
	r.holding["x"] = true
	r.startFlow("w", action{Do: "activity", Name: "pay", Start: true}, action{Do: "sleep", For: time.Hour, Start: true},
		action{Do: "call", Name: "x", Start: true}, action{Do: "await"})
	w := flowRef("w")
	if x := r.onePending(w, w, 1, msg.ObstacleRuns); x.Attempt != 1 || x.Err != nil {
		t.Errorf("the first attempt: got %+v, want attempt 1 without error", x)
	}
	r.performed("pay", busyWith(errBusy))
	if x := r.onePending(w, w, 1, msg.ObstacleRetry); x.Attempt != 2 || x.Err.Code != errBusy.Code || x.Due <= r.now {
		t.Errorf("after a failure: got %+v, want the error and the time of the next attempt", x)
	}
	if x := r.onePending(w, w, 2, msg.ObstacleNone); x.Due < r.now+msg.Time(time.Minute) {
		t.Errorf("a timer: got %+v, want its time", x)
	}
	r.onePending(w, ref("x"), 3, msg.ObstacleRuns)
	r.startFlow("v", action{Do: "call", Name: "x"})
	if x := r.onePending(flowRef("v"), ref("x"), 1, msg.ObstacleQueue); x.Ahead != 1 {
		t.Errorf("behind another: got %+v, want one ahead", x)
	}
	if got := r.pending(w, ref("unknown"), 3); got != nil {
		t.Errorf("a key without an instance: got %+v, want none", got)
	}
	r.startFlow("p", action{Do: "child", Name: "c", Sub: []action{{Do: "await"}}})
	r.onePending(flowRef("p"), flowRef("c"), 1, msg.ObstacleRuns)
	want(t, r.operate(msg.OperationPause, "c"), "")
	r.onePending(flowRef("p"), flowRef("c"), 1, msg.ObstaclePaused)
	r.restart(nil)
	if x := r.onePending(w, w, 1, msg.ObstacleRetry); x.Attempt != 2 || x.Err.Code != errBusy.Code {
		t.Errorf("after a restart: got %+v, want the same attempt and error", x)
	}
}

func TestRetryOfARunningAttemptIsRefused(t *testing.T) {
	r := flowRig(t)
	r.startFlow("w", action{Do: "activity", Name: "pay", Task: msg.Task{Retry: msg.Retry{First: time.Hour, Max: time.Hour}}})
	retry := msg.Request{Operation: msg.OperationRetryStep, Target: flowRef("w"), Steps: []msg.StepNumber{1}}
	want(t, r.call(retry), msg.CodeConflict)
	r.performed("pay", busyWith(errBusy))
	want(t, r.call(retry), "")
	r.advance(time.Second)
	r.onePending(flowRef("w"), flowRef("w"), 1, msg.ObstacleRuns)
	want(t, r.call(retry), msg.CodeConflict)
}

// Goal: a retry with an identity begins exactly one attempt. A crash loses neither that attempt nor the answer.
func TestRepeatOfARetryBeginsNoFurtherAttemptInEveryCrash(t *testing.T) {
	for name, identity := range map[string]msg.Identity{
		"key":     {IdempotencyKey: "k"},
		"session": {Session: msg.SessionID{1}, SessionNumber: 1},
	} {
		t.Run(name, func(t *testing.T) {
			crashAfterEachRecord(t, flowRig, func(t *testing.T, r *rig) {
				crashAfter := r.crashAfter
				r.crashAfter = 0
				w := flowRef("w")
				r.startFlow("w", action{Do: "activity", Name: "pay", Task: msg.Task{Retry: msg.Retry{First: time.Hour, Max: time.Hour}}})
				r.performed("pay", busyWith(errBusy))
				retry := msg.Request{Operation: msg.OperationRetryStep, Target: w, Steps: []msg.StepNumber{1}, Identity: identity}

				r.crashAfter = crashAfter
				want(t, r.call(retry), "")
				r.restart(nil)
				r.advance(time.Second)
				r.onePending(w, w, 1, msg.ObstacleRuns)
				want(t, r.call(retry), "")

				r.performed("pay", busyWith(errBusy))
				want(t, r.call(retry), "")
				r.advance(time.Second)
				if x := r.onePending(w, w, 1, msg.ObstacleRetry); x.Attempt != 3 {
					t.Errorf("got %+v, want the wait for attempt 3", x)
				}

				retry.Identity = msg.Identity{IdempotencyKey: "another"}
				want(t, r.call(retry), "")
				r.advance(time.Second)
				r.onePending(w, w, 1, msg.ObstacleRuns)
			})
		})
	}
}
