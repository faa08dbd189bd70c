package engine

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/deadletter"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file runs activities. An activity is a task of the instance that has started it,
// until its outcome is recorded. Attempts run outside of the engine.

// task is an activity that has not ended. Its embedded fields are durable.
type task struct {
	msg.Task

	timer     *timer     // of the next attempt
	ticket    *ticket    // the last one of the attempt; may be nil or released
	waiter    msg.Waiter // of the outcome
	streamed  *streamed  // of the outcome; may be nil
	changed   msg.Time   // of Detail; see msg.Beat
	running   bool       // an attempt was requested and has no outcome
	inherited bool       // see msg.TaskRun; until an attempt is requested
	hastened  bool       // a cancellation has come during the attempt, which may miss it; no pause follows
	recalled  bool       // the context of the running attempt has ended; see tasks_stop.go
	lost      bool       // the attempt may have run before, without an outcome
	consented bool       // the runner that has asked last may begin; see tasks_at_most_once.go
	retryable bool       // the error with which the task ends is that of an attempt, and has invited another one
	faults    uint32     // number of attempts in a row that found no bound activity
	stored    uint32     // msg.TaskOutcome.Stored of the previous attempt
}

// activity is a task with its instance and its partition.
//
// Invariants:
//
//  1. At most one attempt of a task counts: the one with the number in the task. The record
//     that begins another attempt makes the outcome of the previous one stale.
//  2. A task ends once, in the record that consumes or accepts its outcome.
type activity struct {
	*task
	i *instance
	p *Partition
}

// notServedPause is the pause before another attempt of a task whose activity is not bound.
// It grows with each attempt.
const notServedPause = time.Second

// failuresKept is the number of failed attempts whose times a task keeps, in 9 bytes each.
const failuresKept = 16

// setTask stores a task. It replaces the one with the same name. IsNew is false if only the
// heartbeat of the current attempt has changed.
func (p *Partition) setTask(i *instance, t *msg.Task) (entry *task, isNew bool) {
	if len(t.Streams) > 0 {
		p.hasStreams = true
	}
	known := i.task(t.Name())
	switch {
	case known == nil:
		p.stats.Tasks++
	case known.Attempt == t.Attempt:
		known.Task = *t
		return known, false
	default:
		p.timers.Disarm(known.timer)
		p.confirmOutcome(known)
	}
	entry = new(task)
	entry.Task = *t // a literal would copy the task twice
	i.ensureOwned().tasks.Put(t.Name(), entry)
	p.memory.countInput(i, len(t.Input.Body))
	return entry, true
}

// stop disarms the timer of a deleted task, interrupts its attempt, and gives up its ticket.
func (a activity) stop() {
	a.p.timers.Disarm(a.timer)
	a.p.confirmOutcome(a.task)
	if a.running && a.p.out != nil {
		a.p.out.interrupt(&msg.TaskRun{Target: a.i.ref, Task: a.Task})
	}
	a.spendTicket()
}

// schedule requests an attempt, now or when it is due. The attempt begins when the record
// with the index is durable. Schedule commits no record, because it runs while that one is
// being applied.
func (a activity) schedule(index msg.Index) {
	switch {
	case !a.isReady():
		a.scheduleAt(max(a.Due, atOnce))
	case a.Claim == nil:
		a.perform(index)
	case a.Deadline > 0: // the record has its ticket
		a.scheduleAt(a.Deadline)
	}
}

// isReady reports whether an attempt is due, and may run.
func (a activity) isReady() bool {
	return a.Due <= a.p.now && !a.isLate() && !a.isDeadly() && !a.isClosed() && !a.awaitsStop() && a.Once != msg.OnceHeld
}

// isLate reports whether the time for all attempts has passed.
func (a activity) isLate() bool { return a.Deadline > 0 && a.Deadline <= a.p.now }

// isDeadly reports whether the process has ended during Limits.AttemptsMax attempts in a row.
func (a activity) isDeadly() bool {
	return a.p.attempts.Len() > 0 && a.p.attempts.Of(a.fingerprint(), a.p.now) >= a.p.config.Limits.AttemptsMax
}

// fingerprint returns the value under which interrupted attempts are counted.
func (a activity) fingerprint() msg.Fingerprint {
	return msg.Point{Target: a.i.ref, Run: a.Run, Number: uint64(a.Step), Task: true}.Fingerprint()
}

// scheduleAt requests an attempt at a time. If the activity may not run any more by then,
// it ends with an error.
func (a activity) scheduleAt(due msg.Time) {
	a.timer = a.p.timers.Arm(due, func(p *Partition) {
		a.timer = nil
		switch {
		case a.i.task(a.Name()) != a.task: // its run has ended: see leftover
		case a.isClosed():
			a.endClosed()
		case a.awaitsStop():
			a.scheduleAt(p.now.Add(overduePause))
		case a.mayHaveBegun():
			a.settleDoubt()
		case a.isLate():
			a.endTask(msg.Payload{}, msg.Errorf(msg.CodeDeadlineExceeded,
				"activity %s had no time left for attempt %d", a.Activity, a.Attempt).Wrapping(a.Err).WithImpact(msg.ImpactNone))
		case a.isDeadly():
			a.endTask(msg.Payload{}, a.withoutAnswer(msg.Errorf(msg.CodeQuarantined,
				"activity %s was given up: the process ended in each of %d attempts", a.Activity, p.config.Limits.AttemptsMax)))
		case a.Claim != nil:
			a.awaitPermit()
		default:
			a.perform(a.i.index)
		}
	})
}

// perform requests an attempt, with a timeout that ends no later than the deadline
// for all attempts.
func (a activity) perform(index msg.Index) {
	run := &msg.TaskRun{Target: a.i.ref, Inherited: a.inherited, WasDue: a.inherited, NeededBy: a.neededBy(), FieldLog: a.p.checks.fields}
	run.Task = a.Task
	run.WasDue = run.WasDue || a.isRepeatFromBackup()
	run.Yields = a.Claim == nil && a.queuesRepeats()
	run.Blamed = a.p.attempts.Len() > 0 && a.p.attempts.Has(a.fingerprint())
	if a.InputFields != "" {
		run.Task.InputFields = run.FieldLog.InputFieldsOf(&a.Task)
	}
	if left := time.Duration(a.Deadline - a.p.now); a.Deadline > 0 && (a.Timeout == 0 || left < a.Timeout) {
		run.Task.Timeout = left
	}
	a.running = true
	a.p.stats.TasksAsked++
	if a.ticket != nil {
		a.ticket.addTo(run)
	}
	a.p.out.perform(run, index)
	a.lost = a.lost || a.inherited
	a.inherited = false
}

// runningTask returns the task of an attempt. It reports false if a newer attempt has
// superseded this one, or the task has ended.
func (p *Partition) runningTask(o *msg.TaskOutcome) (a activity, ok bool) {
	i := p.instances.get(o.Target) // an instance stays in memory while an attempt runs
	if i == nil {
		return a, false
	}
	t := i.task(o.Name)
	return activity{t, i, p}, t != nil && t.running && t.Attempt == o.Attempt
}

// stepTask processes the outcome of an attempt: the task ends with it, or another attempt
// follows.
func (p *Partition) stepTask(c *msg.Command) {
	o := new(*c.Task) // Its result may be replaced below, while the runner still logs and counts the original.
	a, ok := p.runningTask(o)
	if o.Use != nil {
		ok = ok && !o.Use.Alone && a.ticket != nil && a.ticket.Name == o.Use.Ticket // an attempt may have had several
		permits{p, p.instances.get(o.Target)}.noteUse(o)
	}
	if !ok {
		return
	}
	a.noteReturn(&p.timers)
	a.spendTicket()
	if p.attempts.Len() > 0 {
		p.forgetAttempts(a.fingerprint()) // the attempt has returned
	}
	if o.Fault != "" && a.isClosed() {
		a.endClosed()
		return
	}
	if o.Fault != "" {
		a.waitForBinding(o)
		return
	}
	a.noteBinding()
	o.Err = o.Err.ToValidUTF8() // A worker can send any bytes.
	a.limitOutcome(o)
	a.noteStreams(o)
	a.judgeOnce(o)
	if a.isClosed() {
		a.endTask(o.Output, a.closedError(o))
		return
	}
	if a.recalled && o.Err != nil {
		a.awaitStop(o.Err)
		return
	}
	if o.Err != nil && o.Stored != 0 && o.Stored == a.stored { // An activity with a new key for each attempt is not reported.
		final := o.Err.WithAdvice(msg.Advice{Final: true})
		p.out.report(msg.Reply{Failing: []msg.Failing{{Target: a.i.ref, Activity: a.Activity, Attempt: a.Attempt, Err: final}}})
	}
	if pause, again := a.pauseAfter(o); again {
		p.stats.TaskRetries++
		next := a.Task
		next.Attempt, next.Due, next.Err = a.Attempt+1, p.now.Add(pause), a.withImpact(o.Err)
		next.FailedAt = append(slices.Clip(a.FailedAt[max(len(a.FailedAt)-failuresKept+1, 0):]), p.now)
		next.Streams = a.streams()
		if a.queuesRepeats() {
			a.queueRepeat(&next, o)
		}
		a.recordTask(next)
		a.i.task(next.Name()).changed = a.changed
		a.i.task(next.Name()).stored = o.Stored
		if isReported(a.Attempt) {
			p.out.report(msg.Reply{Failing: []msg.Failing{{Target: a.i.ref, Activity: a.Activity, Attempt: a.Attempt, Err: o.Err, Next: next.Due}}})
		}
		return
	}
	a.stored, a.retryable = o.Stored, o.Retryable
	if a.IsRemoteRepeat() {
		a.keepPermitUntilEnd(o)
	}
	a.endTask(o.Output, o.Err)
}

// stepAwaitedTask is stepTask, and replies to the waiter of the outcome when no start can need that again.
func (p *Partition) stepAwaitedTask(c *msg.Command) {
	o := c.Task
	if p.stepTask(c); o.Waiter == nil {
		return
	}
	if a, _ := p.runningTask(o); a.task != nil && a.Attempt == o.Attempt && !a.running && a.waiter == nil {
		a.waiter = o.Waiter // the outcome waits for a turn
		return
	}
	p.out.reply(o.Waiter, p.index, msg.Reply{})
}

// confirmOutcome replies to the waiter of a task that a record has ended or replaced.
func (p *Partition) confirmOutcome(t *task) {
	if t.waiter != nil {
		p.out.reply(t.waiter, p.index, msg.Reply{})
		t.waiter = nil
	}
}

// stepHeartbeat records the detail that an attempt reports for the next one, ends its row of crashes, or searches
// for a deadlock of its calls.
func (p *Partition) stepHeartbeat(c *msg.Command) {
	if c.Task.Once != 0 {
		p.stepConsent(c.Task)
		return
	}
	if isAboutKeptAttempt(c.Task) {
		answerKeptAttempt(p, c.Task)
		return
	}
	switch a, ok := p.runningTask(c.Task); {
	case !ok:
	case c.Task.Survived:
		p.forgetAttempts(a.fingerprint())
	case c.Task.Calls != nil:
		p.deadlocks.searchFromCalls(a, *c.Task.Calls)
	case !a.refuseDetail(c.Task.Output):
		a.recordHeartbeat(c.Task.Output)
	}
}

// recordTask records a new value of the task.
func (a activity) recordTask(next msg.Task) {
	r := a.p.record(msg.RecordAttempt)
	r.Instance, r.Tasks = a.i.ref, []msg.Task{next}
	a.p.commit(r)
}

// pauseAfter reports whether another attempt follows an outcome, and returns the pause
// before it.
func (a activity) pauseAfter(o *msg.TaskOutcome) (pause time.Duration, again bool) {
	retry := &a.Retry
	if o.Err == nil || !o.Retryable || retry.Excludes(o.Err) || retry.Attempts > 0 && a.Attempt >= retry.Attempts {
		return 0, false
	}
	if !a.hastened {
		pause = cmp.Or(max(o.Pause, 0), retry.Pause(a.Attempt))
	}
	return pause, a.Deadline == 0 || a.p.now.Add(pause) < a.Deadline
}

// noteBinding resumes the instance if it is parked because this activity was not bound, or was held.
func (a activity) noteBinding() {
	if a.faults = 0; a.i.live != nil && a.i.live.missing == a.task {
		a.p.unpark(a.i)
		a.p.startNext(a.i)
	}
}

// waitForBinding schedules another attempt of a task whose activity is not bound, or cannot read its input.
// It parks the workflow that waits for the task, unless a turn is running. An entity is not parked.
func (a activity) waitForBinding(o *msg.TaskOutcome) {
	p, i := a.p, a.i
	a.faults++
	p.stats.TaskFaults++
	reason := missingBinding("activity " + a.Activity)
	if o.Unread {
		reason = msg.Invalid("%s", o.Fault)
	}
	switch l := i.live; {
	case !endsWithRun(&a.Task):
		if a.faults == 1 {
			p.out.report(msg.Reply{Failing: []msg.Failing{{Target: i.ref, Activity: a.Activity, Attempt: a.Attempt,
				Err: reason}}})
		}
	case l == nil || l.running == nil && l.parked == nil:
		p.instances.ensureLive(i).missing = a.task
		p.parkRun(i, fmt.Sprintf("step %d cannot run: %s", a.Step, reason.Message), false)
	}
	a.scheduleAt(p.now.Add(min(time.Duration(a.faults)*notServedPause, p.config.Limits.RetryDelayMax)))
}

// endTask ends a task. Its instance gets the outcome. The outcome of a silent task is
// dropped, unless it is an error, which becomes a dead letter.
func (a activity) endTask(output msg.Payload, err *msg.Error) {
	if a.spendTicket(); a.Silent {
		a.endIn(a.p.recordOf(a.i), err)
		return
	}
	if a.Once != 0 {
		a.endOnce(output, err)
		return
	}
	a.deliverOutcome(output, a.withImpact(err))
}

// endIn commits a record with the end of a task that is silent or has failed.
func (a activity) endIn(r *msg.Record, err *msg.Error) { a.endWith(r, msg.Payload{}, err) }

// endWith is endIn for any outcome.
func (a activity) endWith(r *msg.Record, output msg.Payload, err *msg.Error) {
	p := a.p
	a.countUnknown(err)
	r.TasksEnded = []msg.TaskName{a.Name()}
	if !a.Silent {
		r.Accepted = &msg.Message{Kind: msg.MessageActivityOutcome, Target: a.i.ref, Handler: cmp.Or(a.Handler, msg.HandlerRun), Err: a.withToken(err),
			Payload: output, Traceparent: a.Traceparent, ReplyTo: msg.ReplyTo{Target: a.i.ref, Run: a.Run, Step: a.Step}}
		if a.Handler != "" {
			r.Accepted.Invocation = p.derivedInvocation(a.fingerprint()) // names its dead letter, if it becomes one
		}
		p.commitOutcome(a.i, r)
		p.queueAccepted(r)
		a.noteBinding()
		return
	}
	if err != nil && (len(r.Released) == 0 || err.Code != msg.CodeSuperseded) { // a debounce drops work on purpose
		run := msg.TaskRun{Target: a.i.ref, Task: a.Task}
		p.addDeadLetter(r, msg.DeadLetter{
			ID: p.derivedInvocation(msg.FingerprintOf(run.Token())), Reason: err.Error(),
			Message: msg.Message{Kind: msg.MessageActivityTask, Target: a.i.ref, Handler: a.Activity, Payload: a.Input,
				Headers: a.Headers, Marks: a.letterMarks(), Traceparent: a.Traceparent},
		})
	}
	p.commit(r)
	p.releaseInstance(a.i)
}

// deliverOutcome queues the outcome of a task. The outcome becomes durable with the turn
// that gets it. If the instance is paused or parked, the outcome is accepted into the inbox
// at once, so that the activity does not run again after a crash.
func (a activity) deliverOutcome(output msg.Payload, err *msg.Error) {
	p, i := a.p, a.i
	e := p.externals.take()
	m := &e.message
	m.Kind, m.Target, m.Handler = msg.MessageActivityOutcome, i.ref, cmp.Or(a.Handler, msg.HandlerRun)
	m.Payload, m.Err, m.Traceparent = output, a.withToken(err), a.Traceparent
	m.ReplyTo.Target, m.ReplyTo.Run, m.ReplyTo.Step = i.ref, a.Run, a.Step
	if a.Handler != "" {
		m.Invocation = p.derivedInvocation(a.fingerprint()) // names its dead letter, if it becomes one
	}
	in := &e.input
	p.initialiseInput(in, m)
	in.task, in.memory = a.Name(), e
	p.enqueue(in)
	if l := i.live; l != nil && !in.consumed && (l.parked != nil || i.workflow() != nil && i.workflow().Paused) {
		p.acceptOutcome(in)
	}
}

// acceptOutcomes accepts all outcomes of activities that wait at an instance.
func (p *Partition) acceptOutcomes(i *instance) {
	for n := range i.live.queue.Len() {
		p.acceptOutcome(*i.live.queue.At(n))
	}
}

// acceptOutcome accepts an input into the inbox if it is the outcome of an activity.
func (p *Partition) acceptOutcome(in *input) {
	if in.task == (msg.TaskName{}) || in.inbox > 0 {
		return
	}
	in.inbox = p.index + 1
	r := p.record(msg.RecordAccept)
	r.Instance, r.TasksEnded = in.target.ref, []msg.TaskName{in.task}
	r.Accepted = in.message
	p.commitOutcome(in.target, r)
	in.target.owned.inbox.Last().input = in
}

// commitOutcome commits a record that ends a task and accepts its outcome. The inbox keeps the
// failed attempts for the journal, because the record deletes the task.
func (p *Partition) commitOutcome(i *instance, r *msg.Record) {
	retries := i.task(r.TasksEnded[0]).retries()
	p.commit(r)
	i.owned.inbox.Get(r.Index).retries = retries
}

// retries returns the failed attempts before the present one, or nil. The task may be nil.
func (t *task) retries() *msg.Retries {
	if t == nil || t.Attempt <= 1 {
		return nil
	}
	return &msg.Retries{Count: t.Attempt - 1, FailedAt: t.FailedAt, Err: t.Err}
}

// endsWithRun reports whether a task belongs to a run of a workflow, and ends with it.
func endsWithRun(t *msg.Task) bool { return !t.Silent && t.Handler == "" }

// addTasks adds the first attempts of new tasks to a record, which keeps the slice.
func (p *Partition) addTasks(r *msg.Record, run msg.Index, tasks []msg.Task) {
	for n := range tasks {
		t := &tasks[n]
		t.Run, t.Attempt, t.Asked = run, 1, p.now
		p.guardOneAttempt(t)
	}
	r.Tasks = tasks
}

// addOwnTasks adds the first attempts of tasks that an entity starts to a record.
func (p *Partition) addOwnTasks(r *msg.Record, tasks []msg.Task) {
	for n := range tasks {
		tasks[n].Step, tasks[n].Silent = msg.StepNumber(n+1), tasks[n].Handler == ""
		tasks[n].Nonce = p.config.Facts.nonce(r.Instance, p.index+1)
	}
	p.addTasks(r, p.index+1, tasks)
}

// stopOwnTasks writes into a record the end of the tasks of an entity that have one of some steps. An outcome
// that is queued already still reaches its handler, unless the process ends.
func (i *instance) stopOwnTasks(r *msg.Record, steps []msg.StepNumber) {
	if len(steps) == 0 || i.owned == nil {
		return
	}
	for t := range i.owned.tasks.All() {
		if slices.Contains(steps, t.Step) {
			r.TasksEnded = append(r.TasksEnded, t.Name())
		}
	}
}

// derivedInvocation returns an invocation id of this partition that depends only on a
// fingerprint.
func (p *Partition) derivedInvocation(f msg.Fingerprint) msg.InvocationID {
	id := msg.InvocationID(f)
	binary.BigEndian.PutUint16(id[:], uint16(p.config.Partition))
	return id
}

// repeatTask starts an activity again that became a dead letter.
func (q request) repeatTask(d *msg.DeadLetter) {
	p, m := q.p, deadletter.MessageOf(d)
	r := p.record(msg.RecordStep)
	r.Instance, r.Discarded = m.Target, []msg.InvocationID{d.ID}
	p.addOwnTasks(r, []msg.Task{taskOfLetter(&m)})
	p.commit(r)
	q.reply(r.Index, msg.Reply{Found: true, Invocation: d.ID})
}
