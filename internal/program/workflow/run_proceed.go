package workflow

import (
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/attempt"
	"github.com/holdfast-io/holdfast/internal/program/workflow/journal"
)

// This file runs the coroutines of a run, and handles those that break or get stuck.

// proceed runs the coroutines until all of them wait, the turn is full, or the run is over.
func (r *run) proceed() {
	r.strands.begin()
	for {
		c := r.strands.runNext()
		if c == nil {
			r.checkConditions()
		} else if c.held && !c.done { // one that woke itself before its panic is resumed once more, and is done then
			r.broken(c)
		}

		if r.failure != nil || r.end.phase == phaseEnded || r.strands.suspended {
			return
		}
		if c == nil && r.strands.ready == 0 {
			break
		}
	}

	// All coroutines wait. The run is stuck unless an input, the turn after a
	// cut or an operator's acceptance can wake one.
	r.strands.forgetDone()
	if !r.cursor.IsCut() && !r.strands.waitsForSomething() && !r.cursor.Differences.Has(journal.CauseAhead) {
		r.failure = r.stuck()
	}
}

// branch adds a coroutine that another one starts.
func (r *run) branch(parent *coroutine, body func()) *coroutine {
	c := r.strands.spawn(body)
	c.position = r.ids.Branch(&parent.position)
	return c
}

// stuck returns the error of a run that no event can make continue, with the source
// lines where it waits.
func (r *run) stuck() error {
	var places strings.Builder
	for _, at := range r.strands.waiting() {
		places.WriteString("; it waits at " + at)
	}
	return fmt.Errorf("workflow %v is stuck: it waits, but has no pending step and receives no signal%s", r.target, places.String())
}

// broken ends or parks the run after a coroutine has panicked or ended its goroutine.
func (r *run) broken(c *coroutine) {
	if c.crash == nil && c.exits {
		// The coroutine was halted, so its call of runtime.Goexit is no mistake.
		return
	}
	if c.crash == nil {
		r.failure = fmt.Errorf("workflow %v called runtime.Goexit, as t.FailNow does; return an error instead", r.target)
		return
	}

	text, stack := c.crash.text, c.crash.stack
	if !r.definition.PanicFails {
		r.failure, r.stack = fmt.Errorf("panic in workflow %v: %s", r.target, stack.Locate(text)), &stack
		return
	}

	if !r.cursor.Replaying() {
		r.logger().Error("workflow panicked", "kind", r.target.Kind, "key", r.target.Key, "panic", text, "stack", stack)
	}
	opening := ": "
	if c.undo.From > 0 && !c.undo.Cleanup && r.rules.Defaults() {
		opening = msg.LaterCompensation.Opening()
	}
	err := msg.Errorf(msg.CodePanic, "panic in workflow %v%s%s", r.target, opening, text)
	err.Log = attempt.PanicLog(stack.Place)

	// The place changes with each deployment, so compensations must not see it. Earlier advice belongs to the error that the panic replaces.
	r.end.advice = ""
	if r.definition.LocatesPanic {
		r.end.advice = stack.Locate("")
	}

	// After the function has returned, a panic ends the run at once. Before that, a new
	// coroutine concludes the run, with its compensations.
	if r.end.phase != phaseRunning {
		r.finish(msg.Payload{}, err)
		return
	}
	r.branch(c, func() { r.conclude(msg.Payload{}, err) })
}
