package engine

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file gets a permit for each attempt of an activity in a queue, and releases it when the function
// has returned, which may be after the end of the task.

// inheritedHold is the time for which a new owner keeps the permit of an attempt that it has not found. The
// old owner may still run, and needs that long to end the attempt.
const inheritedHold = 2 * time.Second

// releaseWait is the time for which a release waits for the record that consumes the outcome of its attempt.
// Most turns take a hundredth of it.
const releaseWait = 10 * time.Millisecond

// wanted returns the ticket of the present attempt, or nil.
func (t *task) wanted() *ticket {
	if t.ticket == nil || t.ticket.task != t {
		return nil
	}
	return t.ticket
}

// holder returns the task whose attempt has the permit of a ticket, or nil. The ticket may be nil.
func (t *ticket) holder() *task {
	if t == nil || !t.Granted {
		return nil
	}
	return t.task
}

// addTo gives an attempt its permit.
func (t *ticket) addTo(run *msg.TaskRun) { run.Ticket, run.Weight = new(t.Ticket), t.weight }

// awaitPermit asks for a permit unless the attempt has a ticket, and waits for it until the deadline.
func (a activity) awaitPermit() {
	if a.wanted() == nil {
		r := a.p.tickets.ticketRecord(a.i.ref)
		a.writeAsk(r)
		a.p.commit(r)
	}
	if a.Deadline > 0 {
		a.scheduleAt(a.Deadline)
	}
}

// writeAsk writes the ticket of the present attempt into a record.
func (a activity) writeAsk(r *msg.Record) {
	note := msg.Note{Since: a.Seniority(), Again: a.Attempt > 1 || a.ticket != nil || a.inherited}
	note.Again = note.Again || (len(r.Discarded) > 0 && len(r.DeadLetters) == 0) // a redelivery must not supersede newer work
	if a.Attempt == 1 {
		note.Since = max(a.Asked, a.Due)
	}
	a.p.tickets.writeTicket(r, a.i, msg.Ticket{Claim: *a.Claim, Task: a.Name(), Activity: a.Activity, Attempt: a.Attempt}, note)
}

// linkTickets gives the tickets that a record has added to their tasks.
func (f folding) linkTickets() {
	for n := range f.r.Tickets {
		if name := f.r.Tickets[n].Name; name.Run == f.r.Index {
			t := f.i.ticket(name)
			t.task = f.i.task(t.Task)
			if t.task != nil {
				t.task.ticket = t
			}
		}
	}
}

// answerAttempt processes the answer of a queue to the ticket of an attempt.
func (q permits) answerAttempt(t *ticket, m *msg.Message, note *msg.Note) {
	p, i := q.p, q.i
	r := p.tickets.ticketRecord(i.ref)
	a := activity{t.task, i, p}
	r.Consumed = append(r.Consumed, m.ID)

	switch {
	case t.task == nil || i.task(t.Task) != t.task || a.isLate() || a.isClosed():
		// The permit is not wanted any more. The release is in this record, or a crash
		// would leave a ticket that waits for a second answer.
		p.tickets.writeRelease(r, t)
		p.commit(r)
	case a.awaitsStop():
		// The deadline of its scope has passed, but the stop needs a turn of the run. An
		// attempt that began meanwhile would take effect too late.
		p.tickets.writeRelease(r, t)
		p.commit(r)
		p.timers.Disarm(a.timer)
		a.scheduleAt(p.now.Add(overduePause))
	case m.Handler == msg.PermitRefuse:
		p.tickets.writeEnd(r, t)
		a.endIn(r, a.withImpact(a.orUnknown(note.Err).WithImpact(msg.ImpactNone)))
	default:
		r.Tickets = append(r.Tickets, t.Ticket)
		r.Tickets[0].Granted, r.Tickets[0].TellAfter = true, note.TellAfter
		p.commit(r)

		p.timers.Disarm(a.timer)
		a.timer = nil
		a.inherited = false
		t.inUse = true
		t.weight = note.Weight
		a.perform(r.Index)
	}
}

// inherit hands a granted attempt of an earlier owner to a runner, which adopts it or reports its end.
func (q permits) inherit(t *ticket) {
	p, i := q.p, q.i
	t.inUse, t.hold = true, p.now.Add(inheritedHold)
	if t.task != nil {
		t.task.inherited = !invariant.Mutated(invariant.RepeatUnderPermit)
		activity{t.task, i, p}.perform(i.index)
		if t.task.StoppedAt != 0 {
			runRecord{p: p, i: i}.closeActivities([]*task{t.task}, true)
		}
		return
	}
	ended := msg.Task{Run: t.Task.Run, Step: t.Task.Step, Activity: t.Activity, Attempt: t.Attempt}
	p.out.perform(&msg.TaskRun{Target: i.ref, Task: ended, Ticket: new(t.Ticket), Inherited: true, Unwanted: true}, i.index)
}

// noteUse processes the report of a runner on a permit. Repeats change nothing.
func (q permits) noteUse(o *msg.TaskOutcome) {
	p, i := q.p, q.i
	use := o.Use
	t := i.ticket(use.Ticket)
	if t == nil || !t.inUse {
		return
	}

	if use.Began && o.Fault == "" {
		t.began = p.now.Add(-use.Ago)
		if use.Ago == 0 {
			t.began = msg.Never // an unknown start counts from the release
		}
	}
	if !use.Ended {
		r := p.tickets.ticketRecord(i.ref)
		p.tickets.tellQueue(r, &t.Ticket, msg.QueueBegan, p.tickets.useOf(t), msg.Marks{})
		p.commit(r)
		return
	}

	x := t.task
	t.inUse, t.task = false, nil
	if !use.Alone {
		t.hold = 0
		p.tickets.releaseAt(i, t, p.now.Add(releaseWait))
		return
	}

	p.tickets.releaseAt(i, t, max(t.hold, atOnce))
	if x != nil && x.running && i.task(t.Task) == x { // the attempt is gone without an outcome
		x.noteReturn(&p.timers)
		x.lost = x.lost || use.Began
		if x.lost && x.IsRemoteRepeat() {
			activity{x, i, p}.recordLostAttempt()
		}
		activity{x, i, p}.scheduleAt(atOnce)
	}
}

// spendTicket notes that an attempt no longer wants its permit, which is released once no function uses it.
func (a activity) spendTicket() {
	t := a.wanted()
	if t == nil {
		return
	}
	t.task = nil
	if !t.inUse || invariant.Mutated(invariant.ReleaseAtInterrupt) {
		a.p.tickets.releaseAt(a.i, t, atOnce)
	}
}

// releaseAt releases a ticket at a time, unless a record does so before.
func (k *ticketBook) releaseAt(i *instance, t *ticket, due msg.Time) {
	k.timers.Disarm(t.timer)
	t.timer = k.timers.Arm(due, func(*Partition) {
		t.timer = nil
		r := k.ticketRecord(i.ref)
		k.writeRelease(r, t)
		k.log.commit(r)
	})
}

// releaseEnded adds the release of a task's ticket to the record that ends its attempt, unless a function
// may still use the permit. The task may be nil.
func (k *ticketBook) releaseEnded(r *msg.Record, i *instance, x *task) {
	if x == nil || x.ticket == nil {
		return
	}
	if t := x.ticket; i.ticket(t.Name) == t && !t.inUse && t.hold <= k.now {
		k.writeRelease(r, t)
	}
}
