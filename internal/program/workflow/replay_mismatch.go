package workflow

import (
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/journal"
)

// This file finds out whether a run fits its journal. Another step in the place of a recorded one
// stops the run at once. A difference is milder: the same step with other values, or code that
// continues where it has waited. The journal is executed to its end then, and the run is parked
// unless an operator has accepted each difference.

// Mismatch is the error of a workflow whose code does not request the steps in its journal.
type Mismatch = journal.Mismatch

// failMismatch stops the run at a request that differs from its journal.
func (r *run) failMismatch(recorded string, w *journal.Request) {
	r.failure = &Mismatch{Workflow: r.target, Step: r.cursor.Steps(), Recorded: recorded, Asked: journal.StepText(w.Kind, w.Text()), Line: userLine()}
	for {
		r.strands.current.block()
	}
}

// missing returns the error of a run that waits or has ended, although the journal has
// another step.
func (r *run) missing(step *msg.Step) error {
	m := &Mismatch{Workflow: r.target, Step: r.cursor.Steps() + 1, Recorded: journal.StepText(step.Kind, step.Name), Asked: journal.TheEnd}
	if r.end.phase != phaseEnded {
		m.Asked, m.Line = journal.AWait, strings.Join(r.strands.waiting(), " and ")
	}
	return m
}

// endedEarly returns the error of a run that has ended, although its journal goes on.
func (r *run) endedEarly() *Mismatch {
	return &Mismatch{Workflow: r.target, Step: r.cursor.Steps() + 1, Recorded: journal.AWait, Asked: journal.TheEnd}
}

// differ notes a difference.
func (r *run) differ(m *Mismatch) {
	if r.cursor.Differences.Add(m) {
		m.Line = userLine()
	}
}

// stopAhead lets a coroutine that is ahead of its journal wait until that is accepted.
func (r *run) stopAhead(m *Mismatch) {
	if r.cursor.EndsEarly() { // the code is past the entry's last step, a patch that it has left out
		r.stopAtCut()
		return
	}

	m.Cause = journal.CauseAhead
	r.differ(m)
	for r.cursor.Differences.Has(journal.CauseAhead) {
		r.strands.current.block()
	}
	r.stopAtCut()
}

// mismatch returns the error of a run after its replay, or nil if it fits after the next deliveries.
func (r *run) mismatch(next []msg.Delivery) error {
	if shifted := r.ids.Shifted(); shifted != nil {
		shifted.Workflow = r.target
		return shifted
	}
	return r.cursor.Differences.Verdict(r.target, r.failure, next)
}
