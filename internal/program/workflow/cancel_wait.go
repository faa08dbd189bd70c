package workflow

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file has the waits that a cancellation does not end, because their work is under way. See docs/design/ending-runs.md#cancellation.

// cancelWait is the time for which a wait goes on in a cancelled run. A wait has the shortest cancelWait of its futures,
// which is the greatest number.
type cancelWait uint8

const (
	cancelWaitFull    cancelWait = iota // until the outcome: the work is stopped, or takes effect in any case
	cancelWaitBounded                   // msg.StopReturnTime: the work is shielded, so nothing else would end the wait
	cancelWaitNone
)

// waitForWork is wait for the user's code. Under cancelAfterWork, it gives work that is under way the time to end.
func (x *Context) waitForWork(on []*Future, ready func() bool) (err *msg.Error) {
	if x.skipsSignals() {
		err = x.waitWithoutSignals(on, ready)
	} else {
		err = x.wait(on, ready)
	}
	if !x.cancelsAfterWork() {
		return err
	}

	if err != nil && !x.outlastCancellation(on, ready) {
		return x.noteError(err)
	}
	if slices.ContainsFunc(on, func(f *Future) bool { return f.done && (f.kind.HasEffect() || f.runner != nil) }) {
		x.noteOutlasted()
	}
	return nil
}

// outlastCancellation continues a wait that the cancellation has ended, and reports whether it has got its result.
// The stop of its scope still ends it.
func (x *Context) outlastCancellation(on []*Future, ready func() bool) bool {
	r, c := x.run, x.run.strands.current
	sure := &Context{run: r, shielded: true, scope: x.scope}
	c.outlasts = on

	var bound *Future
	over := false
	for !over && x.scope.err() == nil {
		level := r.cancelWaitFor(on)
		if level == cancelWaitNone || (level == cancelWaitBounded && bound != nil && bound.done) {
			break
		}

		// A halted strand can set no timer, and needs none: the end of the run stops the work.
		if level == cancelWaitBounded && bound == nil && !c.halts {
			bound = x.WithoutCancel().Timer(x.Now().Add(msg.StopReturnTime))
			continue
		}

		alarms := sure.alarmsOf(on, level, bound)
		_ = sure.wait(slices.Concat(on, alarms), func() bool { // its only error is that of the scope
			over = ready()
			return over || slices.ContainsFunc(alarms, isDone)
		})
	}

	c.outlasts = nil
	if bound != nil && !bound.done {
		r.work.remove(bound)
		r.writer.WithdrawTimer(bound.step)
	}

	// The error of a scope must not replace the earlier cancellation, or the run would count as failed.
	wasStopped := x.scope.err() != nil && slices.ContainsFunc(on, func(f *Future) bool { return f.state == stepStopped })
	return over && !wasStopped
}

// alarmsOf returns the futures that are ready when a wait has to look at its cancelWait again. The bound may be nil.
func (x *Context) alarmsOf(on []*Future, level cancelWait, bound *Future) (alarms []*Future) {
	if bound != nil && !bound.done {
		alarms = append(alarms, bound)
	}
	if slices.ContainsFunc(on, func(f *Future) bool { return f.runner != nil }) {
		alarms = append(alarms, x.When(func() bool { return x.run.cancelWaitFor(on) != level }))
	}
	return alarms
}

// cancelWaitFor returns the cancelWait of a wait.
func (r *run) cancelWaitFor(on []*Future) (least cancelWait) {
	if len(on) == 0 {
		return cancelWaitNone
	}
	for _, f := range on {
		if !f.done && !f.isStop() {
			least = max(least, r.cancelWaitOf(f))
		}
	}
	return least
}

// isStop reports whether a future only stands for the stop of a scope: see withStops.
func (f *Future) isStop() bool {
	return f.isTimeout() || (f.kind == 0 && f.signal == nil && f.condition == nil && f.runner == nil)
}

// cancelWaitOf returns the cancelWait for a future that is not ready.
func (r *run) cancelWaitOf(f *Future) cancelWait {
	child := r.work.children[f.step]
	switch {
	case f.runner != nil:
		return r.cancelWaitOfStrand(f.runner)
	case r.work.endsByItself(f), f.state == stepFinishing:
		return cancelWaitFull
	case f.kind == msg.StepActivity, child != nil && child.policy != CloseAbandon:
		return cancelWaitBounded
	}
	return cancelWaitNone
}

// cancelWaitOfStrand returns the cancelWait for the wait of another strand. It is full while that strand has a result to use.
func (r *run) cancelWaitOfStrand(c *coroutine) cancelWait {
	switch {
	case c.visited, c.frozen, c.held: // strands that wait for each other would never end
		return cancelWaitNone
	case c.stack == nil: // it has not begun, so none of its work is under way
		return cancelWaitNone
	case c != r.strands.current && (c.waits == nil || (c.ready && slices.ContainsFunc(c.waits, isDone))):
		return cancelWaitFull
	}

	on := c.outlasts
	if on == nil {
		on = c.waits
	}
	c.visited = true
	level := r.cancelWaitFor(on)
	c.visited = false
	return level
}

// AwaitUntilCancelled is Await, but each cancellation ends it at once.
func (x *Context) AwaitUntilCancelled(f *Future) *msg.Error {
	f.awaited = true
	return x.wait([]*Future{f}, f.poll)
}

// awaitedRequests returns the updates, events and stopped children for which the other strands wait. The end of the run
// waits for those without a bound, because a strand may register their compensation when it gets the result.
func (r *run) awaitedRequests() (steps []msg.StepNumber) {
	if !r.end.rules.Defaults() || r.cancellation == cancelAtOnce {
		return nil
	}

	// Code that has raced a strand against a timer has chosen its own bound. After a cancellation all waits look lost.
	note := func(f *Future) {
		if !f.done && r.work.endsByItself(f) && (r.isCancelled() || !f.hasLost()) {
			steps = append(steps, f.step)
		}
	}
	for _, c := range r.strands.coroutines {
		if c == r.end.coroutine || c.postponed {
			continue
		}
		for _, f := range c.waits {
			note(f)
			if f.runner != nil && f.runner.postponed {
				for _, request := range f.runner.waits {
					note(request)
				}
			}
		}
	}
	slices.Sort(steps)
	return steps
}

// awaitRequestsOfStrands waits until no strand waits for such a request.
func (r *run) awaitRequestsOfStrands() {
	isOver := func() bool { return len(r.awaitedRequests()) == 0 }
	if !isOver() {
		r.outlast((&Context{run: r, shielded: true}).When(isOver))
	}
}
