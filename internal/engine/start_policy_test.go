package engine

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestOnlyAMarkedStartJoinsWithoutAPlace(t *testing.T) {
	r := newFlowRig(t, Limits{WaitersMax: 2})
	start := msg.Request{
		Operation: msg.OperationSubmit, Target: flowRef("w"), Handler: msg.HandlerRun,
		OnConflict: msg.ConflictRenew, Payload: script(action{Do: "await"}),
	}
	for range 2 {
		want(t, r.call(start), "")
	}
	want(t, r.call(start), msg.CodeResourceExhausted)
	start.Marks = msg.MarksOf(msg.RareMarks{Start: msg.StartMarks{NoWait: true}})
	want(t, r.call(start), "")
	if got := len(r.describe("w").Callers); got != 2 {
		t.Errorf("got %d callers, want 2", got)
	}
}

func TestReplacingStartWithoutAPlaceIsNoFailure(t *testing.T) {
	r := newFlowRig(t, Limits{WaitersMax: 1})
	r.submitFlow("w", awaitPing)

	joined := r.call(msg.Request{Operation: msg.OperationSubmit, Target: flowRef("w"), Handler: msg.HandlerRun,
		OnConflict: msg.ConflictReplace, Payload: script(awaitPing)})

	want(t, joined, "")
	if got := r.call(msg.Request{Operation: msg.OperationResult, Invocation: joined.Invocation}); !msg.IsNoPlace(got.Err, flowRef("w")) {
		t.Errorf("got %v, want the refusal of a wait", got.Err)
	}
	r.wantBuried("")
}

func TestRepeatedStartGetsNoRunOfAnotherInput(t *testing.T) {
	for name, identity := range map[string]msg.Identity{"key": {IdempotencyKey: "k"}, "session": session(1, 1)} {
		for _, first := range []msg.Operation{msg.OperationSubmit, msg.OperationCall} {
			r := newFlowRig(t, Limits{})
			start := msg.Request{Operation: first, Target: flowRef("w"), Handler: msg.HandlerRun, Identity: identity, Payload: script(action{Do: "fail"})}
			r.call(start)
			want(t, r.call(msg.Request{Target: flowRef("w"), Handler: msg.HandlerRun, OnConflict: msg.ConflictRenewIfFailed, Payload: script()}), "")
			r.saveAll()
			r.restart(nil)

			start.Operation = msg.OperationSubmit
			if got := r.call(start).Workflow; got == nil || got.Status != msg.WorkflowFailed || got.Err.Code != "refused" {
				t.Errorf("%s, operation %d: got %+v, want the failure of its own run", name, first, got)
			}
		}
	}
}
