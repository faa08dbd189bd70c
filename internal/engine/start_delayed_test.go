package engine

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a run is known between its delayed start and its time. Method: requests in that span,
// with a crash after each record.

func plainFlowRig(t *testing.T) *rig { return newFlowRig(t, Limits{}) }

// delayedStart returns the start of workflow w, which counts at a thing and awaits a signal.
func delayedStart(after time.Duration, key string, policy msg.ConflictPolicy) msg.Request {
	return msg.Request{Operation: msg.OperationSubmit, Target: flowRef("w"), Handler: msg.HandlerRun, NotBefore: startTime + msg.Time(after),
		OnConflict: policy, Payload: script(action{Do: "call", Name: key}, action{Do: "await"})}
}

func (r *rig) wantStatus(id, status string) {
	r.t.Helper()
	if got := r.describe(id).ShownStatus(); got != status {
		r.t.Fatalf("workflow %s is %s, want %s", id, got, status)
	}
}

func TestScheduledRunKeepsSignalsAndBeginsOnTime(t *testing.T) {
	crashAfterEachRecord(t, plainFlowRig, func(t *testing.T, r *rig) {
		want(t, r.call(delayedStart(time.Hour, "x", msg.ConflictAttach)), "")
		want(t, r.signal("w", "early"), "")
		want(t, r.call(msg.Request{Target: flowRef("w"), Handler: "said"}), msg.CodeNotFound)
		r.advance(time.Hour - time.Second)
		r.wantStatus("w", "scheduled")
		r.wantRoot("x", "")
		r.advance(time.Second)
		r.wantCompleted("w", "1 early")
		if got := r.describe("w").StartedAt; got != r.now {
			t.Errorf("it began at %v, want %v", got.Std(), r.now.Std())
		}
	})
}

func TestStoppedScheduledRunDoesNoStep(t *testing.T) {
	for operation, status := range map[msg.Operation]string{msg.OperationCancel: "cancelled", msg.OperationTerminate: "terminated", msg.OperationPause: "running"} {
		crashAfterEachRecord(t, plainFlowRig, func(t *testing.T, r *rig) {
			want(t, r.call(delayedStart(time.Hour, "x", msg.ConflictAttach)), "")
			want(t, r.operate(operation, "w"), "")
			r.advance(2 * time.Hour)
			if r.wantStatus("w", status); len(r.turns) > 0 {
				t.Fatalf("operation %d: got %d turns, want none", operation, len(r.turns))
			}
			again := msg.OperationRestart
			if operation == msg.OperationPause {
				again = msg.OperationResume
			}
			want(t, r.operate(again, "w"), "")
			r.wantRoot("x", "1")
		})
	}
}

func TestSecondStartOfAScheduledRunFollowsItsPolicy(t *testing.T) {
	for _, c := range []struct {
		name   string
		second msg.Request
		code   string
		key    string        // of the run that begins
		begins time.Duration // and its time
	}{
		{"another input", delayedStart(0, "y", msg.ConflictAttach), msg.CodeConflict, "x", time.Hour},
		{"another input, delayed", delayedStart(time.Minute, "y", msg.ConflictAttach), msg.CodeConflict, "x", time.Hour},
		{"reject", delayedStart(time.Hour, "x", msg.ConflictReject), msg.CodeConflict, "x", time.Hour},
		{"the same, later", delayedStart(2*time.Hour, "x", msg.ConflictAttach), "", "x", time.Hour},
		{"the same, earlier", delayedStart(time.Minute, "x", msg.ConflictAttach), "", "x", time.Minute},
		{"the same, now", delayedStart(0, "x", msg.ConflictAttach), "", "x", 0},
		{"replace, later", delayedStart(2*time.Hour, "y", msg.ConflictReplace), "", "y", 2 * time.Hour},
		{"replace, now", delayedStart(0, "y", msg.ConflictReplace), "", "y", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := plainFlowRig(t)
			want(t, r.call(delayedStart(time.Hour, "x", msg.ConflictAttach)), "")
			want(t, r.signal("w", "early"), "")
			want(t, r.call(c.second), c.code)
			r.restart(nil)
			r.advance(c.begins)
			r.advance(3 * time.Hour)
			r.wantCompleted("w", "1 early")
			r.wantRoot(c.key, "1")
			r.wantRoot(map[string]string{"x": "y", "y": "x"}[c.key], "")
			if got := time.Duration(r.describe("w").StartedAt - startTime); got != c.begins {
				t.Errorf("it began after %v, want %v", got, c.begins)
			}
			r.sameAfterReplay()
		})
	}
}

func TestDelayedStartOfAnEntityCanBeCancelled(t *testing.T) {
	crashAfterEachRecord(t, plainFlowRig, func(t *testing.T, r *rig) {
		start := delayedStart(time.Hour, "x", msg.ConflictAttach)
		r.program["add"] = func(*msg.Turn) *msg.Outcome {
			return &msg.Outcome{Sends: []msg.Outgoing{{Target: start.Target, Handler: start.Handler, Payload: start.Payload, NotBefore: start.NotBefore}}}
		}
		want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("sender"), Handler: "add"}), "")
		r.wantStatus("w", "scheduled")
		result := r.request(msg.Request{Operation: msg.OperationDescribe, Target: flowRef("w"), Wait: true})
		if !result.isWaiting() {
			t.Fatalf("got %+v, want a wait for the result", result.replies)
		}
		want(t, r.operate(msg.OperationCancel, "w"), "")
		r.advance(2 * time.Hour)
		r.wantStatus("w", "cancelled")
	})
}

func TestDelayedStartLeavesThePresentRunAlone(t *testing.T) {
	r := plainFlowRig(t)
	r.submitFlow("w", action{Do: "await"})
	if got := r.call(delayedStart(time.Hour, "x", msg.ConflictReplace)); got.Err != nil || got.Workflow != nil {
		t.Fatalf("got %+v, want only an invocation", got)
	}
	want(t, r.signal("w", "first"), "")
	r.wantCompleted("w", "first")
	want(t, r.operate(msg.OperationCancel, "w"), "") // only the start is left to cancel
	r.advance(2 * time.Hour)
	r.wantStatus("w", "cancelled")
	r.wantRoot("x", "")
	r.sameAfterReplay()
}

// Earlier versions wrote only the record that accepts a delayed start.
func TestStartsInTheInboxAreScheduledAfterRecovery(t *testing.T) {
	r := plainFlowRig(t)
	to := r.place(flowRef("w"))
	for n, start := range []msg.Request{delayedStart(2*time.Hour, "y", msg.ConflictReplace), delayedStart(time.Hour, "x", msg.ConflictAttach)} {
		record := &msg.Record{Kind: msg.RecordAccept, Partition: to, Index: msg.Index(n + 1), Time: startTime, Accepted: &msg.Message{
			Kind: msg.MessageSend, Target: start.Target, Handler: start.Handler, Payload: start.Payload, NotBefore: start.NotBefore, OnConflict: start.OnConflict}}
		r.log = append(r.log, logged{to, record.Index, msg.AppendRecord(nil, record)})
	}
	for range 2 {
		r.restart(nil)
		r.wantStatus("w", "scheduled")
	}
	r.advance(time.Hour)
	r.wantRoot("x", "1")
	r.wantRoot("y", "")
	r.advance(time.Hour)
	r.wantRoot("y", "1")
	r.sameAfterReplay()
}

func TestScheduledRunFailsAfterItsDeadline(t *testing.T) {
	r := plainFlowRig(t)
	start := delayedStart(time.Hour, "x", msg.ConflictAttach)
	start.Deadline = start.NotBefore + msg.Time(time.Minute)
	want(t, r.call(start), "")
	r.now = start.Deadline + 1
	r.restart(nil)
	if w := r.describe("w"); w.Status != msg.WorkflowFailed || w.Err.Code != msg.CodeDeadlineExceeded || len(r.turns) > 0 {
		t.Errorf("got %+v after %d turns, want deadline_exceeded without a turn", w, len(r.turns))
	}
	r.sameAfterReplay()
}

func TestListsTellScheduledRunsFromRunningOnes(t *testing.T) {
	r := plainFlowRig(t)
	want(t, r.call(delayedStart(time.Hour, "x", msg.ConflictAttach)), "")
	for status, keys := range map[msg.WorkflowStatus][]string{msg.WorkflowNone: {"w"}, msg.WorkflowScheduled: {"w"}, msg.WorkflowRunning: nil} {
		a := &caller{}
		q := &msg.Request{Operation: msg.OperationList, Target: flowRef(""), Status: status, Limit: 9}
		r.step(r.place(flowRef("w")), msg.Command{Kind: msg.CommandRequest, Request: q, Waiter: a})
		if got := a.reply(t).Keys; !slices.Equal(got, keys) {
			t.Errorf("status %v: got %v, want %v", status, got, keys)
		}
	}
}

func TestRepeatedStartShowsThePresentStatus(t *testing.T) {
	r := plainFlowRig(t)
	start := delayedStart(time.Hour, "x", msg.ConflictAttach)
	start.Identity.IdempotencyKey = "k"
	want(t, r.call(start), "")
	want(t, r.operate(msg.OperationCancel, "w"), "")
	start.NotBefore++ // a delay counts from the arrival of each repeat
	if got := r.call(start); got.Workflow == nil || got.Workflow.Status != msg.WorkflowCancelled {
		t.Errorf("got %+v, want the cancelled run", got)
	}
}
