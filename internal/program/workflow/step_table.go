package workflow

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps the books of a run's steps. docs/design/workflow-runtime.md has a table of their states.

// stepState reports whether a cancellation or a scope has interfered with a step. Future.done reports whether it has a result.
type stepState uint8

const (
	stepNormal    stepState = iota
	stepRefused             // the run was cancelled before the step began
	stepCancelled           // the run's cancellation has ended it, and the code will get no result
	stepFinishing           // the run's cancellation has ended its retries, and the code will get its outcome
	stepStopped             // its scope has ended or refused it
	stepDraining            // its scope has ended it, but an attempt may still run; user code never has such a future
	stepSharing             // it is a child that has failed after msg.WideCancellation, and others may have the same Future.err
)

// isStopped reports whether a scope has stopped the step.
func (s stepState) isStopped() bool { return s == stepStopped || s == stepDraining }

// stepTable has the steps of a run that have not ended. Only its methods change its fields.
type stepTable struct {
	open       map[msg.StepNumber]*Future // steps without an outcome
	cancelled  map[msg.StepNumber]*Future // activities in stepCancelled, whose attempts may still run
	children   map[msg.StepNumber]*child  // that have not ended; after a deadlock, a child outlasts its step
	hasDrained bool                       // some step has been in stepDraining; most runs need not search for one
	hasWaits   bool                       // likewise, some step has been a timer or a promise

	// For the estimate of their memory.
	waits      int                    // the number of open timers and promises
	inputs     map[msg.StepNumber]int // the bytes of large inputs
	inputBytes int                    // their sum

	sent      int            // the number of open steps that are sent messages
	firstSent msg.StepNumber // none of those is before it
	finishers []*Future      // ready when sent is 0

	// A batch is a series of steps with an effect that were open together. Its first step names it.
	batch   msg.StepNumber // of the last step with an effect; 0 means none
	effects int            // the number of open steps with an effect, without sent messages; but see cancel

	failures []*Future // of updates, which the code may not have read
	stops    []*Future // of stopped work, for which the code may never wait
}

func newStepTable() stepTable { return stepTable{open: map[msg.StepNumber]*Future{}} }

// child is a workflow that this one has started and that has not ended.
type child struct {
	target      msg.Ref
	affinity    string
	cancel      *msg.Outgoing // replaces the usual cancellation, which could overtake the start
	policy      ParentClose
	cancelSent  bool // a cancellation was sent
	askedToStop bool // its scope has asked it to stop; the run still waits for one that it has only joined
}

// isAwaitedEffect reports whether a step of a kind has an effect, and a result to wait for.
func isAwaitedEffect(kind msg.StepKind) bool { return kind.HasEffect() && kind != msg.StepSend }

// joinBatch returns the batch of a new step with an effect. It precedes add.
func (t *stepTable) joinBatch(step msg.StepNumber) msg.StepNumber {
	if t.effects == 0 {
		t.batch = step
	}
	return t.batch
}

// add opens a step. A call that only reads belongs to no batch.
func (t *stepTable) add(f *Future, reads bool) {
	t.open[f.step] = f
	switch {
	case f.kind == msg.StepTimer || f.kind == msg.StepPromise:
		t.hasWaits = true
		t.waits++
	case f.kind == msg.StepSend:
		f.shielded = true
		t.sent++
	case f.kind.HasEffect() && !reads:
		f.batch = t.batch
		t.effects++
	}
}

func (t *stepTable) addChild(step msg.StepNumber, c *child) {
	if t.children == nil {
		t.children = map[msg.StepNumber]*child{}
	}
	t.children[step] = c
}

// arrive notes that the outcome of a step has arrived, and returns the step's future if it is open.
func (t *stepTable) arrive(step msg.StepNumber, err *msg.Error) *Future {
	if !err.IsOngoing() {
		delete(t.children, step)
	}
	delete(t.cancelled, step)
	return t.open[step]
}

// complete ends an open step with its result.
func (t *stepTable) complete(f *Future, payload msg.Payload, err *msg.Error) {
	t.remove(f)
	f.complete(payload, err)
	if f.batch > 0 {
		t.effects--
		t.noteFailure(f)
	}
	if f.kind != msg.StepSend {
		return
	}
	t.sent--
	if t.sent == 0 {
		t.endFinish(nil)
	}
}

// remove makes the table ignore the outcome of a step.
func (t *stepTable) remove(f *Future) {
	before := len(t.open)
	delete(t.open, f.step)
	if f.kind == msg.StepTimer || f.kind == msg.StepPromise {
		t.waits -= before - len(t.open)
	}
	if t.inputBytes > 0 {
		t.inputBytes -= t.inputs[f.step]
		delete(t.inputs, f.step)
	}
}

// addInput counts the bytes of an input until its step is removed.
func (t *stepTable) addInput(step msg.StepNumber, bytes int) {
	if t.inputs == nil {
		t.inputs = map[msg.StepNumber]int{}
	}
	t.inputs[step] = bytes
	t.inputBytes += bytes
}

// bytes estimates the memory that the open steps take in the process.
func (t *stepTable) bytes() int {
	return stepBytes*(len(t.open)-t.waits) + waitBytes*t.waits + t.inputBytes
}

// cancel ends an activity or a timer for the cancellation of the run.
//
// It does not lower effects, so later steps stay in the batch of a cancelled activity. This oddity is stored format:
// compensations record the batch as Undo.From, and a restart compares that value.
func (t *stepTable) cancel(f *Future) {
	t.remove(f)
	f.state = stepCancelled
	f.awaited = true // a cancellation is meant to stop it, so it needs no report
	if f.kind != msg.StepActivity {
		return
	}
	if t.cancelled == nil {
		t.cancelled = map[msg.StepNumber]*Future{}
	}
	t.cancelled[f.step] = f
}

// letFinish notes that the run's cancellation, which is cancelAfterWork, has ended the retries of an activity.
func (t *stepTable) letFinish(f *Future) {
	f.state = stepFinishing
	f.awaited = true // as in cancel
}

// hasFinishing reports whether such an activity has no outcome yet.
func (t *stepTable) hasFinishing() bool {
	for _, f := range t.open {
		if f.state == stepFinishing {
			return true
		}
	}
	return false
}

// endsByItself reports whether an open step is an update, an event, or a child that was asked to stop. The run cannot
// keep any of those from taking effect.
func (t *stepTable) endsByItself(f *Future) bool {
	if c := t.children[f.step]; c != nil {
		// Another application spares a joined run, and says so only at the first request, which was that of the scope.
		mayBeJoined := c.askedToStop && msg.WorkflowOfRemoteChild(c.target.Kind) != c.target.Kind
		return c.cancelSent && !mayBeJoined
	}
	return f.kind == msg.StepEvent || (f.kind == msg.StepCall && f.batch > 0)
}

// reopenCancelled opens the cancelled activities again, so that the end of the run can wait for their attempts.
func (t *stepTable) reopenCancelled() {
	for step, f := range t.cancelled {
		if f.done { // a context of WithoutCancel has got the cancellation as its result
			f = &Future{kind: f.kind, step: step, batch: f.batch, awaited: true}
		}
		f.state = stepNormal
		t.open[step] = f
	}
	t.cancelled = nil
}

// stop ends an activity, a timer or a promise for the stop of its scope.
func (t *stepTable) stop(f *Future, err *msg.Error) {
	t.remove(f)
	if f.kind == msg.StepActivity {
		t.effects--
		t.noteStop(f)
	}
	f.stop(err)
}

// drain keeps a stopped activity open until its attempt returns.
// Otherwise a compensation could run before the effect that it undoes.
func (t *stepTable) drain(f *Future) {
	t.open[f.step] = &Future{kind: f.kind, step: f.step, shielded: true, state: stepDraining, awaited: true}
	t.hasDrained = true
}

// addFinisher returns a future that is ready when the last open message is handled.
func (t *stepTable) addFinisher() *Future {
	f := &Future{kind: msg.StepFinish}
	t.finishers = append(t.finishers, f)
	return f
}

// endFinish ends all waits for sent work. After an error, that work stays pending.
func (t *stepTable) endFinish(err *msg.Error) {
	for _, f := range t.finishers {
		f.complete(msg.Payload{}, err)
	}
	t.finishers = nil
}

// firstUnhandled returns the first sent message that is not handled yet. Finish waits for all of them, so it
// cannot end before this one.
func (t *stepTable) firstUnhandled() []msg.StepNumber {
	for ; t.sent > 0; t.firstSent++ {
		if f := t.open[t.firstSent]; f != nil && f.kind == msg.StepSend {
			return []msg.StepNumber{t.firstSent}
		}
	}
	return nil
}

// unawaitedOpenMax bounds the open steps that each turn examines. A run with more reports none as unawaited.
const unawaitedOpenMax = 256

// unawaited returns the open timers and promises for which no coroutine waits, such as those that have lost a Select.
func (t *stepTable) unawaited() (steps []msg.StepNumber) {
	if !t.hasWaits || len(t.open) > unawaitedOpenMax {
		return nil
	}
	for step, f := range t.open {
		if (f.kind == msg.StepTimer || f.kind == msg.StepPromise) && len(f.waiters) == 0 {
			steps = append(steps, step)
		}
	}
	slices.Sort(steps)
	return steps
}

// unfinishedSteps returns the open steps with an effect, except those that are meant to outlive the run.
func (t *stepTable) unfinishedSteps() []msg.StepNumber {
	return slices.DeleteFunc(sorted(t.open), func(step msg.StepNumber) bool {
		c := t.children[step]
		return !isAwaitedEffect(t.open[step].kind) || (c != nil && c.policy == CloseAbandon)
	})
}

// isKeptChild reports whether a step is an open child with CloseWait.
func (t *stepTable) isKeptChild(step msg.StepNumber) bool {
	c := t.children[step]
	return c != nil && c.policy == CloseWait && t.open[step] != nil
}

func (t *stepTable) hasKeptChild() bool {
	return slices.ContainsFunc(sorted(t.children), t.isKeptChild)
}

// openActivities returns the activities among some steps that have no outcome.
func (t *stepTable) openActivities(steps []msg.StepNumber) []msg.StepNumber {
	return slices.DeleteFunc(slices.Clone(steps), func(step msg.StepNumber) bool {
		return t.open[step] == nil || t.open[step].kind != msg.StepActivity
	})
}

// futuresOf returns the futures of the open ones among some steps.
func (t *stepTable) futuresOf(steps []msg.StepNumber) (futures []*Future) {
	for _, step := range steps {
		if f := t.open[step]; f != nil {
			futures = append(futures, f)
		}
	}
	return futures
}

// stoppedAttempts returns the futures of the attempts that scopes have stopped, and that may still run.
func (t *stepTable) stoppedAttempts() []*Future {
	if !t.hasDrained {
		return nil
	}
	return slices.DeleteFunc(t.futuresOf(sorted(t.open)), func(f *Future) bool { return f.state != stepDraining })
}

// isStoppable reports whether a stop would end a step of its scope, or cancel its child.
func (t *stepTable) isStoppable(step msg.StepNumber) bool {
	if c := t.children[step]; c != nil {
		return c.policy != CloseAbandon && !c.cancelSent && !c.askedToStop
	}
	f := t.open[step]
	return f != nil && f.kind.EndsWithScope()
}

// addToScope adds the future of a new step to a scope, if a stop concerns it.
func (t *stepTable) addToScope(s *scope, f *Future) {
	if !f.kind.EndsWithScope() && f.kind != msg.StepChild {
		return
	}
	if len(s.steps) == cap(s.steps) {
		s.steps = slices.DeleteFunc(s.steps, func(step msg.StepNumber) bool { return !t.isStoppable(step) })
		s.steps = slices.Grow(s.steps, len(s.steps))
	}
	f.scope = s
	s.steps = append(s.steps, f.step)
}

// noteFailure notes a step with an effect that has just ended, if it is a call that has failed.
func (t *stepTable) noteFailure(f *Future) {
	if f.kind != msg.StepCall || f.err == nil {
		return
	}
	if len(t.failures) == cap(t.failures) {
		t.failures = slices.DeleteFunc(t.failures, isReported)
	}
	t.failures = append(t.failures, f)
}

// unreadMax bounds the failures that the end of one run reports. Its history has all of them.
const unreadMax = 100

// unreadFailures describes the failures of updates that the code has not read.
func (t *stepTable) unreadFailures() (reasons []msg.Unheard) {
	for _, f := range t.failures {
		if !f.reported && len(reasons) < unreadMax {
			reasons = append(reasons, msg.Unheard{Reason: msg.UnreadFailure(f.step, f.err)})
		}
	}
	return reasons
}

// noteStop notes that an activity or a child with CloseWait is stopped. The future may be nil.
func (t *stepTable) noteStop(f *Future) {
	if len(t.stops) == unreadMax {
		t.stops = slices.DeleteFunc(t.stops, func(f *Future) bool { return f.awaited })
	}
	if f != nil && !f.awaited && len(t.stops) < unreadMax {
		t.stops = append(t.stops, f)
	}
}

// unawaitedStops describes the work that ends with the run or was stopped earlier, and for which no code has waited.
func (t *stepTable) unawaitedStops() (reasons []msg.Unheard) {
	for _, step := range sorted(t.open) {
		if f := t.open[step]; f.kind == msg.StepActivity {
			t.noteStop(f)
		}
	}
	for _, f := range t.stops {
		if !f.awaited && (!f.done || f.err != nil) {
			f.awaited = true // it may have been stopped twice
			reasons = append(reasons, msg.Unheard{Kind: msg.UnheardStopped, Reason: fmt.Sprintf("no code has waited for the %s in step %d", f.kind, f.step)})
		}
	}
	return reasons
}

func isReported(f *Future) bool { return f.reported }

func sorted[V any](of map[msg.StepNumber]V) []msg.StepNumber {
	if len(of) == 0 {
		return nil
	}
	steps := make([]msg.StepNumber, 0, len(of))
	for step := range of {
		steps = append(steps, step)
	}
	slices.SortFunc(steps, cmp.Compare)
	return steps
}
