package workflow

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/journal"
)

// Only old data needs this file, so a newcomer can skip it. It ends the runs whose function has returned under
// msg.RulesMarked, as release 0.5.0 does.
//
// The file is frozen. The journals of those runs depend on each wait and each stopAtCut here, so add, drop, merge or move
// none. Package msg lists the marks.

// concludeMarked is concludeUnified for msg.RulesMarked.
func (r *run) concludeMarked(output msg.Payload, err *msg.Error) *msg.Error {
	wasCancelled := r.isCancelled()
	if err != nil || wasCancelled {
		r.cancelUnawaited(CloseCancel)
		r.stopWork(err != nil)
	}

	if err != nil {
		err = r.compensate(err)
	} else if !r.cursor.Replaying() && r.end.wasCompensated() {
		r.fail(errOtherEnd)
	}
	for len(r.end.cleanups) > 0 {
		err = joined(err, msg.LaterCleanup, r.runLast(&r.end.cleanups))
	}
	r.end.phase = phaseAwaiting

	r.leaveStoppedChildren()
	r.awaitChildren()
	r.awaitLateChildren()
	if err == nil { // a journal of an earlier version has the steps above without the check
		if err = r.checkResult(output); err != nil {
			err = r.compensate(err)
			r.awaitChildren()
		}
	}

	r.awaitHeld(wasCancelled)

	r.awaitAttemptsForOthers(err == nil && r.end.tail != nil)
	return err
}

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
	return len(r.end.cleanups) > 0 || r.held != nil || (failed && (len(r.end.compensations) > 0 || r.hasWaitingRun()))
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
	if !r.isCancelled() {
		r.awaitFutures(r.work.futuresOf(r.work.openActivities(steps)), msg.StopFinishTime)
	}
	if len(r.work.openActivities(steps)) > 0 {
		r.writer.RecallAttempts()
	}
	r.awaitFutures(append(r.work.futuresOf(steps), r.strands.postponedRequests()...), msg.StopReturnTime)
	r.giveUp(steps)
}

// compensate runs the compensations in reverse order. It adds their errors to err.
func (r *run) compensate(err *msg.Error) *msg.Error {
	for len(r.end.compensations) > 0 {
		err = joined(err, msg.LaterCompensation, r.runLast(&r.end.compensations))
	}
	return err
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

// awaitHeld waits for all steps that were requested under locks, so that they end before
// this run or its parent releases the locks. WasCancelled is r.isCancelled() at the return of the function.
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
	wasCancelled = r.isCancelled()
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
	wasCancelled := r.isCancelled()
	_ = x.wait([]*Future{f}, func() bool { return f.done || r.isCancelled() != wasCancelled }) // shielded, so it has no error
	r.stopIfCancelledSince(wasCancelled, f.step)
	r.outlast(f)
}

// stopIfCancelledSince stops all unfinished work if the run is cancelled, and was not earlier. Awaited is the step for
// which the run waits, or 0.
func (r *run) stopIfCancelledSince(wasCancelled bool, awaited msg.StepNumber) {
	if r.isCancelled() == wasCancelled {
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
	if !r.isCancelled() {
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

// Outstanding describes the calls, activities, workflows, promises and coroutines that
// have not ended. It ignores timers and messages. Only the old rules park a loop for them.
func (x *Context) Outstanding() (list []string) {
	r := x.live()
	if r.rules.Unified() {
		return nil
	}
	for _, step := range sorted(r.work.open) {
		switch f := r.work.open[step]; {
		case f.kind == msg.StepTimer, f.kind == msg.StepSend, f.state == stepDraining:
		default:
			list = append(list, fmt.Sprintf("step %d (%s)", step, journal.StepText(f.kind, "")))
		}
	}
	if running := r.strands.others(); running > 0 {
		list = append(list, fmt.Sprintf("%d started with Go", running))
	}
	return list
}
