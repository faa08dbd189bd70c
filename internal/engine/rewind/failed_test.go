package rewind

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// failedRun returns a run that has failed with a text, after a step for each error.
func failedRun(text string, errs ...*msg.Error) (*msg.Workflow, *Ledger) {
	w, journal := &msg.Workflow{Status: msg.WorkflowFailed, Err: &msg.Error{Message: text}, Marked: true}, make([]msg.Entry, 1)
	for _, err := range errs {
		journal[0].Steps = append(journal[0].Steps, msg.Step{Kind: msg.StepLocal, Err: err})
	}
	return w, Read(w, journal, nil)
}

func TestFailedStepIsNeitherAHandledErrorNorACompensation(t *testing.T) {
	for text, want := range map[string]msg.StepNumber{"ship: sold out; compensation: no refund": 2, "a bug of its own": 0} {
		_, l := failedRun(text, &msg.Error{Message: "handled"}, &msg.Error{Message: "sold out"}, &msg.Error{Message: "no refund"}, nil)
		if got := l.Failed(); got != want {
			t.Errorf("%s: got step %d, want %d", text, got, want)
		}
	}
}

func TestStepThatHasTimedOutIsRepeatedOnlyByForce(t *testing.T) {
	w, l := failedRun("late", nil, msg.Errorf(msg.CodeDeadlineExceeded, "late"))
	_, refusal := l.resolve(w, 0)
	if step, err := l.resolve(w, msg.RestartForce); refusal == nil || step != 2 || err != nil {
		t.Errorf("got %v, and by force step %d, %v; want a refusal and step 2", refusal, step, err)
	}
}
