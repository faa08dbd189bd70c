package workflow

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file decides where local steps end a turn, and keeps the inputs that arrive there from waits. A stretch is the
// work of a run between two moments at which all of its strands wait. It has several turns if local steps divide it.

const (
	// sharedTimeMax is the time for which steps with the option Local share a turn. A crash may repeat that much work.
	sharedTimeMax = time.Millisecond

	// lagMax is how far waits for the log, or an outage, may leave the time of a run behind that of a finished step.
	lagMax = 5 * time.Millisecond
)

// pacing is the part of a run that concerns the time of its local steps.
type pacing struct {
	// The current turn.
	began     msg.Time
	inputs    int
	undoing   msg.Undo      // of the last entry; see msg.Entry
	spent     time.Duration // by local code
	lag       time.Duration // see lagMax
	unsettled bool          // earlier results are not durable, or a repeat of the turn could get more inputs between two steps
	repeats   bool          // a process has ended while it ran this turn

	// The current stretch.
	yielded bool      // a local step has ended the last turn, and the next one has not delivered its inputs yet
	ahead   bool      // the run waits in recordInputs, where no replay stops
	polls   bool      // the current wait has a choice that is not early, so it cannot block
	rests   bool      // a wait is put off because of an early input, so the next stretch is due at once
	yields  int       // the number of local steps that have ended a turn
	signals uint64    // with yields: the number of signals that are not early
	early   []*Future // whose results have arrived between steps
}

// beginTurn notes the beginning of a turn in which the run has the time now.
func (p *pacing) beginTurn(t *msg.Turn, now msg.Time) {
	takesInputs := p.yielded && t.Workflow.Yielded
	p.began, p.unsettled = t.Now, t.Unsettled || takesInputs
	p.inputs = len(t.Deliveries)
	p.repeats = t.Trial.Deaths > 0
	p.spent, p.lag = 0, time.Duration(t.Now-now)
}

// noteStep notes the times of a local step, of which it has waited some for the log. It reports whether the result
// must be durable before further local code, and whether the step ends the turn.
func (p *pacing) noteStep(began, ended msg.Time, waited time.Duration, shares bool) (lasts, yields bool) {
	p.lag += waited
	p.spent += time.Duration(ended-began) - waited
	lasts = !shares || p.spent >= sharedTimeMax
	return lasts, lasts || p.lag >= lagMax
}

// noteYield notes that a local step ends the turn, after some signals have arrived.
func (p *pacing) noteYield(signals uint64) {
	if p.yields == 0 {
		p.signals = signals
	}
	p.yields++
	p.yielded = true
}

// noteResult notes that the result of a step has arrived.
func (p *pacing) noteResult(f *Future) {
	if p.yielded {
		f.early = true
		p.early = append(p.early, f)
	}
}

// putsOff reports whether a wait has to last until the next stretch, because one of its inputs has arrived between
// steps. Otherwise a strand whose next input always came during a step would never let others run, or a query in.
func (p *pacing) putsOff(on []*Future) bool {
	if p.yields == 0 || p.polls || !slices.ContainsFunc(on, func(f *Future) bool { return !f.hasRequest() && p.isEarly(f) }) {
		return false
	}
	p.rests = true
	return true
}

// isReady calls the test of a wait. If only requests can end the wait, the test does not see the early ones, for the
// reason of putsOff. They cannot put off the whole wait: an operator can remove an unreceived request from the
// journal, which must then replay in the same way (docs/design/starts-and-signals.md#ending-a-request-that-waits).
func (p *pacing) isReady(on []*Future, ready func() bool, cancelled bool) bool {
	if p.yields == 0 || p.polls || cancelled || slices.ContainsFunc(on, (*Future).endsWithoutRequest) {
		return ready()
	}

	for _, f := range on {
		f.hidden = f.hasRequest() && p.isEarly(f)
	}
	over := ready()
	for _, f := range on {
		p.rests = p.rests || (f.hidden && !over)
		f.hidden = false
	}
	return over
}

// hasSignal reports whether a signal or a request waits for the future to take it.
func (f *Future) hasSignal() bool { return !f.done && f.signal != nil && len(f.signal.queue) > 0 }

func (f *Future) hasRequest() bool {
	return f.hasSignal() && !f.signal.queue[0].by.RequestID().IsZero()
}

func (f *Future) endsWithoutRequest() bool {
	return f.done || f.scope.err() != nil || (f.hasSignal() && !f.hasRequest())
}

func (p *pacing) isEarly(f *Future) bool {
	if f.done || f.signal == nil {
		return f.early
	}
	return len(f.signal.queue) > 0 && f.signal.queue[0].order >= p.signals
}

// hasTimely reports whether one of some futures has succeeded without an early input. For requests, see isReady.
func (p *pacing) hasTimely(of []*Future) bool {
	return p.yields > 0 && slices.ContainsFunc(of, func(f *Future) bool {
		hasSignal := f.hasSignal() && !f.hasRequest() && f.scope.err() == nil
		return (hasSignal || (f.done && f.err == nil)) && !p.isEarly(f)
	})
}

// admitEarly lets waits see all results, and the signals so far. It reports whether a wait was put off.
func (p *pacing) admitEarly(signals uint64) (rested bool) {
	for _, f := range p.early {
		f.early = false
	}
	rested = p.rests
	p.early = nil
	p.signals = signals
	p.rests = false
	return rested
}
