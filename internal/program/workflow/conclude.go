package workflow

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/ids"
)

// This file has all that happens after the function of a run has returned, in that order.
//
// The order is stored format. Each wait lets strands run, and each stopAtCut or use of a context can end the turn, so a
// replay depends on all of them: add, drop, merge or move none. Package msg lists the marks with their timers.

// conclude ends a run. It runs on the coroutine of the function, or on a new one after a panic.
func (r *run) conclude(output msg.Payload, err *msg.Error) {
	r.markUnawaited(err != nil && len(r.end.compensations) > 0)
	r.stopAtCut()
	if r.end.phase != phaseRunning {
		return // a panic elsewhere has ended the workflow
	}
	r.end.phase = phaseUndoing

	// 1. Check the result.
	if err == nil {
		err = r.checkDropped()
	}
	if err == nil {
		err = r.checkResult(output)
	}

	// 2. Stop the work.
	wasCancelled := r.cancelled
	if err != nil || wasCancelled {
		r.cancelUnawaited(CloseCancel)
		r.stopWork(err != nil)
	}

	// 3. Compensate, and clean up.
	if err != nil {
		err = r.compensate(err)
	} else if !r.cursor.Replaying() && r.end.wasCompensated() {
		r.fail(errOtherEnd)
	}
	for len(r.end.cleanups) > 0 {
		err = joined(err, msg.LaterCleanup, r.runLast(&r.end.cleanups))
	}
	r.end.phase = phaseAwaiting

	// 4. Await the children.
	r.leaveStoppedChildren()
	r.awaitChildren()
	r.awaitLateChildren()
	if err == nil { // a journal of an earlier version has the steps above without the check
		if err = r.checkResult(output); err != nil {
			err = r.compensate(err)
			r.awaitChildren()
		}
	}

	// 5. Await the work under locks.
	r.awaitHeld(wasCancelled)

	// 6. Await the stopped attempts.
	r.awaitAttemptsForOthers(err == nil && r.end.tail != nil)

	// 7. Finish.
	r.stopAtCut()
	r.stopBeforeEnd()
	r.finish(output, err)
}

// markUnawaited marks the calls of the turn for which no code waits, when the last function of the run has returned.
// The run may go on for its locks or children, but their failures must still become dead letters. A failure that
// code could still read must not, since a redelivery would undo the code's reaction. The run reports it if it stays unread.
func (r *run) markUnawaited(compensationFollows bool) {
	o := r.writer.Outcome()
	if o == nil || compensationFollows || len(r.end.cleanups) > 0 {
		return
	}
	for n := range o.Sends {
		if f := r.work.open[o.Sends[n].Step]; f != nil && f.kind == msg.StepCall && len(f.waiters) == 0 {
			o.Sends[n].Unawaited = !o.Sends[n].Reads
			f.reported = true
		}
	}
}

// 1. Check the result.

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

// 2. Stop the work, before anything undoes it. See docs/adr/0119.

// stopWork keeps the function's work from beginning anything new, and waits for the part that is under way.
func (r *run) stopWork(failed bool) {
	r.stopAtCut()
	if r.takesMark(&msg.MarkStop, r.writer.Facts() && r.mayBeUndone(failed) && r.hasWork()) {
		r.endWork()
	}
}

// mayBeUndone reports whether code follows that relies on the end of the work: in this run, in one that waits
// for it, or in the next holder of its locks.
func (r *run) mayBeUndone(failed bool) bool {
	return len(r.end.cleanups) > 0 || r.held != nil || failed && (len(r.end.compensations) > 0 || r.hasWaitingRun())
}

// hasWaitingRun reports whether a workflow waits for the run. Only a turn can tell, not an execution of the journal.
func (r *run) hasWaitingRun() bool {
	return slices.ContainsFunc(r.callers, func(to msg.ReplyTo) bool { return to.Workflow() && !to.Entity() })
}

// hasWork reports whether a step or a strand of the function may still have an effect.
func (r *run) hasWork() bool {
	return len(r.work.cancelled) > 0 || len(r.work.unfinishedSteps()) > 0 || r.strands.others() > 0
}

// endWork is the part of stopWork that follows its mark.
func (r *run) endWork() {
	r.strands.haltOthers() // also after a cancellation, which refuses no Send
	if r.held != nil {
		r.held.lastStop = r.cursor.Steps()
	}
	steps := r.closeSteps()
	if !r.cancelled {
		r.awaitFutures(r.work.futuresOf(r.work.openActivities(steps)), msg.StopFinishTime)
	}
	if len(r.work.openActivities(steps)) > 0 {
		r.writer.RecallAttempts()
	}
	r.awaitFutures(append(r.work.futuresOf(steps), r.strands.postponedRequests()...), msg.StopReturnTime)
	r.giveUp(steps)
}

// closeSteps ends the retries of activities, cancels children, and returns the steps that the run waits for.
func (r *run) closeSteps() []msg.StepNumber {
	r.work.reopenCancelled()
	r.leaveStoppedChildren()
	r.writer.RevokeStops()
	steps := r.work.unfinishedSteps()
	for _, step := range steps {
		if f := r.work.open[step]; f.kind == msg.StepActivity {
			f.shielded = true // a later cancellation must not end the wait
			r.writer.CloseActivities(step)
		} else if c := r.work.children[step]; c != nil && c.policy == CloseCancel {
			r.cancelChild(step)
		}
	}
	return steps
}

// giveUp ends the activities that have outlasted the wait, and reports all steps that have.
func (r *run) giveUp(steps []msg.StepNumber) {
	late := slices.DeleteFunc(steps, func(step msg.StepNumber) bool { return r.work.open[step] == nil })
	if len(late) == 0 {
		return
	}
	r.logger().Warn("a workflow ends without the results of steps: they may take effect after its compensations",
		"kind", r.target.Kind, "key", r.target.Key, "steps", len(late), "first", late[0])
	for _, step := range r.work.openActivities(late) {
		r.writer.StopActivity(step)
		r.completeStep(step, msg.Payload{}, msg.Errorf(msg.CodeCancelled, "the activity was given up: it has not returned in time"))
	}
}

// 3. Compensate, and clean up.

// compensate runs the compensations in reverse order. It adds their errors to err.
func (r *run) compensate(err *msg.Error) *msg.Error {
	for len(r.end.compensations) > 0 {
		err = joined(err, msg.LaterCompensation, r.runLast(&r.end.compensations))
	}
	return err
}

// runLast removes and runs the last compensation of a list, unless an earlier run has done so.
func (r *run) runLast(list *undoStack) *msg.Error {
	r.awaitStoppedAttempts()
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
	c.position = ids.OfUndo(last.undo)
	first := r.cursor.Steps() + 1
	failure := r.end.compensationError(last.fn(&Context{run: r, shielded: true, values: last.values}), first)
	c.undo = msg.Undo{}
	r.markUnawaited(len(*list) > 0)
	return failure
}

// 4. Await the children.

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

// awaitLateChildren waits for the children with CloseWait that strands have started during awaitChildren.
// The strands start no further step, or they could keep the run open for ever.
func (r *run) awaitLateChildren() {
	isLate := func(step msg.StepNumber) bool {
		return r.work.open[step] != nil && r.work.children[step].policy == CloseWait
	}
	if !slices.ContainsFunc(sorted(r.work.children), isLate) {
		return
	}
	r.stopAtCut()
	if !r.takesMark(&msg.MarkLateChildren, r.writer.Facts()) {
		return
	}
	r.strands.haltOthers()
	r.awaitChildren()
}

// 5. Await the work under locks.

// awaitHeld waits for all steps that were requested under locks, so that they end before
// this run or its parent releases the locks. WasCancelled is r.cancelled at the return of the function.
func (r *run) awaitHeld(wasCancelled bool) {
	if r.held == nil {
		return
	}
	r.stopIfCancelledSince(wasCancelled, 0)
	r.awaitUnfinished()
	r.stopAtCut()
	if r.endsAfterFirstWait() {
		return
	}
	r.held.closed = true
	r.stopLeftovers() // a strand may have started a child during the wait
	wasCancelled = r.cancelled
	for _, f := range slices.Concat(r.held.brief, r.held.calls, r.held.long) {
		r.outlast(f)
	}
	r.stopIfCancelledSince(wasCancelled, 0)
	if len(r.work.unfinishedSteps()) == 0 {
		return
	}
	r.stopAtCut()
	if r.takesMark(&msg.MarkLateSteps, r.writer.Facts()) {
		r.strands.haltOthers()
		r.awaitUnfinished()
	}
}

// endsAfterFirstWait reports whether a run under locks ends as an earlier release does, which would park one that goes on.
// No mark records that, so a replay tells it from the end of the journal. A further wait would let strands make steps
// that the run has never made. A run with a seed began in data that no such release can read.
func (r *run) endsAfterFirstWait() bool {
	switch {
	case r.held.marked:
		return false
	case r.cursor.Replaying():
		return !r.ids.HasSeed() && r.cursor.IsFinal() && len(r.cursor.Recorded()) == 0
	}
	return !r.writer.Facts()
}

// awaitUnfinished waits for the steps with an effect that are open now.
func (r *run) awaitUnfinished() {
	r.stopLeftovers()
	for _, step := range r.work.unfinishedSteps() {
		if f := r.work.open[step]; f != nil {
			r.awaitOrStop(f)
		}
		if attempt := r.work.open[step]; attempt != nil && attempt.state == stepDraining { // a scope has stopped meanwhile
			r.outlast(attempt)
		}
	}
}

// awaitOrStop waits for a step of a run whose code has returned. A cancellation during the wait stops all unfinished
// work: an activity that is retried for ever must not keep the locks.
func (r *run) awaitOrStop(f *Future) {
	x := &Context{run: r, shielded: true}
	f.shielded = true
	wasCancelled := r.cancelled
	_ = x.wait([]*Future{f}, func() bool { return f.done || r.cancelled != wasCancelled }) // shielded, so it has no error
	r.stopIfCancelledSince(wasCancelled, f.step)
	r.outlast(f)
}

// stopIfCancelledSince stops all unfinished work if the run is cancelled, and was not earlier. Awaited is the step for
// which the run waits, or 0.
func (r *run) stopIfCancelledSince(wasCancelled bool, awaited msg.StepNumber) {
	if r.cancelled == wasCancelled {
		return
	}
	r.stopAtCut()
	if r.takesMark(&msg.MarkCancelledWait, r.writer.Facts() && r.hasWork()) {
		r.cancelChild(awaited)
		r.endWork()
	}
}

// stopLeftovers stops the work that a cancelled run has started since its last stop, unless that ends in time.
// No further cancellation would stop it.
func (r *run) stopLeftovers() {
	if !r.cancelled {
		return
	}
	steps := slices.DeleteFunc(r.work.unfinishedSteps(), func(step msg.StepNumber) bool {
		return step <= r.held.lastStop || r.work.open[step].state == stepDraining
	})
	if len(steps) == 0 {
		return
	}
	r.stopAtCut()
	if r.takesMark(&msg.MarkLeftover, r.writer.Facts()) {
		r.awaitFutures(append(r.work.futuresOf(steps), r.strands.postponedRequests()...), msg.LeftoverTime)
		r.stopAtCut()
		r.endWork()
	}
}

// 6. Await the stopped attempts.

// awaitAttemptsForOthers waits for stopped attempts before the end of the run, if another run may compensate
// afterwards: a parent, or the target of a tail call. A client gets the result at once.
func (r *run) awaitAttemptsForOthers(tails bool) {
	if len(r.work.stoppedAttempts()) == 0 {
		return
	}
	r.stopAtCut()
	if r.takesMark(&msg.MarkAttempts, tails || r.hasWaitingRun()) {
		r.strands.haltOthers()
		r.awaitStoppedAttempts()
	}
}

// awaitStoppedAttempts waits until the attempts that scopes have stopped have returned, or the engine has given them up.
func (r *run) awaitStoppedAttempts() {
	for _, f := range r.work.stoppedAttempts() {
		r.outlast(f)
	}
}

// 7. Finish.

// stopBeforeEnd lets the run wait if it would end before its journal does.
func (r *run) stopBeforeEnd() {
	for r.cursor.Replaying() && !r.cursor.IsFinal() && !invariant.Mutated(invariant.MissEarlyEnd) {
		if r.cursor.SkipPatches(nil); len(r.cursor.Recorded()) > 0 {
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
	o.Ended, o.Unheard = true, r.work.unreadFailures()
	if len(r.inbox.signals) > 0 {
		o.Begin = r.inbox.unreceived()
	}
	switch {
	case err != nil:
		o.Err = err
	case r.end.tail == nil:
		o.Output = output
	default:
		o.Tail = r.end.tail
	}
}
