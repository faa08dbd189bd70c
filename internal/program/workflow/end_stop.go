package workflow

import (
	"runtime"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file has the one way in which the end of a run stops work. See docs/guide/reference/endings.md.

// isFollowed reports whether something outside of the run relies on the end of its work: a workflow or schedule that waits
// for it, the next holder of its permit, or a dead letter. Only a turn can tell, and not a replay.
func (r *run) isFollowed() bool {
	return r.hasPermit || r.end.hasOpenOrphan() || slices.ContainsFunc(r.callers, func(to msg.ReplyTo) bool { return to.Workflow() })
}

// leavesReads reports whether the run need not wait, because its open work only reads.
//
// A strand that a cleanup starts afterwards does not change that choice. No step would separate the two
// stops, so a replay would take the mark of the second for that of the first.
func (r *run) leavesReads() bool {
	if r.runtime.awaitsReads || r.held != nil || len(r.work.cancelled) > 0 || (r.strands.others() > 0 && !r.end.leftReads) {
		return false
	}
	work := r.openWork()
	r.end.leftReads = len(work) > 0 && !slices.ContainsFunc(work, func(f *Future) bool { return f.kind != msg.StepCall || f.batch > 0 })
	return r.end.leftReads
}

// takesStop reports whether the run waits for the work that it stops, and records that. During replay, the journal decides.
func (r *run) takesStop(needed bool) bool {
	r.stopAtCut()
	return r.takesMark(&msg.MarkStop, needed)
}

// hasStoppable reports whether work may still have an effect, and no stop has waited for it yet.
func (r *run) hasStoppable() bool {
	return len(r.work.cancelled) > 0 || ((len(r.work.open) > 0 || r.held != nil) && len(r.openWork()) > 0)
}

// openWork returns the futures of the unfinished steps and postponed starts that no stop has given up.
func (r *run) openWork() []*Future {
	all := append(r.work.futuresOf(r.work.unfinishedSteps()), r.strands.postponedRequests()...)
	return slices.DeleteFunc(all, func(f *Future) bool { return f.givenUp })
}

// stop lets nothing new begin, and waits within a bound for the work that is under way. With grace, running attempts
// get some time before their contexts end, because a compensation may need their results. Requests for which
// strands wait have no bound.
func (r *run) stop(grace bool) {
	r.strands.haltOthers()
	steps := slices.DeleteFunc(r.closeSteps(), func(step msg.StepNumber) bool { return r.work.open[step].givenUp })
	activities := r.work.futuresOf(r.work.openActivities(steps))
	for _, f := range activities {
		r.work.noteStop(f)
	}

	if grace {
		r.awaitWithin(activities, msg.StopFinishTime)
	}
	if len(r.work.openActivities(steps)) > 0 {
		r.writer.RecallAttempts()
	}

	work := r.openWork()
	r.awaitWithin(work, msg.StopReturnTime)
	for _, f := range work {
		f.givenUp = true
	}

	if !r.end.hasDueFunction() { // nothing can overtake these children, and awaitKept waits for them
		steps = slices.DeleteFunc(steps, r.work.isKeptChild)
	}
	awaited := r.awaitedRequests()
	r.giveUp(slices.DeleteFunc(steps, func(step msg.StepNumber) bool {
		_, found := slices.BinarySearch(awaited, step)
		return found
	}))
	r.letStrandsRun()
	r.awaitRequestsOfStrands()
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

// letStrandsRun waits until the strands have used the results that are there, since they may register further functions.
func (r *run) letStrandsRun() {
	if r.strands.others() == 0 {
		return
	}
	r.strands.haltOthers()
	r.admitEarly()
	x := &Context{run: r, shielded: true}
	r.outlast(x.When(func() bool { return true })) // conditions are evaluated when all strands wait
}

// halt ends the current strand in place of its next step. It does not return.
func (r *run) halt() {
	c := r.strands.current
	if c.result != nil {
		c.result.complete(msg.Payload{}, msg.Errorf(msg.CodeCancelled, "the strand was stopped: the function of the workflow has failed or was cancelled"))
	}
	if r.end.rules.Unified() || r.cancellation == cancelAfterWork {
		c.exits = true
		runtime.Goexit() // runs the deferred functions, which cannot stop it as they could stop a panic
	}
	for {
		c.block()
	}
}

// refusalsMax is the number of errors from a cancellation or a scope after which a halted strand exits. One that ignores
// them in a loop never reaches a step, and would keep its turn from ending. So would one for which a cancelled strand waits.
const refusalsMax = 10_000

// noteRefusal notes that the current strand gets such an error.
func (r *run) noteRefusal() {
	if c := r.strands.current; (c.halts && r.end.rules.Unified()) || c.isAwaitedDespiteCancellation() {
		c.refusals++
		if c.refusals >= refusalsMax {
			r.halt()
		}
	}
}

// noteLosers notes that the code goes on without the open ones among some futures.
func (r *run) noteLosers(of []*Future) {
	for _, f := range of {
		f.lost = !f.done
	}
	if e := &r.end; e.phase == phaseAwaiting && e.rules.Unified() && r.strands.current != e.coroutine {
		e.coroutine.wake() // it may wait for one of them
	}
}
