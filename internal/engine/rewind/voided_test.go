package rewind

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestLedgerAdvisesNoStepThatKeepsAVoidedID(t *testing.T) {
	failure := msg.Errorf(msg.CodeFailed, "refused").WithImpact(msg.ImpactNone)
	entry := msg.Entry{
		Draws: []msg.Draw{{Kind: msg.DrawID, Seed: msg.FingerprintOf("seed"), Count: 1}},
		Steps: []msg.Step{
			{Kind: msg.StepLocal, Name: "prepare"},
			{Kind: msg.StepLocal, Name: "pay", Err: failure},
			{Kind: msg.StepLocal, Name: "void", Undo: msg.Undo{From: 2, Number: 1}},
		},
	}
	w := &msg.Workflow{Run: 1, Status: msg.WorkflowFailed, Marked: true, Err: failure.OfStep(2)}
	l := Read(w, []msg.Entry{entry}, nil)
	if l.Safe() != 1 || l.ShownFailed() != 0 {
		t.Errorf("got the safe step %d and the failed one %d, want 1 and none", l.Safe(), l.ShownFailed())
	}
	for _, step := range []msg.StepNumber{1, 2} {
		got := hazardsOf(t, step, w, [][]byte{msg.AppendEntry(nil, &entry)}, nil)
		if hazard := l.Hazard(step, 0); (got != "") != (step == 2) || (hazard != "") != (step == 2) {
			t.Errorf("step %d: got the hazard %q and the refusal %q, want both only for step 2", step, hazard, got)
		}
	}
}
