package workflow

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// awaitsMax bounds the awaited steps in an entry of a journal. The search for deadlocks
// ignores runs that await more.
const awaitsMax = 64

// awaitedSteps returns the steps of which one has to end before the run continues, and whether
// it waits for sent work. It returns none if a timer, an activity or a program outside can also make
// the run continue.
func (r *run) awaitedSteps() (steps []msg.StepNumber, finishes bool) {
	for _, c := range r.strands.coroutines {
		for _, f := range c.waits {
			switch {
			case f.done || f.kind == 0 && f.signal == nil: // another coroutine completes it
			case f.kind == msg.StepFinish:
				steps, finishes = append(steps, r.work.firstUnhandled()...), true
			case f.kind == msg.StepCall || f.kind == msg.StepChild || f.kind == msg.StepEvent || f.kind == msg.StepLock:
				steps = append(steps, f.step)
			default:
				return nil, false
			}
			if len(steps) > awaitsMax {
				return nil, false
			}
		}
	}
	slices.Sort(steps)
	return slices.Compact(steps), finishes
}

// outlast waits for a future whose result does not matter. Neither a cancellation nor a scope ends the wait.
func (r *run) outlast(f *Future) {
	_ = (&Context{run: r, shielded: true}).Await(f) // shielded, so it has no error
}

// awaitFutures waits until some futures are ready, or a time has passed.
func (r *run) awaitFutures(futures []*Future, limit time.Duration) {
	if len(futures) == 0 {
		return
	}
	x := &Context{run: r, shielded: true}
	timer := x.Timer(x.Now().Add(limit))
	for _, f := range futures {
		_, _ = x.Select([]*Future{f, timer})                                       // shielded, so it has no error
		if attempt := r.work.open[f.step]; f.state.isStopped() && attempt != nil { // a scope has stopped meanwhile
			_, _ = x.Select([]*Future{attempt, timer})
		}
	}
	if !timer.done {
		r.work.remove(timer)
		r.writer.ForgetTimer(timer.step)
	}
}
