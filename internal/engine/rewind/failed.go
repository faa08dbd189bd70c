package rewind

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file finds the step at which a run has failed, and tells which steps may have had an effect.

// Failed returns the step that has caused the error of a failed run, or 0: the first one whose error the function has returned.
func (l *Ledger) Failed() msg.StepNumber {
	switch {
	case l.failure == "":
		return 0
	case len(l.causes) > 0 && slices.Min(l.causes) < l.end():
		return slices.Min(l.causes)
	}
	run := msg.FailedRun{Failure: l.failure, Message: l.message, Last: l.end() - 1}
	for n := range l.steps {
		run.Errors = append(run.Errors, l.steps[n].err)
	}
	return run.GuessStep()
}

// hasFailedRun reports whether the error of a step is a part of that of the run.
func (l *Ledger) hasFailedRun(number msg.StepNumber) bool {
	if len(l.causes) > 0 {
		return slices.Contains(l.causes, number)
	}
	return l.steps[number-1].err.SeemsPartOf(l.failure)
}

// FailedActivity returns the name of the step from Failed if that is an activity, or "".
func (l *Ledger) FailedActivity() string {
	if n := l.Failed(); n > 0 && l.steps[n-1].isActivity() {
		return l.steps[n-1].name
	}
	return ""
}

// end returns the number after the last step of the run's own function.
func (l *Ledger) end() msg.StepNumber {
	return cmp.Or(earliest(l.stopAt, l.closeAt), msg.StepNumber(len(l.steps)+1))
}

// FromFailed returns the step for which msg.FailedStep stands, or 0 unless the run has failed. A failed
// compensation comes first: the step that it should have undone must not run again before it has.
func (l *Ledger) FromFailed(options msg.RestartOptions) msg.StepNumber {
	if l.failure == "" {
		return 0
	}

	// There is no fallback to an earlier step, which would do the work again and forget the compensation.
	if l.undoFailed {
		return cmp.Or(l.failedUndo(), msg.StepNumber(len(l.steps)+1))
	}

	// A failed cleanup is repeated if that is possible. Otherwise it must not keep the run from its repair.
	isSafe := func(step msg.StepNumber) bool { return step <= l.Max() && l.stepHazard(step, options) == "" }
	if number := l.failedUndo(); number > 0 && isSafe(number) {
		return number
	}

	// Go back to each parallel step that has failed. If its failure were kept, it would end the new run, too.
	step := cmp.Or(l.Failed(), l.beforeStops(l.end()))
	for n := step - 1; n > 0; n-- {
		if s := &l.steps[n-1]; s.err != nil && s.kind.HasEffect() && s.kind != msg.StepSend && s.endedAfter >= step {
			step = n
		}
	}

	if !isSafe(step) {
		step = min(step, l.lastIntact())
	}
	if l.idHazard(step, options) == "" {
		return step
	}

	seen := l.voids().seen
	if slices.ContainsFunc(l.steps[seen-1:step-1], func(s ledgerStep) bool { return s.mayHaveEffect() }) {
		return step // Before refuses it: the caller has not allowed the repeat of the effect that follows the id
	}
	return seen
}

// ShownFailed is FromFailed without options, or 0 if even force does not allow that restart.
func (l *Ledger) ShownFailed() msg.StepNumber {
	if step := l.FromFailed(0); l.idHazard(step, 0) == "" && l.undoObstacle(0) == "" {
		return step
	}
	return 0
}

// resolve returns the step of a restart from msg.FailedStep, or an error if the run has not failed, or cannot
// finish its failed compensations.
func (l *Ledger) resolve(w *msg.Workflow, options msg.RestartOptions) (msg.StepNumber, *msg.Error) {
	step := l.FromFailed(options)
	if step == 0 {
		return 0, msg.Errorf(msg.CodeConflict, "the run is %s, so it has no failed step: restart from %s", w.ShownStatus(), l.adviseStep(w))
	}
	if obstacle := l.undoObstacle(options); obstacle != "" {
		return 0, msg.Errorf(msg.CodeConflict, "%s; %s", obstacle, l.dueReason(options))
	}
	return step, nil
}

// adviseStep names the step at which a run was stopped, unless a restart from there repeats a successful one.
// A failed compensation comes first. Before format 8, a cancelled run with one did not count as failed.
func (l *Ledger) adviseStep(w *msg.Workflow) string {
	for n := range l.steps {
		if s := &l.steps[n]; s.undo.From > 0 && s.kind.HasEffect() && s.err.SeemsPartOf(l.ending) {
			return fmt.Sprintf("step %d, at which a compensation or cleanup has failed", n+1)
		}
	}

	step := min(l.Safe(), msg.StepNumber(len(l.steps)))
	if l.stopping {
		step = min(step, l.cancelAt)
	}
	for n := step; n > 0; n-- {
		if s := &l.steps[n-1]; s.err != nil && s.endedAfter >= step {
			step = n
		}
	}
	stopped := w.Status == msg.WorkflowCancelled || w.Status == msg.WorkflowTerminated
	if !stopped || step == 0 || slices.ContainsFunc(l.steps[step-1:], func(s ledgerStep) bool { return s.isEffect() && s.hasSucceeded() }) {
		return "a step's number"
	}
	return fmt.Sprintf("step %d, at which it was stopped", step)
}

// Callees returns the ended children that a restart from a step calls again, and the target of the tail call.
func (l *Ledger) Callees(step msg.StepNumber) (list []msg.Ref) {
	for n := max(step, 1); n <= msg.StepNumber(len(l.steps)); n++ {
		if s := &l.steps[n-1]; s.kind == msg.StepChild && s.ended {
			list = append(list, msg.ParseRef(s.name))
		}
	}
	if l.tail.Kind != "" {
		list = append(list, l.tail)
	}
	return list
}

func (s *ledgerStep) isEffect() bool     { return s.kind.HasEffect() && !s.reads }
func (s *ledgerStep) isActivity() bool   { return s.kind == msg.StepActivity || s.kind == msg.StepLocal }
func (s *ledgerStep) hasSucceeded() bool { return s.ended && s.err == nil }

// mayHaveEffect reports whether a step may have changed something.
func (s *ledgerStep) mayHaveEffect() bool {
	switch {
	case s.err == nil || !s.isEffect():
		return s.isEffect()
	case s.err.Impact == msg.ImpactUnrecorded:
		return s.mayHideEffect()
	}
	return s.err.Impact != msg.ImpactNone
}

// hasPanicked reports whether an activity has stopped at an unknown point. The panic of an update changes nothing.
func (s *ledgerStep) hasPanicked() bool {
	return s.isActivity() && s.err != nil && s.err.Code == msg.CodePanic
}

// mayHideEffect is mayHaveEffect for an error without an impact. The error of a call may have come from a tail call, or
// with Keep. Only an event is known to be undone as a whole.
func (s *ledgerStep) mayHideEffect() bool {
	switch {
	case s.isActivity():
		return s.err.HidesEffect() || (s.retries != nil && s.retries.Err.HidesEffect()) || s.byOperator || s.err.SeemsEndedByOperator()
	case s.kind == msg.StepEvent:
		return s.err.Unknown()
	}
	return true
}
