package engine

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/engine/timers"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file ends the activities of a run that has stopped its work (docs/design/ending-runs.md#stopping-work-before-the-compensations).
// Each gets an outcome as soon as no function runs for it. The run bounds its wait, and then ends the others itself. It also ends the
// activities and promises of a stopped scope (docs/design/ending-runs.md#scopes), and the activities of a cancelled run
// (docs/design/ending-runs.md#cancellation). The engine bounds the wait for those.

// inheritedPause is the time between two looks at a closed activity that an earlier owner may still run.
// Its run ends it before.
const inheritedPause = time.Minute

// isClosed reports whether the activity may begin no further attempt.
func (a activity) isClosed() bool {
	w := a.i.workflow()
	return w != nil && (a.Step <= w.Closed || a.StoppedAt != 0) && endsWithRun(&a.Task)
}

// overduePause is the time between two looks at an activity that waits for the stop of its scope. The stop ends the
// pause, so only an activity that new code has moved out of the scope waits that long.
const overduePause = time.Minute

// awaitsStop reports whether the deadline of the activity's scope has passed, and the run has not had the turn for that.
func (a activity) awaitsStop() bool {
	timer := a.scopeTimer()
	return timer != nil && timer.Due <= a.p.now
}

// scopeTimer returns the timer that stops the activity's scope, or nil.
func (a activity) scopeTimer() *reminder {
	if a.ScopeTimer == 0 {
		return nil
	}
	return a.i.reminder(strconv.FormatUint(uint64(a.ScopeTimer), 10))
}

// racingTimersMax bounds the timers that each attempt examines. A run with more has one for each item of a fan-out,
// so any of them stands for the others.
const racingTimersMax = 8

// neededBy returns msg.TaskRun.NeededBy. Only the code knows which timers it selects with an activity, so all count.
func (a activity) neededBy() (first msg.Time) {
	if a.i.owned.reminders.Len() == 0 || a.i.workflow() == nil || a.Silent {
		return 0
	}

	if timer := a.scopeTimer(); timer != nil {
		first = timer.Due
	}

	examined := 0
	for timer := range a.i.owned.reminders.All() {
		if timer.Due > a.p.now && (first == 0 || timer.Due < first) {
			first = timer.Due
		}
		examined++
		if examined == racingTimersMax {
			break
		}
	}
	return first
}

// closeActivities ends the closed ones among some activities that wait for an attempt. With recall, it ends the
// contexts of those that run, now or after their grace.
func (f runRecord) closeActivities(tasks []*task, recall bool) {
	p, i := f.p, f.i
	for _, t := range tasks {
		switch a := (activity{t, i, p}); {
		case !a.isClosed() || !t.isPending():
		case !t.running:
			p.timers.Disarm(t.timer)
			a.scheduleAt(atOnce)
		case recall:
			a.recall()
		}
	}
}

// recall ends the context of a requested attempt. Within the grace it only withdraws an attempt that has not begun.
func (a activity) recall() {
	p := a.p
	spared := a.hasGrace()
	a.recalled = a.recalled || !spared
	p.out.interrupt(&msg.TaskRun{Target: a.i.ref, Task: a.Task, Recalled: true, Spared: spared})
	if a.StoppedAt == 0 {
		return
	}

	next := a.givenUpAt()
	if spared {
		next = a.StoppedAt
	}
	p.timers.Disarm(a.timer)
	a.scheduleAt(max(next, atOnce))
}

// hasGrace reports whether the run is cancelled, and a running attempt may still finish undisturbed.
func (a activity) hasGrace() bool { return a.StoppedAt > a.p.now }

// sendsHeartbeats reports whether the function of a task is known to send heartbeats. It has then chosen the
// points at which it can stop, and needs no grace.
func sendsHeartbeats(t *msg.Task) bool { return t.Heartbeat > 0 || len(t.Detail.Body) > 0 }

// recordHeartbeat records the detail of a heartbeat, which also ends the grace.
func (a activity) recordHeartbeat(detail msg.Payload) {
	next := a.Task
	next.Detail = detail
	a.changed = a.p.now
	if !a.hasGrace() {
		a.recordTask(next)
		return
	}

	next.StoppedAt = a.p.now
	a.recordTask(next)
	a.recall()
}

// endClosed ends a closed activity in place of its next attempt. It recalls the running attempt of a stopped one
// at the end of its grace, and later gives it up.
func (a activity) endClosed() {
	if a.running && a.p.now < a.givenUpAt() {
		a.recall()
		return
	}
	if a.running {
		err := msg.Errorf(msg.CodeCancelled, "activity %s was stopped, and attempt %d has not returned in time", a.Activity, a.Attempt)
		a.p.reportAbout(a.i.ref, msg.HandlerRun, msg.Unheard{Kind: msg.UnheardStopped, Reason: err.Message})
		a.endIn(a.p.recordOf(a.i), err.WithImpact(msg.ImpactPossible))
		return
	}

	// The outcome is due only when no function runs for the activity, and one may still run elsewhere.
	if a.mayRunElsewhere() && a.StoppedAt == 0 {
		a.scheduleAt(a.p.now.Add(inheritedPause))
		return
	}
	if a.mayRunElsewhere() && a.p.now < a.givenUpAt() {
		a.scheduleAt(a.givenUpAt())
		return
	}

	err := msg.Errorf(msg.CodeCancelled, "activity %s was stopped with its run, before attempt %d", a.Activity, a.Attempt)
	if a.lost || a.mayRunElsewhere() {
		err = msg.Errorf(msg.CodeCancelled, "activity %s was stopped with its run, and an interrupted attempt may have run", a.Activity)
	}
	a.endTask(msg.Payload{}, err.Wrapping(a.Err).WithImpact(msg.ImpactNone))
}

// closedError returns the error, or nil, with which a closed activity ends after an attempt. A failure that a retry might
// have cured, or that the recall may have caused, is a cancellation.
func (a activity) closedError(o *msg.TaskOutcome) *msg.Error {
	err := o.Err
	if err == nil {
		return nil
	}
	err = err.AfterAttempts(a.recalled && err.Impact == msg.ImpactUnrecorded)
	if _, again := a.pauseAfter(o); !again && (!a.recalled || !o.Retryable) {
		return err
	}
	stopped := msg.Errorf(msg.CodeCancelled, "activity %s was stopped with its run, after attempt %d: %v", a.Activity, a.Attempt, err)
	return stopped.Wrapping(err).WithImpact(err.Impact)
}

// givenUpAt returns the end of the wait for the attempt of a stopped activity.
func (t *task) givenUpAt() msg.Time { return t.StoppedAt.Add(msg.StoppedAttemptTime) }

// noteReturn notes that the attempt does not run any more, so that a stopped one is not given up.
func (t *task) noteReturn(set *timers.Set[*Partition]) {
	t.running = false
	if t.StoppedAt != 0 {
		set.Disarm(t.timer)
		t.timer = nil
	}
}

// stops is the record of a turn, for its cancellation and the steps in it that stop scopes.
type stops struct {
	*msg.Record
	i   *instance
	w   *msg.Workflow
	now msg.Time
}

// write writes the effects of a turn's stops into its record, after the new tasks and promises. It returns
// the tasks from earlier turns that need closeActivities.
func (f stops) write(o *msg.Outcome) (earlier []*task) {
	for n := range o.Steps {
		if s := &o.Steps[n]; s.Kind == msg.StepCancel {
			earlier = append(earlier, f.writeStop(s, o.Promises)...)
		}
	}

	// A scope's stop acts at once, so it comes last and replaces the grace of a cancellation in the same turn.
	var cancelled []*task
	for _, step := range o.Drain {
		// The turn may have got the outcome after the cancellation. Written again, the task would get a second one.
		t := f.i.task(msg.TaskName{Run: f.w.Run, Step: step})
		if t != nil && !slices.Contains(f.TasksEnded, t.Name()) {
			cancelled = append(cancelled, t)
			f.writeStopped(t, o.Grace && !sendsHeartbeats(&t.Task))
		}
	}
	for _, t := range earlier {
		f.writeStopped(t, false)
	}
	return append(earlier, cancelled...)
}

// writeStopped writes a task of an earlier turn as stopped.
func (f stops) writeStopped(t *task, grace bool) {
	next := t.Task
	f.markStopped(&next)
	if grace {
		next.StoppedAt = f.now.Add(msg.StopFinishTime)
	}
	if t.StoppedAt != 0 {
		next.StoppedAt = min(next.StoppedAt, t.StoppedAt)
	}
	next.Due = min(t.Due, f.now)
	f.Tasks = append(f.Tasks, next)
}

// markStopped marks a task of the record as stopped.
func (f stops) markStopped(t *msg.Task) {
	t.StoppedAt = f.now

	// One record stops all tasks of a scope, so their inputs could make it any size. No further
	// attempt needs the input, and a running one has its own reference. Pages still show a small one.
	if isStopped(t) && len(t.Input.Body) > scan.InputBytesShown {
		t.Input = msg.Payload{}
	}
}

// isStopped reports whether its scope or a cancellation has closed a task. Such a task may lack its input.
func isStopped(t *msg.Task) bool { return t.StoppedAt != 0 && endsWithRun(t) }

// writeStop is write for one step, but does not write the tasks that it returns. The new tasks and promises
// of a turn are in the order of their steps.
func (f stops) writeStop(s *msg.Step, newPromises []msg.StepNumber) (earlier []*task) {
	awaited := s.AwaitsAttempts()
	for step := range s.Stopped(math.MaxUint64) {
		t := f.i.task(msg.TaskName{Run: f.w.Run, Step: step})
		place, isNewTask := slices.BinarySearchFunc(f.Tasks, step, func(t msg.Task, step msg.StepNumber) int { return cmp.Compare(t.Step, step) })
		switch {
		case isNewTask && awaited:
			f.markStopped(&f.Tasks[place])
		case isNewTask:
			f.Tasks = slices.Delete(f.Tasks, place, place+1)
		case t != nil && awaited:
			earlier = append(earlier, t)
		case t != nil:
			f.TasksEnded = append(f.TasksEnded, t.Name())
		default:
			_, isNew := slices.BinarySearch(newPromises, step)
			f.removePromise(step, isNew)
		}
	}
	return earlier
}

// removePromise closes the promise of a step, if it has one. IsNew is true if the record opens it.
func (f stops) removePromise(step msg.StepNumber, isNew bool) {
	switch header := cmp.Or(f.Workflow, f.w); {
	case isNew:
		f.Changes = append(f.Changes, msg.Change{Kind: msg.ChangeRemove, Field: msg.PromisesField, Key: promiseKey(step)})
	case slices.Contains(header.Promises, step): // an earlier version has opened it
		f.Workflow = new(*header)
		f.Workflow.Promises = slices.DeleteFunc(slices.Clone(header.Promises), func(open msg.StepNumber) bool { return open == step })
	default:
		f.i.closePromise(f.Record, step)
	}
}
