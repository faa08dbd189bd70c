package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/attempts"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Recover starts a partition after Load and Apply, and continues all work that was in
// progress. Interrupted contains the inputs whose handlers ran when the process ended
// without stopping; each has made one more attempt.
func (p *Partition) Recover(now msg.Time, epoch msg.Epoch, interrupted []msg.Fingerprint, out *Output) {
	p.beginStep(now, out)
	invariant.Check(p.runs.len() == 0, "recovered twice")
	p.channels.EndReplay()
	if invariant.Mutated(invariant.ForgetAnswers) {
		p.answers = answers.New(&p.config.Limits)
	}
	p.started = p.now
	mustRecord := p.deployRetentions()
	if p.cache != nil {
		p.cache.beginReview()
		p.cache.beginIndexes()
	}
	p.deployTTLs()
	if mustRecord {
		p.recordExpiry()
	}
	var busy []*instance
	p.instances.order.Scan(func(i *instance) bool {
		if i.owned != nil || i.kind != nil && i.kind.IdleTTL > 0 {
			busy = append(busy, i)
		}
		return true
	})
	p.countInterrupted(epoch, interrupted, busy)
	for _, i := range busy {
		p.recoverInstance(i)
	}
	for _, i := range busy {
		if i.hasWideLine() {
			line{p, i.ref}.restore(i)
		}
	}
	if p.cache != nil && !p.inactive {
		p.builder.startBuilds()
	}
	p.deadlocks.watchQueues()
	p.checks.done = p.stats.Workflows == 0
	p.deliverOutboxes()
	p.out = nil
}

func (p *Partition) deliverOutboxes() {
	for i := range p.channels.Outboxes {
		p.deliverOutbox(msg.Partition(i))
	}
}

// countInterrupted records an attempt of each interrupted input, and deletes the counts of
// inputs that are consumed.
func (p *Partition) countInterrupted(epoch msg.Epoch, interrupted []msg.Fingerprint, busy []*instance) {
	if p.inactive || len(interrupted) == 0 && p.attempts.Len() == 0 {
		return
	}
	accepted := map[msg.Fingerprint]bool{}
	for _, i := range busy {
		if i.owned != nil {
			for a := range i.owned.inbox.All() {
				accepted[p.fingerprint(&input{message: a.message, inbox: a.id})] = true
			}
		}
	}
	r := p.record(msg.RecordEpoch)
	r.Epoch = epoch
	// A count may be older than the record that consumed its input. The log shows that only
	// for messages; a request from outside may still be repeated.
	p.attempts.Interrupt(r, interrupted, func(f msg.Fingerprint) bool {
		inInbox, source, number, known := attempts.Origin(f)
		return known && p.cache.isWhole() && !accepted[f] && (inInbox || source < len(p.channels.Consumed) && p.channels.Consumed[source].Has(number))
	})
	if len(r.Attempts) > 0 {
		p.commit(r)
	}
}

// recoverInstance arms the timers of an instance. Its inbox is queued later: by a tick, or
// by the first input that has to wait behind it. So a million inboxes do not become a
// million runs at once.
func (p *Partition) recoverInstance(i *instance) {
	if p.armTTL(i); p.cache != nil {
		p.cache.checkDue(i)
		p.cache.checkListing(i)
	}
	if i.owned == nil {
		return
	}
	overdue := false
	for r := range i.owned.reminders.All() {
		p.armReminder(i, r)
		overdue = overdue || r.Due <= p.now
	}
	permits{p, i}.recoverTickets()
	for t := range i.owned.tasks.All() {
		if !t.running {
			t.inherited = t.Once == msg.OnceBegun || t.Once == 0 && t.Due <= p.started
			activity{t, i, p}.scheduleAt(max(t.Due, atOnce))
		}
	}
	sleeps := i.isDue()
	p.deadlocks.watchCallers(i)
	early := false
	for a := range i.owned.inbox.All() {
		if a.isDelayed() {
			p.armDelayed(a) // also if it is due: timers keep the order
			overdue = overdue || a.message.NotBefore <= p.now
			early = early || i.takesEarly(a)
		} else {
			sleeps = true
		}
	}
	if early {
		p.timers.Arm(atOnce, func(p *Partition) { p.takeDelayedStart(i) })
	}
	if sleeps || overdue {
		i.owned.asleep = true
		p.inboxes.asleep.Push(i)
	}
}

// queueInbox adds the inbox of an instance to its queue, once after a start.
func (p *Partition) queueInbox(i *instance) {
	if i.owned == nil || !i.owned.asleep {
		return
	}
	i.owned.asleep = false
	backlog{p, i}.queue()
}

// backlog restores the queue of an instance after a start. It orders the inputs by the times at
// which they first entered the queue: that of its acceptance for a message, and the due time for
// a delayed message or a reminder (docs/adr/0114).
type backlog struct {
	p *Partition
	i *instance
}

// overdue is a delayed message or a reminder whose time has come, and whose timer has not fired.
type overdue struct {
	due      moment
	message  *accepted
	reminder *reminder
}

// resume queues the backlog before a timer of the instance fires, if that has not happened yet.
func (b backlog) resume() {
	if b.i.owned.asleep {
		b.p.queueInbox(b.i)
		b.p.startNext(b.i)
	}
}

// queue queues the messages of the inbox and the timers that are due, in their order. A timer may
// have waited in the queue before the start, so it must precede a new message.
func (b backlog) queue() {
	timers := b.overdueTimers()
	for a := range b.i.owned.inbox.All() {
		if !a.isDelayed() && a.input == nil {
			timers = b.queueUntil(timers, moment{a.since, a.id})
			b.p.pushInput(b.p.acceptedInput(a))
		}
	}
	b.queueUntil(timers, moment{time: msg.Never})
}

// overdueTimers returns the timers of the instance that are due, in the order in which they became so.
func (b backlog) overdueTimers() (list []overdue) {
	for r := range b.i.owned.reminders.All() {
		if r.timer != nil && !r.queued && r.Due <= b.p.now {
			due := moment{time: r.Due}
			if r.late != nil && b.i.workflow() == nil { // a timeout counts from its time, even if a local step has delayed its record
				due = *r.late
			}
			list = append(list, overdue{due: due, reminder: r})
		}
	}
	for a := range b.i.owned.inbox.All() {
		if a.timer != nil && a.message.NotBefore <= b.p.now {
			list = append(list, overdue{due: moment{time: a.message.NotBefore}, message: a})
		}
	}
	slices.SortStableFunc(list, func(x, y overdue) int { return x.due.compare(y.due) })
	return list
}

// queueUntil queues the timers that were due before a moment, and returns the others.
func (b backlog) queueUntil(timers []overdue, until moment) []overdue {
	p := b.p
	for ; len(timers) > 0 && timers[0].due.compare(until) < 0; timers = timers[1:] {
		if r := timers[0].reminder; r != nil {
			p.timers.Disarm(r.timer)
			r.timer = nil
			p.pushInput(p.newInput(b.takeReminder(r)))
			continue
		}
		a := timers[0].message
		p.timers.Disarm(a.timer)
		a.timer = nil
		p.pushInput(p.acceptedInput(a))
	}
	return timers
}

// isDelayed reports whether a message was accepted before its time.
func (a *accepted) isDelayed() bool { return a.message.NotBefore > a.since }

// queueNextInbox queues the next inbox after a start, and starts its first input. It
// reports false if all inboxes are queued.
func (p *Partition) queueNextInbox() bool {
	if p.inboxes.asleep.Len() == 0 {
		return false
	}
	if i := p.inboxes.asleep.Pop(); i.owned.asleep {
		p.queueInbox(i)
		p.startNext(i)
	}
	return true
}
