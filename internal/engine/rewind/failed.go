package rewind

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file finds the step at which a run has failed, and the effects that a restart would repeat.

// Failed returns the step that has probably caused the error of a failed run, or 0: the last one whose
// error is in that of the run, or else the last one before the compensations if it has failed. A
// compensation adds its error at the end of the text, so an earlier place there wins.
func (l *Ledger) Failed() (number msg.StepNumber) {
	best, last := math.MaxInt, l.end()-1
	for n := range l.steps {
		s, at := &l.steps[n], msg.StepNumber(n+1)
		if l.failure == "" || s.err == nil {
			continue
		}
		if place := l.placeOf(s.err); place >= 0 && place <= best || number == 0 && at == last {
			number, best = at, place
		}
	}
	return number
}

// FailedActivity returns the name of the step from Failed if that is an activity, or "".
func (l *Ledger) FailedActivity() string {
	if n := l.Failed(); n > 0 && l.steps[n-1].isActivity() {
		return l.steps[n-1].name
	}
	return ""
}

// placeOf returns the offset of a step's error in that of the run, or -1.
func (l *Ledger) placeOf(err *msg.Error) int {
	return strings.Index(l.failure, cmp.Or(err.Message, err.Code))
}

// end returns the number after the last step of the run's own function.
func (l *Ledger) end() msg.StepNumber { return cmp.Or(l.closeAt, msg.StepNumber(len(l.steps)+1)) }

// FromFailed returns the step for which msg.FailedStep stands, or 0 unless the run has failed. A failed
// compensation comes first: the step that it should have undone must not run again before it has.
func (l *Ledger) FromFailed(options msg.RestartOptions) msg.StepNumber {
	if l.failure == "" {
		return 0
	}
	isSafe := func(step msg.StepNumber) bool { return step <= l.Max() && l.Hazard(step, options) == "" }
	for _, number := range l.undoing {
		if err := l.steps[number-1].err; err != nil && l.placeOf(err) >= 0 {
			if isSafe(number) {
				return number
			}
			break
		}
	}
	step := cmp.Or(l.Failed(), l.end())
	for n := step - 1; n > 0; n-- { // a kept failure of a parallel step would end the new run, too
		if s := &l.steps[n-1]; s.err != nil && s.kind.HasEffect() && s.endedAfter >= step {
			step = n
		}
	}
	if isSafe(step) {
		return step
	}
	return min(step, l.Safe())
}

// resolve returns the step of a restart from msg.FailedStep, or refuses the restart.
func (l *Ledger) resolve(w *msg.Workflow, options msg.RestartOptions) (msg.StepNumber, *msg.Error) {
	step := l.FromFailed(options)
	if step == 0 {
		return 0, msg.Errorf(msg.CodeConflict, "the run is %s, so it has no failed step: restart from a step's number", w.ShownStatus())
	}
	first := l.Repeats(step, options).first
	if first == 0 || options.Has(msg.RestartForce) {
		return step, nil
	}
	s := &l.steps[first-1]
	repeat := fmt.Sprintf("step %d (%s %s)", first, s.kind, s.name)
	switch {
	case s.kind == msg.StepChild && s.err != nil:
		return 0, msg.Errorf(msg.CodeConflict, "%s may start anew: restart the child from its failed step, then force this restart", repeat)
	case s.hasSucceeded():
		return 0, msg.Errorf(msg.CodeConflict, "%s has succeeded, and would run again: force the restart if that is safe", repeat)
	}
	return 0, msg.Errorf(msg.CodeConflict, "%s may have taken effect, and would run again: force the restart if that is safe", repeat)
}

// Repeats counts the steps that a restart does not keep although they may have taken effect.
type Repeats struct {
	Activities int // that have succeeded, including local steps
	Others     int // calls, messages, events, children, and activities whose result is unknown

	first msg.StepNumber
}

// Repeats returns the repeats of a restart from a step; 0 stands for the beginning.
func (l *Ledger) Repeats(step msg.StepNumber, options msg.RestartOptions) (r Repeats) {
	undoesTwice := step > 0 && l.Hazard(step, options) != ""
	for n := max(step, 1); n <= msg.StepNumber(len(l.steps)); n++ {
		switch s := &l.steps[n-1]; {
		case !s.mayHaveEffect(), s.undo.From > 0 && !undoesTwice:
			continue
		case s.isActivity() && s.hasSucceeded():
			r.Activities++
		default:
			r.Others++
		}
		r.first = earliest(r.first, n)
	}
	return r
}

func (s *ledgerStep) isActivity() bool   { return s.kind == msg.StepActivity || s.kind == msg.StepLocal }
func (s *ledgerStep) hasSucceeded() bool { return s.ended && s.err == nil }

// mayHaveEffect reports whether a step may have changed something. A child has steps before its failed one.
func (s *ledgerStep) mayHaveEffect() bool {
	return s.kind.HasEffect() && (s.err == nil || s.err.Code == msg.CodeCancelled || s.err.Code == msg.CodeDeadlineExceeded || s.kind == msg.StepChild)
}
