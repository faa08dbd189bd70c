package translate

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file shows the steps that the stop of a scope has ended.

// applyStop ends the steps that the last one names, if that stops a scope.
func applyStop(all []recordedStep) {
	stop := &all[len(all)-1]
	for number := range stop.Stopped(msg.StepNumber(stop.number)) {
		if s := &all[number-1]; s.outcome == nil && s.Kind.EndsWithScope() {
			s.outcome = &msg.Delivery{Err: msg.StoppedBy(msg.StepNumber(stop.number))}
			s.ended = stop.started
			s.stoppedBy = stop.number
		}
	}
}

// deliver notes an outcome. The first one counts, but a success after a stop is worth telling.
func (s *recordedStep) deliver(d *msg.Delivery, at msg.Time) {
	switch {
	case s.outcome == nil:
		s.outcome, s.ended = d, at
	case s.stoppedBy > 0 && d.Err == nil && s.Kind != msg.StepTimer:
		s.succeededLate = true
	}
}

// shownOutcome returns the outcome of a step, or nil.
func (s *recordedStep) shownOutcome() *answer.Outcome {
	if s.outcome == nil {
		return nil
	}
	shown := outcomeOf(s.ended, s.outcome.Payload, s.outcome.Err)
	shown.By = originOf(s.outcome.By)
	shown.StoppedBy = s.stoppedBy
	if s.succeededLate {
		shown.Error.Message += "; it has succeeded all the same, too late for the run"
	}
	return shown
}
