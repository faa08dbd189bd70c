package translate

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestFailedStepIsNeitherAHandledErrorNorACompensation(t *testing.T) {
	var all []recordedStep
	for i, err := range []*msg.Error{{Message: "handled"}, {Message: "sold out"}, {Message: "no refund"}, nil} {
		all = append(all, recordedStep{number: uint64(i + 1), outcome: &msg.Delivery{Err: err}})
	}
	for text, want := range map[string]uint64{"ship: sold out; compensation: no refund": 2, "a bug of its own": 0} {
		if got := failedStep(all, &msg.Workflow{Status: msg.WorkflowFailed, Err: &msg.Error{Message: text}}); got != want {
			t.Errorf("%s: got step %d, want %d", text, got, want)
		}
	}
}
