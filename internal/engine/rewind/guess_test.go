package rewind

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestFailedStepWithoutAnImpactNeedsForceInDoubt(t *testing.T) {
	for name, c := range map[string]struct {
		kind    msg.StepKind
		text    string
		by      *msg.Origin
		refused bool
	}{
		"call, which may have made a tail call": {msg.StepCall, "no", nil, true},
		"event":                                 {msg.StepEvent, "no", nil, false},
		"activity":                              {msg.StepActivity, "no", nil, false},
		"first attempt ended by an operator":    {msg.StepActivity, "an operator has ended activity charge", nil, true},
		"retry ended by an operator":            {msg.StepActivity, "no", &msg.Origin{Caller: "ann"}, true},
	} {
		w := &msg.Workflow{Status: msg.WorkflowFailed, Err: &msg.Error{Code: msg.CodeFailed, Message: c.text}, Marked: true}
		outcome := msg.Delivery{Kind: msg.DeliveryOutcome, Step: 1, Err: w.Err, By: c.by}
		l := Read(w, []msg.Entry{{Steps: []msg.Step{{Kind: c.kind}}}}, []msg.Delivery{outcome})
		if got := l.steps[0].mayHaveEffect(); got != c.refused {
			t.Errorf("%s: got an effect: %t, want %t", name, got, c.refused)
		}
	}
}

func TestRepeatedTextNamesAsManySteps(t *testing.T) {
	down := &msg.Error{Message: "down"}
	for text, want := range map[string]msg.StepNumber{"down": 3, "down\ndown": 2, "down\ndown\ndown\ndown": 1} {
		if _, l := failedRun(text, down, down, down); l.Failed() != want {
			t.Errorf("%q: got step %d, want %d", text, l.Failed(), want)
		}
	}
}
