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
