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
			case f.done || (f.kind == 0 && f.signal == nil): // another coroutine completes it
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
	r.awaitUntil(f.poll, f)
}

// awaitUntil is a wait of the run itself, so it does not show that the code wants the futures.
func (r *run) awaitUntil(ready func() bool, on ...*Future) {
	_ = (&Context{run: r, shielded: true}).wait(on, ready) // shielded, so it has no error
}

// awaitWithin waits until some work has ended, or a time has passed.
func (r *run) awaitWithin(work []*Future, limit time.Duration) {
	if len(work) == 0 {
		return
	}
	x := &Context{run: r, shielded: true}
	timer := x.Timer(x.Now().Add(limit))
	for _, f := range work {
		for ; f != nil && !timer.done; f = r.work.open[f.step] { // the stop of a scope leaves a second future
			r.awaitUntil(func() bool { return f.done || timer.done }, f, timer)
		}
	}
	if !timer.done {
		r.work.remove(timer)
		r.writer.WithdrawTimer(timer.step)
	}
}

// awaitFutures is like awaitWithin, for the waits of earlier releases. Their selections count for later ids.
func (r *run) awaitFutures(futures []*Future, limit time.Duration) {
	if len(futures) == 0 {
		return
	}
	x := &Context{run: r, shielded: true}
	timer := x.Timer(x.Now().Add(limit))
	for _, f := range futures {
		_, _ = x.selectFirst([]*Future{f, timer})                                  // shielded, so it has no error
		if attempt := r.work.open[f.step]; f.state.isStopped() && attempt != nil { // a scope has stopped meanwhile
			_, _ = x.selectFirst([]*Future{attempt, timer})
		}
	}
	if !timer.done {
		r.work.remove(timer)
		r.writer.ForgetTimer(timer.step)
	}
}
