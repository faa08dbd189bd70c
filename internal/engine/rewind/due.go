package rewind

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file judges the repair of a run whose compensation has failed, and is thus still due. See docs/design/restarts.md#a-failed-compensation.

// hasFailedUndo reports whether a function of OnFailure has failed in the run itself. A cleanup does not count.
func (l *Ledger) hasFailedUndo(w *msg.Workflow) bool {
	switch {
	case l.failure == "", l.tail.Kind != "": // after a tail call, the error is that of its target
		return false
	case w.Err.Code == msg.CodePanic && !slices.ContainsFunc(l.steps, isCompensating):
		// A panic in a cleanup also leaves the compensations unused. None has begun, so a repair forgets none.
		return false
	case w.Err.Compensations != msg.CompensationsUnrecorded:
		return w.Err.Compensations == msg.CompensationsFailed
	case w.Cancelling && w.Err.Code == msg.CodeCancelled: // the run would otherwise be cancelled
		return true
	}

	// The words of an older error may be those of a child, so one of the run's own steps has to explain them.
	return msg.HasFailedCompensation(w.Err) && len(l.failedCompensations()) > 0
}

func isCompensating(s ledgerStep) bool { return s.undo.From > 0 && !s.undo.Cleanup }

// failedCompensations returns the first step of each compensation whose error is a part of that of the run.
func (l *Ledger) failedCompensations() (steps []msg.StepNumber) {
	seen := map[msg.Undo]bool{}
	for n := range l.steps {
		undo, number := l.steps[n].undo, msg.StepNumber(n+1)
		if !undo.Cleanup && !seen[undo] && l.isFailedUndo(number) {
			seen[undo] = true
			steps = append(steps, number)
		}
	}
	return steps
}

// onlyCompensates reports whether a restart finishes the compensations of a run in which one has failed. Such a run has
// ended without the results that it lacks, so the new one can, too.
func (l *Ledger) onlyCompensates(step msg.StepNumber, options msg.RestartOptions) bool {
	return l.undoFailed && step >= cmp.Or(l.closeAt, msg.StepNumber(len(l.steps)+1)) && !options.Has(msg.RestartDropSignals)
}

// undoObstacle returns the reason why a restart from msg.FailedStep cannot finish the failed compensations, or "".
func (l *Ledger) undoObstacle(options msg.RestartOptions) string {
	if !l.undoFailed {
		return ""
	}
	step := l.FromFailed(options)
	return cmp.Or(l.unkeptReason(step, options), l.stepHazard(step, options))
}

// dueReason returns the part of a refusal that names the failed compensations and their remedy. It needs undoFailed.
func (l *Ledger) dueReason(options msg.RestartOptions) string {
	var due []string
	for _, number := range l.failedCompensations() {
		s := &l.steps[number-1]
		what := strings.TrimSpace(fmt.Sprint(s.kind, " ", s.name)) // a timer may have no name
		due = append(due, fmt.Sprintf("the compensation in step %d (%s) has failed, and is still due", number, what))
	}
	if len(due) == 0 { // no step shows an error of its own code
		due = []string{"a compensation has failed, and is still due"}
	}

	remedy := "with --from failed"
	if step := l.FromFailed(options); l.unkeptReason(step, options) != "" {
		remedy = "in a new run"
	} else if l.stepHazard(step, options) != "" {
		remedy = fmt.Sprintf("in a new run, or force a restart from step %d if that is safe", step)
	}
	return strings.Join(firstOf(due, explainedMax), "; ") + ": finish the compensations " + remedy
}

// dueBeside returns dueReason for a restart from a step that is not the repair of the failed compensations, or "".
// Step 0 stands for the beginning.
func (l *Ledger) dueBeside(step msg.StepNumber) string {
	if !l.undoFailed || step == l.FromFailed(0) {
		return ""
	}
	return l.dueReason(0)
}
