package world

import (
	"context"
	"iter"
	"runtime"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	local "github.com/holdfast-io/holdfast/internal/program/workflow/attempt"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// This file carries out fault.SlowStep: the turn of a workflow waits in a local step, while the world goes on.

const (
	// slowStepMax is half of the default limit of a local step, and more than a move waits for a turn.
	slowStepMax = 5 * time.Second
	// slowStepHalvings takes the bound of some steps down to 0.3 ms, so that they also race with the log.
	slowStepHalvings = 14
	// slowTurnMax is the time after which a turn gets no further slow step. Under the old rules a series
	// of steps is one turn, and the fault must not keep it from ever ending.
	slowTurnMax = abandonAfter / 2
	// waitEvents is the number of events into which a wait is divided. Crashes and stops come only before events.
	waitEvents = 4
)

// timedTurn runs the turn of a workflow as a coroutine.
type timedTurn struct {
	group *group
	turn  *msg.Turn
	clear func() // clears its mark

	context   context.Context
	cancel    context.CancelFunc
	deadlines []*deadline // of the present step

	next    func() (time.Duration, bool) // runs the code until it waits for a time, or returns
	yield   func(time.Duration) bool
	outcome *msg.Outcome
	waited  time.Duration
}

// runTimed is run for a turn whose local steps may take time.
func (e *executors) runTimed(turn *msg.Turn, clear func()) {
	w := e.group.world
	t := &timedTurn{group: e.group, turn: turn, clear: clear}
	t.context, t.cancel = context.WithCancel(e.context)
	ctx := program.WithClock(t.context, runClock{t})
	ctx = local.WithTimer(ctx, stepTimer{t})
	ctx = local.WithObserver(ctx, t.beginAttempt)
	t.next, _ = iter.Pull(func(yield func(time.Duration) bool) { // it needs no stop, because killSteps runs it to its end
		w.makers = append(w.makers, goroutineID())
		t.yield = yield
		t.outcome = e.group.process.runHandler(ctx, turn)
	})
	e.timed = append(e.timed, t)
	t.proceed()
}

// proceed runs the code on an executor, and plans the end of its next wait or its outcome.
func (t *timedTurn) proceed() {
	e := &t.group.executors
	d, waits := t.resume()
	if !waits {
		e.planOutcome(t.turn, t.outcome, t.clear)
		return
	}
	e.free++ // a real server replaces the executor
	e.dispatch()
	d = min(d, abandonAfter-t.waited)
	t.waited += d
	for n := range time.Duration(waitEvents - 1) {
		t.group.after(d*(n+1)/waitEvents, func() {})
	}
	t.group.after(d, t.wake)
}

// wake ends a wait, unless the turn was interrupted in it.
func (t *timedTurn) wake() {
	switch g := t.group; {
	case t.context.Err() != nil:
	case t.waited >= abandonAfter:
		g.command(t.turn.Partition, t.turn.GivenUp())
		t.interrupt()
		g.executors.end(t.turn, msg.Abandoned(t.turn.Run), true)
	default:
		g.executors.free--
		t.expire()
		t.proceed()
	}
}

// resume runs the code until it waits or returns.
func (t *timedTurn) resume() (d time.Duration, waits bool) {
	w, e := t.group.world, &t.group.executors
	before := w.setWorking(&work{turn: t.turn, makers: w.makers})
	d, waits = t.next()
	w.working.Store(before)
	if !waits {
		t.cancel()
		e.timed = slices.DeleteFunc(e.timed, func(o *timedTurn) bool { return o == t })
	}
	return d, waits
}

// interrupt ends the context of a turn that waits, and lets its code return.
func (t *timedTurn) interrupt() {
	w := t.group.world
	w.trace.Line(w.clock, "run %d is interrupted in a local step", t.turn.Run)
	t.cancel()
	t.resume()
	w.exits(t.group.process, 0)
	t.clear()
}

// interruptSteps interrupts the turns that wait in local steps, and discards their outcomes.
func (e *executors) interruptSteps() {
	for _, t := range slices.Clone(e.timed) {
		t.interrupt()
		e.end(t.turn, discarded(t.turn), false)
	}
}

// killSteps ends the coroutines of a log group that is over. No further local code runs.
func (e *executors) killSteps() {
	for _, t := range slices.Clone(e.timed) {
		e.group.world.result.Killed++
		t.cancel()
		t.resume()
	}
}

// beginAttempt is the attempt.Observer of the turn. The time of a slow attempt passes before its code, which then
// sees whether its context has ended, or after it, as for code that has its effect first and ignores its context.
func (t *timedTurn) beginAttempt(ctx context.Context, name string, _ msg.StepNumber, _ uint32) (context.Context, func(*msg.Error)) {
	before, after := t.drawTimes(name)
	t.group.world.publish()
	stepTimer{t}.Sleep(ctx, before)
	if t.group.over {
		runtime.Goexit() // a dead process has no effect outside
	}
	return expiring{ctx}, func(*msg.Error) { t.wait(after) }
}

// drawTimes returns the time that passes before and after the code of an attempt.
func (t *timedTurn) drawTimes(name string) (before, after time.Duration) {
	w := t.group.world
	if t.context.Err() != nil || t.waited >= slowTurnMax || !w.faults.Happen(fault.SlowStep) {
		return 0, 0
	}
	details := w.faults.Details()
	took := time.Duration(details.Int64N(int64(slowStepMax)))
	if details.IntN(3) == 0 {
		took >>= 1 + details.IntN(slowStepHalvings)
	}
	w.trace.Line(w.clock, "fault: step %s of %s takes %v", name, t.turn.Message.Target, took)
	if details.IntN(2) == 0 {
		return took, 0
	}
	return 0, took
}

// wait lets the world go on for a time, or until the turn is interrupted. After Exit it returns at once, so that no
// other code is taken for the caller.
func (t *timedTurn) wait(d time.Duration) {
	if d > 0 && t.context.Err() == nil && !t.group.world.exiting {
		t.yield(d)
	}
}
