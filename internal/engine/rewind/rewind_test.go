package rewind

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// journalOf returns a journal with one entry for each step. Calls have succeeded.
func journalOf(steps ...msg.Step) (journal [][]byte) {
	for n := range len(steps) + 1 {
		entry := msg.Entry{Deliveries: []msg.Delivery{{Kind: msg.DeliveryOutcome, Step: msg.StepNumber(n)}}, Steps: steps[n:min(n+1, len(steps))]}
		journal = append(journal, msg.AppendEntry(nil, &entry))
	}
	return journal
}

// hazardsOf returns the reasons for force that a restart from a step has, apart from its repeats.
func hazardsOf(t *testing.T, step msg.StepNumber, w *msg.Workflow, journal [][]byte, waiting []msg.Delivery) string {
	t.Helper()
	cut, err := Before(step, 0, w, journal, waiting)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(cut.Hazards, "; ")
}

func TestJournalWithoutMarksIsCutOnlyWhereNothingCanBeRepeated(t *testing.T) {
	call, timer := msg.Step{Kind: msg.StepCall}, msg.Step{Kind: msg.StepTimer}
	journal, w := journalOf(timer, call, call, timer), &msg.Workflow{Run: 1, Status: msg.WorkflowFailed}
	for step, refused := range map[msg.StepNumber]bool{1: false, 2: false, 3: true, 4: false, 5: false} {
		if got := hazardsOf(t, step, w, journal, nil); refused != (got != "") || refused && !strings.Contains(got, "restart from step 2, or force") {
			t.Errorf("from step %d: got %q, want a hazard: %t", step, got, refused)
		}
	}
	cut, err := Before(3, msg.RestartForce, w, journal, nil)
	if err != nil {
		t.Fatal(err)
	}
	w = &msg.Workflow{Run: 2, Status: msg.WorkflowRunning, Marked: true}
	if hazardsOf(t, 3, w, cut.Journal, cut.Begin) == "" {
		t.Error("got no refusal after a forced restart, want one: step 2 may still be undone")
	}
}

func TestCompensationThatHasSucceededInPartIsNotRepeated(t *testing.T) {
	undo := msg.Undo{From: 1, Number: 1}
	journal := journalOf(msg.Step{Kind: msg.StepCall},
		msg.Step{Kind: msg.StepCall, Undo: undo}, msg.Step{Kind: msg.StepCall, Undo: undo})
	var entry msg.Entry
	if err := entry.Decode(journal[2]); err != nil {
		t.Fatal(err)
	}
	entry.Deliveries[0].Err = msg.Errorf(msg.CodeFailed, "down")
	journal[2] = msg.AppendEntry(nil, &entry)
	got := hazardsOf(t, 2, &msg.Workflow{Run: 1, Status: msg.WorkflowFailed, Marked: true}, journal, nil)
	if !strings.Contains(got, "step 3 has succeeded") {
		t.Errorf("got %q, want a hazard for step 3", got)
	}
}

func TestAcceptedDifferencesPassTheCut(t *testing.T) {
	accept := msg.Delivery{Kind: msg.DeliveryAccept}
	cut, err := Before(2, 0, &msg.Workflow{Run: 1, Marked: true}, journalOf(msg.Step{Kind: msg.StepCall}, msg.Step{Kind: msg.StepCall}), []msg.Delivery{accept})
	if err != nil || cut.Begin[0].Kind != msg.DeliveryAccept {
		t.Errorf("got %+v, %v; want the acceptance first", cut.Begin, err)
	}
}
