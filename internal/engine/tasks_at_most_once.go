package engine

import (
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file has the activities that run at most once: those with AtMostOnce (docs/design/activities.md#at-most-once), and those whose
// policy has one attempt (docs/design/activities.md#only-a-declared-error-is-an-answer).
//
// Invariants:
//
//  1. A runner gets the consent to begin only with the record that changes msg.OnceReady to msg.OnceBegun.
//  2. Only that runner can change it back, and only while this partition remembers its consent.
//  3. No task with AtMostOnce from a backup gets a consent, and no later one of a run from a backup without an operator.
//     A loss of frames counts as a restore here (docs/design/cluster-database.md#lost-commits).

const (
	// parkPause is the time between two tries to park the run of a held task, while that has a turn or is parked for another reason.
	parkPause = time.Second
	// heldPause is the time between two looks at a held task that has parked its run. A skip or an acceptance may have resumed that.
	heldPause = time.Minute
)

const (
	reasonRestored = "the data is from a backup, and the lost server may have got further"
	reasonLost     = "the database has lost commits, which counts as a restore"
)

// rewindReason says why the outcome of a task from a backup is in doubt.
func (c *checks) rewindReason() string {
	if c.fields.RewoundAt() > c.fields.RestoredAt() {
		return reasonLost
	}
	return reasonRestored
}

// guardOneAttempt keeps a new task whose policy has one attempt from beginning again after an interruption.
func (p *Partition) guardOneAttempt(t *msg.Task) {
	if t.Retry.Attempts == 1 && t.Once == 0 {
		t.Once, t.OneAttempt = msg.OnceReady, true
	}
}

// isFromBackup reports whether the task has AtMostOnce, and is older than the last restore.
func (a activity) isFromBackup() bool {
	return a.IsAtMostOnce() && a.Asked < a.p.checks.fields.RewoundAt()
}

// mayHaveBegun reports whether the task runs at most once, and may have used that up.
func (a activity) mayHaveBegun() bool { return a.Once > msg.OnceReady || a.isFromBackup() }

// orUnknown returns the error of a task that ends without the result of its function.
func (a activity) orUnknown(err *msg.Error) *msg.Error {
	switch {
	case !a.mayHaveBegun():
		return err
	case a.OneAttempt:
		return err.With(msg.CodeOutcomeUnknown)
	}
	return a.OutcomeUnknown(err)
}

// judgeOnce keeps the error of an attempt that may have had its effect from passing for a known failure.
func (a activity) judgeOnce(o *msg.TaskOutcome) {
	if o.Err == nil || !a.mayHaveBegun() || a.OneAttempt {
		return
	}

	switch {
	case o.Retryable && (o.Err.Code == msg.CodePanic || o.Err.Code == msg.CodeDeadlineExceeded):
		o.Err = a.OutcomeUnknown(o.Err)
	case o.Uncertain:
		// Programs may test for the code of this error, so it only gets a further one.
		o.Err = o.Err.With(msg.CodeOutcomeUnknown)
	}
}

// stepConsent processes msg.TaskRun.AskToBegin and ReturnConsent.
func (p *Partition) stepConsent(o *msg.TaskOutcome) {
	a, ok := p.runningTask(o)
	if o.Once == msg.OnceReady {
		if ok && a.consented {
			a.recordOnce(msg.OnceReady)
		}
		return
	}
	var reply msg.Reply
	if ok {
		reply.Err = a.consent()
	} else {
		reply.Err = msg.Errorf(msg.CodeCancelled, "step %d of %s is not needed any more", o.Name.Step, o.Target)
	}
	p.out.reply(o.Waiter, p.index, reply)
}

// consent records that the function begins, or returns the reason why it must not.
func (a activity) consent() *msg.Error {
	a.consented = false // a runner that is refused must not return the consent of an earlier one
	switch {
	case a.isFromBackup():
		return a.OutcomeUnknown(a.p.checks.rewindReason())
	case a.Once != msg.OnceReady:
		return a.Interrupted()
	case a.isLate():
		return msg.Errorf(msg.CodeDeadlineExceeded, "activity %s timed out: it could not begin before its deadline", a.Activity)
	}
	a.recordOnce(msg.OnceBegun)
	return nil
}

func (a activity) recordOnce(state msg.Once) {
	a.consented = state == msg.OnceBegun
	next := a.Task
	next.Once = state
	a.recordTask(next)
}

// settleDoubt takes the place of the next attempt of a task that may have begun.
func (a activity) settleDoubt() {
	switch {
	case a.Once == msg.OnceHeld && !a.Silent && !a.isLate() && !a.isFromBackup():
		a.hold()
	case a.Once == msg.OnceHeld, a.isFromBackup():
		a.endTask(msg.Payload{}, a.OutcomeUnknown(a.p.checks.rewindReason()))
	case a.mayRunElsewhere() && !a.isLate():
		a.perform(a.i.index) // a worker may have the result
	default:
		a.endTask(msg.Payload{}, a.Interrupted())
	}
}

// endOnce is endTask for a task that runs at most once. The outcome gets a record of its own, because a stop before
// the end of the next turn would make it unknown.
func (a activity) endOnce(output msg.Payload, err *msg.Error) {
	a.endWith(a.p.recordOf(a.i), output, a.withImpact(err))
}

// countUnknown counts the error, or nil, with which a task ends.
func (a activity) countUnknown(err *msg.Error) {
	if a.Once != 0 && err != nil && err.Has(msg.CodeOutcomeUnknown) {
		a.p.stats.TasksUnknown++
	}
}

// isFromBackup reports whether a run was started or scheduled before the last restore, or restarts such a run.
func (c *checks) isFromBackup(w *msg.Workflow) bool { return predates(w, c.fields.RewoundAt()) }

// predates is isFromBackup for a restore at a time.
func predates(w *msg.Workflow, restored msg.Time) bool {
	return w.FromBackup || (w.StartedAt != 0 && w.StartedAt < restored)
}

// holdAfterRestore holds the new tasks of a run from a backup that have AtMostOnce.
func (c *checks) holdAfterRestore(w *msg.Workflow, tasks []msg.Task) {
	for n := range tasks {
		if tasks[n].IsAtMostOnce() && c.isFromBackup(w) {
			tasks[n].Once = msg.OnceHeld
		}
	}
}

// hold parks the run of a held task.
func (a activity) hold() {
	p := a.p
	l := p.instances.ensureLive(a.i)
	if l.running == nil && l.parked == nil {
		l.missing = a.task
		text := fmt.Sprintf("step %d (activity %s) may have run before the restore: "+
			"workflow resume runs it, and workflow fail reports its outcome as unknown", a.Step, a.Activity)
		if reason := p.checks.rewindReason(); reason == reasonLost {
			text += "; " + reason // the operator knows of no restore
		}
		p.parkRun(a.i, text, false)
	}
	pause := parkPause
	if l.missing == a.task {
		pause = heldPause
	}
	a.scheduleAt(earlier(a.Deadline, p.now.Add(pause)))
}

// resumeParked unparks an instance for an operator. If a held task has parked it, that task may now begin. Other held
// tasks stay so, because the operator has not seen them.
func (q request) resumeParked(i *instance) {
	if i.live.doubted {
		q.approveStarts(i)
	}
	a := activity{i.live.missing, i, q.p}
	q.p.unpark(i)
	if a.task != nil && a.Once == msg.OnceHeld && i.task(a.Name()) == a.task {
		a.recordOnce(msg.OnceReady)
		q.p.timers.Disarm(a.timer)
		a.scheduleAt(atOnce)
	}
}

// letterMarks returns the marks of the task's dead letter.
func (t *task) letterMarks() msg.Marks {
	letter := msg.LetterMarks{AtMostOnce: t.IsAtMostOnce(), InputFields: t.InputFields}
	if t.Claim != nil {
		letter.Claim = *t.Claim
	}
	return msg.MarksOf(msg.RareMarks{Letter: letter})
}

// taskOfLetter returns the task that repeats the message of a dead letter.
func taskOfLetter(m *msg.Message) msg.Task {
	letter := m.Marks.Letter()
	t := msg.Task{Activity: m.Handler, Input: m.Payload, InputFields: letter.InputFields, Headers: m.Headers, Traceparent: m.Traceparent}
	if letter.Claim != (msg.Claim{}) {
		t.Claim = new(letter.Claim)
	}
	if letter.AtMostOnce {
		t.SetAtMostOnce()
	}
	return t
}
