package workflow

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file delivers the cancellation of a run, and keeps track of the strands that have learnt of it. The waits that
// outlast it are in cancel_wait.go. See docs/design/ending-runs.md#cancellation.
//
// Invariants, for a run whose cancellation is cancelAfterWork:
//
//  1. An activity that was under way gets its outcome. If that is the cancellation, it matches no other error.
//  2. A strand that has gone on with a result, and has not got the cancellation yet, takes no signal. Its next
//     step would be refused, and the signal would be lost. A future whose signal waits is ready with the cancellation.
//  3. The context for libraries ends only when its strand has got the cancellation, because the run may still complete.
//  4. Until then, the strand takes the cancellation neither for a timeout nor for a timer that has fired.

// cancellation is the state of a run's cancellation, which decides when its waits end.
type cancellation uint8

const (
	notCancelled    cancellation = iota
	cancelAtOnce                 // before format 8: each wait ends at once
	cancelAfterWork              // a wait for running work gets its result first
)

func (r *run) isCancelled() bool { return r.cancellation != notCancelled }

// notice is what a strand knows of its run's cancellation, if that is cancelAfterWork.
type notice struct {
	outlasted bool // one of its waits has returned a result in place of the cancellation
	told      bool // one of its waits has returned the cancellation
	refused   bool // the cancellation has refused one of its effects

	lifetime context.Context // of its contexts for libraries; nil until it is needed
	end      context.CancelFunc
}

// cancel refuses further steps, ends timers and retries, and asks the children to stop. It passes over shielded steps
// and abandoned children. Calls and events continue. A run or pass that has inherited the cancellation may follow
// a wait that has outlasted it.
func (r *run) cancel(inherited bool) {
	if r.isCancelled() {
		return
	}
	// An ending keeps the rules under which it began.
	r.cancellation = cancelAtOnce
	if r.rules.Defaults() && (r.end.phase == phaseRunning || r.end.rules.Defaults()) {
		r.cancellation = cancelAfterWork
	}

	if steps := sorted(r.work.open); r.width.shared != nil {
		r.strands.spawnFirst(func() { r.cancelInParts(steps) })
	} else {
		r.cancelSteps(steps)
	}
	r.cancelUnawaited(CloseWait)

	for _, c := range r.strands.coroutines {
		c.notice.outlasted = inherited && r.cancellation == cancelAfterWork
	}
	r.strands.wakeAll()
}

// cancelSteps is the part of cancel for some open steps.
func (r *run) cancelSteps(steps []msg.StepNumber) {
	for _, step := range steps {
		f := r.work.open[step]
		if f == nil || f.shielded {
			continue
		}
		switch f.kind {
		case msg.StepActivity:
			r.cancelActivity(f)
		case msg.StepTimer:
			r.work.cancel(f)
			r.writer.ForgetTimer(step)
		case msg.StepChild:
			r.cancelChild(step)
		}
	}
}

// cancelledStepsMax is the number of steps that one turn stops after msg.WideCancellation. It is stored format.
const cancelledStepsMax = 2048

// cancelInParts is cancelSteps in several turns, because one record for all would not fit into memory. It runs before all strands,
// and lasts until the stopped activities have ended. Their memory would otherwise add to that of the rest of the code's loop.
func (r *run) cancelInParts(steps []msg.StepNumber) {
	for more := true; more; more = len(steps) > 0 {
		count := min(len(steps), cancelledStepsMax)
		r.cancelSteps(steps[:count])
		steps = steps[count:]
		r.takeReplies(len(steps) == 0)
	}
}

// takeReplies ends the turn, and all further ones that have inputs. So the replies of stopped children do not pile up,
// and the code continues in a turn whose inputs no crash can change. After the last part, it also awaits the stopped
// activities. The engine bounds that wait.
func (r *run) takeReplies(isLast bool) {
	w := &r.width
	w.takesReplies = true
	for first := true; !r.cursor.IsCut(); first = false { // after a cut, the first turn of the restarted run follows instead
		w.awaitsReply = isLast && r.work.hasFinishing()
		if !first && !w.hasInputs && !w.awaitsReply {
			break
		}
		r.ids.NoteFull()
		r.suspend()
	}
	w.takesReplies, w.awaitsReply = false, false
}

func (r *run) cancelActivity(f *Future) {
	switch {
	case r.cancellation == cancelAfterWork:
		r.work.letFinish(f)
		r.writer.FinishActivity(f.step)
	case r.rules.Unified():
		r.work.cancel(f)
		r.writer.DrainActivity(f.step)
	default:
		r.work.cancel(f)
		r.writer.StopActivity(f.step)
	}
}

func errCancelled() *msg.Error {
	return msg.Errorf(msg.CodeCancelled, "the workflow was cancelled")
}

// withoutCause returns the error, or nil, of an activity or a child that the cancellation has stopped. The cancellation must
// not match the error of an attempt or of the child's cleanup, or the code would take its fallback for that, and complete.
func withoutCause(err *msg.Error) *msg.Error {
	if err == nil || err.Code != msg.CodeCancelled {
		return err
	}
	plain := *err
	plain.Also = nil
	if err.Has(msg.CodeOutcomeUnknown) {
		plain.Also = []string{msg.CodeOutcomeUnknown}
	}
	return &plain
}

// cancelsAfterWork reports whether the run's cancellation is cancelAfterWork, and has reached the context.
func (x *Context) cancelsAfterWork() bool {
	return x.run.cancellation == cancelAfterWork && !x.shielded
}

// noteOutlasted notes that the current strand goes on with the result of some work.
func (x *Context) noteOutlasted() {
	if x.cancelsAfterWork() {
		x.run.strands.current.notice.outlasted = true
	}
}

// noteError notes the error, or nil, with which a wait or a local step of the context has ended.
func (x *Context) noteError(err *msg.Error) *msg.Error {
	if x.cancelsAfterWork() && err != nil && err.Code == msg.CodeCancelled {
		x.run.strands.current.notice.tell()
	}
	return err
}

// hasCancellation reports whether the outcome of a future is the run's cancellation, and that is cancelAfterWork.
func (r *run) hasCancellation(f *Future) bool {
	if r.cancellation != cancelAfterWork || f.err == nil || f.err.Code != msg.CodeCancelled {
		return false
	}
	return f.state == stepFinishing || f.cutShort || (!f.shielded && f.state != stepStopped)
}

// cancellationIn returns the error of a wait that a future has decided, if the cancellation replaces its outcome, or nil.
// A scope may time out while a strand outlasts the cancellation, and the code's fallback for that would complete the run.
func (x *Context) cancellationIn(f *Future) *msg.Error {
	if f.state == stepStopped && f.err.Code == msg.CodeDeadlineExceeded && x.skipsSignals() {
		return x.noteError(errCancelled())
	}
	return nil
}

// isEarlyTimer reports whether a future is a timer that only the cancellation has ended, which the strand has outlasted unaware.
func (x *Context) isEarlyTimer(f *Future) bool {
	isEnded := f.state == stepCancelled || f.state == stepRefused
	return isEnded && f.due > x.run.now && x.skipsSignals()
}

// noteOutcome notes that the current strand gets the outcome of a future.
func (r *run) noteOutcome(f *Future) {
	if r.hasCancellation(f) {
		r.strands.current.notice.tell()
	}
}

func (n *notice) tell() {
	n.told = true
	n.endLifetime()
}

// noteRefused notes a start that the code need not await, so that it may not know of the cancellation yet.
func (n *notice) noteRefused() {
	n.refused = true
	n.endLifetime()
}

func (n *notice) endLifetime() {
	if n.end != nil {
		n.end()
	}
}

// context returns a context without values that ends when the strand has got the cancellation.
func (n *notice) context() context.Context {
	if n.lifetime == nil {
		n.lifetime, n.end = context.WithCancel(context.Background())
	}
	if n.told || n.refused {
		n.end()
	}
	return n.lifetime
}

// skipsSignals reports whether the strand takes no signals: see invariant 2.
func (n *notice) skipsSignals() bool { return n.outlasted && !n.told }

func (x *Context) skipsSignals() bool {
	return x.cancelsAfterWork() && x.run.strands.current.notice.skipsSignals()
}

// waitWithoutSignals is wait for a strand that takes no signals.
func (x *Context) waitWithoutSignals(on []*Future, ready func() bool) *msg.Error {
	return x.wait(on, func() bool {
		for _, f := range on {
			f.hidden = f.signal != nil
		}
		over := ready()
		for _, f := range on {
			f.hidden = false
		}
		return over
	})
}

// withhold is poll for a strand that takes no signals. If one waits that has made no other future ready, it ends
// the future with the cancellation, and reports true.
func (f *Future) withhold() bool {
	if !f.hasSignal() {
		return false
	}

	s := f.signal
	next, _ := slices.BinarySearchFunc(s.queue, s.shown, func(q queued, order uint64) int { return cmp.Compare(q.order, order) })
	switch {
	case f.hasRequest():
		// No replay may depend on an unreceived request (docs/design/starts-and-signals.md#ending-a-request-that-waits). Its caller gets an
		// error, so it is not lost.
		f.takeSignal()
	case next == len(s.queue):
		return false
	default:
		s.shown = s.queue[next].order + 1
	}
	f.complete(msg.Payload{}, errCancelled())
	return true
}

// hasPassedOverSignal reports whether one of some futures would have won a race if the strand took signals.
func (x *Context) hasPassedOverSignal(before []*Future) bool {
	if !x.skipsSignals() || !slices.ContainsFunc(before, (*Future).withhold) {
		return false
	}
	x.run.hear(before)
	return true
}

// RefuseTail returns the cancellation if that refuses a tail call, or nil. Another workflow would inherit the
// cancellation without the compensations, so nothing would finish or undo the work. The work of a pass is complete.
func (x *Context) RefuseTail(o *msg.Outgoing) *msg.Error {
	r := x.live()
	if !x.cancelsAfterWork() || len(r.end.compensations) == 0 || o.Handler != msg.HandlerRun || o.Target.Kind == r.target.Kind {
		return nil
	}
	return x.noteError(x.stopError())
}

// RefusedPromiseID returns the id of a promise that was not made. Code that has not seen the cancellation may send it on.
// It then names no run and no step, so its receiver gets the same conflict as for any other promise of a cancelled run.
func (x *Context) RefusedPromiseID() string {
	if !x.cancelsAfterWork() {
		return ""
	}
	return msg.PromiseID{Target: x.run.target, Run: math.MaxInt64, Step: math.MaxInt32}.String()
}

// HasEndedContexts reports whether a context of ForLibraries may have ended.
func (x *Context) HasEndedContexts() bool { return x.run.cancellation == cancelAfterWork }

// isAwaitedDespiteCancellation reports whether the strand keeps a cancelled wait of another one from ending.
func (c *coroutine) isAwaitedDespiteCancellation() bool {
	return c.result != nil && slices.ContainsFunc(c.result.waiters, func(waiter *coroutine) bool { return waiter.outlasts != nil })
}
