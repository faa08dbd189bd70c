package workflow

import (
	"errors"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file has conditions, and the look at a future that does not wait.
//
// Invariants:
//
//  1. Conditions are evaluated when all strands wait, in the order of their creation, and only while a strand waits for them.
//  2. After a condition has held, its strands run before the next evaluation.
//  3. A condition uses no context, so its evaluations leave no trace in the journal.

// condition is the part of a future of When.
type condition struct {
	holds  func() bool
	number uint64 // in the order of creation
	failed bool   // holds has not returned
}

// insideCondition is run.inside during an evaluation. No step has this name, which is not UTF-8.
const insideCondition = "\xffcondition"

var errUseInCondition = errors.New("its context was used inside of a condition: read only variables there")

// When returns a future that is ready when a function reports true.
func (x *Context) When(holds func() bool) *Future {
	r := x.live()
	if holds == nil {
		r.fail(errors.New("the condition of When is nil"))
	}
	r.conditions++
	return &Future{condition: &condition{holds: holds, number: r.conditions}, scope: x.scope}
}

// Ready reports whether a future has its result. It takes a signal, and evaluates a condition.
func (x *Context) Ready(f *Future) bool {
	r := x.live()
	f.awaited, f.early = true, false
	if x.isEarlyTimer(f) {
		return false
	}
	if f.signal != nil && x.skipsSignals() {
		f.withhold()
	} else if !f.poll() && f.condition != nil {
		r.evaluate(f)
	}
	r.hear([]*Future{f, {}}) // as in a Select, the code goes on without the input
	if f.done {
		x.parkIfOld(f)
		r.strands.current.choose(f)
	}
	return f.done || f.state == stepCancelled
}

// evaluate completes the future of a condition if that holds.
func (r *run) evaluate(f *Future) {
	c := f.condition
	if c.failed {
		return
	}

	// The flag stays set if the function does not return, so a condition that has panicked is not called again.
	r.inside, c.failed = insideCondition, true
	defer func() { r.inside = "" }()
	holds := c.holds()
	c.failed = false
	if holds {
		f.complete(msg.Payload{}, nil)
	}
}

// checkConditions wakes the strands of the first awaited condition that holds.
// A strand that has stopped at a cut does not wait, and may be about to change the variables.
func (r *run) checkConditions() {
	if r.conditions == 0 || r.cursor.AtCut() {
		return
	}
	awaited := r.strands.awaitedConditions()
	if len(awaited) == 0 {
		return
	}

	// The conditions are user code, so they run on a coroutine, which contains their panics.
	c := r.strands.runNow(func() {
		for _, f := range awaited {
			r.evaluate(f)
			if f.done {
				return
			}
		}
	})
	if c.held {
		r.broken(c)
	}
	r.strands.forgetDone()
}
