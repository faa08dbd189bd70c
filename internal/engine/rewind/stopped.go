package rewind

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file judges restarts of runs that have stopped scopes. See docs/design/restarts.md#force.

// addStop applies the last step of the ledger, which stops a scope.
func (l *Ledger) addStop(stop *msg.Step) {
	number := msg.StepNumber(len(l.steps))
	for step := range stop.Stopped(number) {
		s := &l.steps[step-1]
		if s.ended && s.kind != msg.StepChild {
			continue
		}
		s.stoppedBy = number
		if s.kind.HasEffect() {
			l.stopped = append(l.stopped, step)
		}
		if s.kind == msg.StepActivity {
			s.ended, s.endedAfter = true, number
			s.err = msg.StoppedBy(number).WithImpact(msg.ImpactPossible)
		}
	}
}

// isStoppedActivity reports whether a stop has ended an activity, whose attempt may have gone on.
func (s *ledgerStep) isStoppedActivity() bool { return s.stoppedBy > 0 && s.kind == msg.StepActivity }

// noteLateOutcome notes the outcome of a stopped activity, which the run's code has not seen.
func (s *ledgerStep) noteLateOutcome(d *msg.Delivery) {
	s.answered = true
	s.succeededLate = d.Err == nil
	s.noteToken(d.Err)
	if d.Err != nil && !d.Err.HidesEffect() {
		s.err = s.err.WithImpact(msg.ImpactNone)
	}
}

// stopHazard is the part of Hazard that concerns the kept steps of stopped scopes.
func (l *Ledger) stopHazard(step msg.StepNumber) string {
	for _, number := range l.stopped {
		switch s := &l.steps[number-1]; {
		case number >= step || s.err == nil:
		case step <= s.stoppedBy:
			return fmt.Sprintf("step %d (%s %s) was stopped with its scope, and would not run again", number, s.kind, s.name)
		case s.kind == msg.StepActivity && s.mayHaveEffect():
			return fmt.Sprintf("step %d (%s %s) was stopped with its scope, and may have taken effect", number, s.kind, s.name)
		}
	}
	return ""
}

// firstStopped returns the first step that stopHazard may name, or 0.
func (l *Ledger) firstStopped() (first msg.StepNumber) {
	for _, number := range l.stopped {
		if l.steps[number-1].err != nil {
			first = earliest(first, number)
		}
	}
	return first
}

// missingOutcomes returns an outcome for each stopped activity before a step that has none. Its task ends
// with the old run, so the new one would wait for ever.
func (l *Ledger) missingOutcomes(step msg.StepNumber) (list []msg.Delivery) {
	for _, number := range l.stopped {
		if s := &l.steps[number-1]; number < step && s.isStoppedActivity() && !s.answered {
			list = append(list, msg.Delivery{Kind: msg.DeliveryOutcome, Step: number, Err: s.err})
		}
	}
	return list
}

// beforeStops returns the first of the stops that directly precede a step, or that step. Deferred calls make them when
// a function returns, and mended code does not return there.
func (l *Ledger) beforeStops(step msg.StepNumber) msg.StepNumber {
	for step > 1 && l.steps[step-2].kind == msg.StepCancel {
		step--
	}
	return step
}

// failedUndo returns the first step for which isFailedUndo holds, or 0.
func (l *Ledger) failedUndo() msg.StepNumber {
	for n := range l.steps {
		if number := msg.StepNumber(n + 1); l.isFailedUndo(number) {
			return number
		}
	}
	return 0
}

// isFailedUndo reports whether a step belongs to a compensation or cleanup, and its error is a part of that of the run. It may
// be a timer that has stopped a scope.
func (l *Ledger) isFailedUndo(number msg.StepNumber) bool {
	s := &l.steps[number-1]
	return s.undo.From > 0 && ((s.kind.HasEffect() && l.hasFailedRun(number)) || (s.kind == msg.StepTimer && slices.Contains(l.causes, number)))
}

// IsStopped reports whether a run has stopped the scope of a step while that had no outcome.
func IsStopped(step msg.StepNumber, journal [][]byte) bool {
	var entry msg.Entry
	for _, item := range journal {
		if entry.DecodeShared(item) != nil {
			return false
		}
		for n := range entry.Steps {
			for stopped := range entry.Steps[n].Stopped(step + 1) {
				if stopped == step {
					return true
				}
			}
		}
	}
	return false
}
