package workflow

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/ids"
)

// This file has all that happens after the function of a run has returned, in that order. A pass of a loop and a run
// with a tail call end like any other. See docs/design/ending-runs.md#one-way-to-end.
//
// The order is stored format. Each wait lets strands run, and each stopAtCut or use of a context can end the turn, so a
// replay depends on all of them. Another order needs another number of msg.Rules.

// conclude ends a run. It runs on the coroutine of the function, or on a new one after a panic.
func (r *run) conclude(output msg.Payload, err *msg.Error) {
	r.markUnawaited(err != nil && len(r.end.compensations) > 0)
	r.stopAtCut()
	if r.end.phase != phaseRunning {
		return // a panic elsewhere has ended the workflow
	}
	r.end.phase, r.end.rules, r.end.coroutine = phaseUndoing, r.rules, r.strands.current
	if err == nil {
		err = r.checkDropped()
	}
	if err == nil {
		err = r.checkResult(output)
	}
	if err != nil {
		r.noteSetback()
	}
	if r.end.rules.Unified() {
		err = r.concludeUnified(output, err)
	} else {
		err = r.concludeMarked(output, err)
	}
	r.stopAtCut()
	r.stopBeforeEnd()
	if r.end.encodeState != nil && err == nil && !r.cursor.Replaying() {
		output = r.lastState(output)
	}
	r.finish(output, err)
}

// concludeUnified ends the work of a run, and returns its final error. It begins again whenever a strand has
// registered another function.
func (r *run) concludeUnified(output msg.Payload, err *msg.Error) *msg.Error {
	e := &r.end
	e.failed = err != nil
	for due := true; due; due = e.hasDueFunction() {
		// 1. After an error or a cancellation, stop the work.
		e.phase, e.wasCancelled = phaseUndoing, r.isCancelled()
		if e.failed || r.isCancelled() {
			r.warnOfKeptChildren(err)
			r.stopBeforeFunctions()
		}

		// 2. Compensate, and clean up.
		err = r.runFunctions(err)

		// 3. Await the work that the program wants to finish.
		e.phase = phaseAwaiting
		if len(r.work.children) > 0 || r.held != nil {
			r.warnOfKeptChildren(err)
			r.awaitKept()
		}
		if err == nil { // the first compensation may be new
			err = r.checkResult(output)
			e.failed = err != nil
		}
		if e.hasDueFunction() {
			continue
		}

		// 4. Stop the rest.
		r.stopRest(err == nil && e.tail != nil)

		// 5. Wait until nothing uses the locks.
		r.awaitLockUsers()
	}
	return err
}

// checkDropped returns the error of a run whose function has succeeded without awaiting a refused start.
func (r *run) checkDropped() *msg.Error {
	if err := r.end.droppedError(); err != nil && r.takesMark(&msg.MarkDropped, r.writer.Facts()) {
		return err
	}
	return nil
}

// checkResult returns an error if compensations must run because the result of the run, or the
// input of its tail call, is too large. Without compensations the engine's check is enough.
func (r *run) checkResult(output msg.Payload) *msg.Error {
	if len(r.end.compensations) == 0 {
		return nil
	}
	r.stopAtCut()
	what, limit := "the result of ", r.writer.ResultBytesMax()
	if r.end.tail != nil {
		what, limit, output = "the input of the tail call of ", r.writer.BytesMax(), r.end.tail.Payload
	}
	if !r.takesMark(&msg.MarkTooLarge, limit != 0 && len(output.Body) > limit) {
		return nil
	}
	return msg.TooLarge(what+r.target.String(), len(output.Body), limit)
}

// 1. After an error or a cancellation, stop the work.

// stopBeforeFunctions stops the work before anything can undo it. If nothing could, stopRest does that later.
func (r *run) stopBeforeFunctions() {
	e := &r.end
	r.cancelUnawaited(CloseCancel)

	hasStrands := r.strands.others() > 0
	goesOn := e.hasDueFunction() || r.held != nil || r.work.hasKeptChild() || (e.failed && hasStrands)
	if !goesOn && !e.failed {
		return
	}
	if !hasStrands && !r.hasStoppable() {
		return
	}

	if r.takesStop(!r.leavesReads() && (goesOn || r.isFollowed())) {
		r.stop(r.cancellation != cancelAtOnce)
	}
}

// 2. Compensate, and clean up.

// runFunctions runs the due functions in reverse order, and adds their errors to err. A failed cleanup starts no
// compensation: the failed deletion of a temporary file must not refund a shipped order.
func (r *run) runFunctions(err *msg.Error) *msg.Error {
	e := &r.end
	if !e.failed && !r.cursor.Replaying() && e.wasCompensated() {
		r.fail(errOtherEnd)
	}
	for e.hasDueFunction() {
		if e.failed && len(e.compensations) > 0 {
			failure := r.runLast(&e.compensations)
			e.undoFailed = e.undoFailed || failure != nil
			err = joined(err, msg.LaterCompensation, failure)
		} else {
			err = r.afterCleanup(err, r.runLast(&e.cleanups))
		}
	}
	return err
}

// afterCleanup returns the error of the run after a cleanup. Both errors may be nil.
func (r *run) afterCleanup(err, failure *msg.Error) *msg.Error {
	e := &r.end

	// Operators do not look at completed or cancelled runs, and the next pass of a loop drops the history.
	isUnseen := err == nil || (err.Code == msg.CodeCancelled && r.isCancelled() && !e.undoFailed)
	if !isUnseen || !e.rules.Defaults() {
		return joined(err, msg.LaterCleanup, failure)
	}
	e.cleanupErr = joined(e.cleanupErr, msg.LaterCleanup, failure)

	// The work of the function stands, and an error would make its caller take it for undone.
	if err == nil {
		return nil
	}
	return joined(err, msg.LaterCleanup, failure)
}

// runLast removes and runs the last compensation of a list, unless an earlier run has done so.
func (r *run) runLast(list *undoStack) *msg.Error {
	// After a success the other work goes on during this wait, so only a cleanup that does something may cause it.
	waitsOnUse := r.end.rules.Unified() && !r.end.failed && !r.end.wasCancelled
	if !waitsOnUse {
		r.awaitStoppedAttempts()
	}
	r.stopAtCut()
	if !r.cursor.Replaying() && r.end.lacksSkipped() {
		r.fail(errOtherEnd)
	}
	last := list.pop()
	if slices.Contains(r.end.skipped, last.undo) {
		return nil
	}
	c := r.strands.current
	c.undo = last.undo
	c.undoHeard = last.heard
	c.position = ids.OfUndo(last.undo)
	first := r.cursor.Steps() + 1
	r.end.waitsOnUse = waitsOnUse
	failure := r.end.compensationError(last.fn(&Context{run: r, shielded: true, values: last.values}), first)
	c.undo, r.end.waitsOnUse = msg.Undo{}, false
	r.markUnawaited(len(*list) > 0)
	return failure
}

// awaitStoppedAttempts waits until the attempts that scopes have stopped have returned, or the engine has given them up.
func (r *run) awaitStoppedAttempts() {
	for _, f := range r.work.stoppedAttempts() {
		r.outlast(f)
	}
}

// 3. Await the work that the program wants to finish.

// awaitKept waits for the children with CloseWait, and under locks for all work. The strands then start no further
// step, or they could keep the run open for ever. Work that the code has given up gets only msg.LeftoverTime.
func (r *run) awaitKept() {
	r.leaveStoppedChildren()
	r.awaitWanted()
	r.strands.haltStrands()
	r.awaitWanted()
	if r.held != nil && !r.isNewlyCancelled() {
		leftovers := slices.DeleteFunc(r.openWork(), isDraining)
		r.awaitWithin(leftovers, msg.LeftoverTime)
		r.warnOfLeftovers(leftovers)
	}
}

// awaitWanted waits for the kept work that is open now, while the code wants it.
func (r *run) awaitWanted() {
	r.awaitChildren()
	if r.held == nil {
		return
	}
	for _, f := range r.openWork() {
		isRequest := f.kind == msg.StepCall || f.kind == msg.StepEvent // no stop would end it
		r.awaitUntil(func() bool { return f.done || r.isCancelled() || (!isRequest && f.hasLost()) }, f)
	}
	for _, f := range slices.Clone(r.held.brief) { // sent messages are among them
		r.awaitUntil(func() bool { return f.done || r.isNewlyCancelled() }, f)
	}
}

// isNewlyCancelled reports whether a cancellation has come too late for stopBeforeFunctions. It then leads to stopRest.
func (r *run) isNewlyCancelled() bool { return r.isCancelled() && !r.end.wasCancelled }

// leaveStoppedChildren ends the waits for the runs that stopped scopes have only joined, so that these do not delay
// the end of the run. The run cannot tell them from its own children, which ignore the second request.
func (r *run) leaveStoppedChildren() {
	if !r.scoped {
		return
	}
	for _, step := range sorted(r.work.children) {
		if r.work.children[step].askedToStop {
			r.cancelChild(step)
		}
	}
}

// awaitChildren waits for the children with CloseWait that are open now.
func (r *run) awaitChildren() {
	for _, step := range sorted(r.work.children) {
		if c := r.work.children[step]; r.work.open[step] != nil && c.policy == CloseWait { // an earlier wait may have outlasted this one
			r.outlast(r.work.open[step])
		}
	}
}

// 4. Stop the rest.

// stopRest stops the remaining work. If nothing can follow the run, a client gets its result at once, and the
// work ends with the run.
func (r *run) stopRest(tails bool) {
	if !r.end.failed { // a strand could take signals that a tail call must pass on
		r.parkIfUnwaited()
		r.strands.freezeStrands()
		r.markUnawaited(false)
	}
	grace := r.cancellation == cancelAfterWork && r.work.hasFinishing() // the end of the run would end those attempts' contexts
	if r.hasStoppable() && r.takesStop(r.mustAwaitStoppedWork(grace, tails)) {
		r.stop(grace)
	} else if r.end.failed {
		r.letStrandsRun()
	}
}

// mustAwaitStoppedWork reports whether the run has to stay open until the work that stopRest stops has ended. It is
// not pure: leavesReads notes its answer in the run, and so has to come first.
func (r *run) mustAwaitStoppedWork(grace, tails bool) bool {
	if r.leavesReads() {
		return false
	}
	couldBeOvertaken := tails || r.held != nil || r.isFollowed()
	return grace || couldBeOvertaken || r.strands.others() > 0
}

// 5. Wait until nothing uses the locks.

// awaitLockUsers waits for the requests and children under locks. They have no bound, because they could still change a key.
func (r *run) awaitLockUsers() {
	if h := r.held; h != nil {
		for _, f := range slices.Concat(h.brief, h.calls, h.long) {
			r.outlast(f)
		}
	}
}

// Then publish the outcome.

// stopBeforeEnd lets the run wait if it would end before its journal does.
func (r *run) stopBeforeEnd() {
	for r.cursor.Replaying() && !r.cursor.IsFinal() && !invariant.Mutated(invariant.MissEarlyEnd) {
		r.cursor.SkipPatches(nil)
		if len(r.cursor.Recorded()) > 0 {
			return
		}
		r.stopAhead(r.endedEarly())
	}
}

// finish ends the run. A panic after the return of the function leads here at once.
func (r *run) finish(output msg.Payload, err *msg.Error) {
	r.end.phase = phaseEnded
	for _, step := range sorted(r.work.children) {
		if r.work.open[step] != nil || r.work.children[step].policy == CloseCancel {
			r.cancelChild(step)
		}
	}

	o := r.writer.Outcome()
	if o == nil {
		return
	}

	r.buryOrphans()
	o.DeadLetter = r.buryUnread()
	o.Ended, o.CleanupErr = true, r.end.cleanupErr

	// The status is no part of a replay, so an ending that began under older rules gets the true one, too.
	o.UndoFailed = r.end.undoFailed && r.rules.Defaults()
	if o.UndoFailed {
		r.warn("a compensation has failed, so the work that it should undo may stand: fix the cause, and restart the run from its failed step", "error", err)
	}

	o.Unheard = r.work.unreadFailures()
	if r.end.rules.Unified() {
		o.Unheard = append(o.Unheard, r.work.unawaitedStops()...)
		r.warnOfCompensations(err)
	}

	if len(r.inbox.signals) > 0 {
		o.Begin = r.inbox.unreceived()
		if r.pace.yields > 0 {
			o.LateSignals = r.inbox.countSince(r.pace.signals)
		}
		if starting := r.definition.Starting; len(starting) > 0 {
			o.Sought = r.inbox.sought(starting)
		}
	}

	switch {
	case err != nil:
		o.Err = withAdvice(err, r.end.advice)
		if r.rules.Defaults() && !r.definition.Relays {
			o.Err = o.Err.WithCompensations(r.end.fate())
		}
	case r.end.tail == nil:
		o.Output = output
	default:
		o.Tail = r.end.tail
	}
}

// warnOfCompensations logs the ends at which a user may expect compensations that do not run.
func (r *run) warnOfCompensations(err *msg.Error) {
	switch e := &r.end; {
	case len(e.compensations) == 0:
	case err != nil && e.rules.Defaults(): // only a panic leads here, and that is logged
	case err != nil:
		r.logger().Warn("a workflow has failed after its function returned, and its compensations have not run",
			"kind", r.target.Kind, "key", r.target.Key, "error", err)
	case e.tail != nil && e.tail.Target != r.target:
		r.logger().Warn("Tail drops the compensations of a workflow: use Call if they should run when the target fails",
			"kind", r.target.Kind, "key", r.target.Key, "target", e.tail.Target.Kind)
	}
}
