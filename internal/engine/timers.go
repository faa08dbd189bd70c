package engine

import (
	"encoding/binary"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/timers"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// timer calls a function with the partition at a set time. Timers are volatile: Recover
// derives them from the durable state.
type timer = timers.Timer[*Partition]

// tickBatch bounds the timers that one tick fires. After a long stop many are due, and
// other commands run between two ticks.
const tickBatch = 64

// stepTick fires timers that are due, accepts messages that have waited long, and records
// acknowledgements that no other record contains.
func (p *Partition) stepTick(*msg.Command) {
	if p.inactive {
		return
	}
	p.stopLeftovers()
	for count := 0; count < tickBatch && !p.runs.isFull() && !p.isStepFull() && p.queueNextInbox(); count++ {
	}
	for count := 0; count < tickBatch && !p.runs.isFull() && !p.isStepFull(); count++ {
		t := p.timers.Pop(p.now)
		if t == nil {
			break
		}
		t.Fire(p)
	}
	p.acceptWaiting()
	if due := p.channels.AckDue(); due > 0 && p.now >= due {
		p.commit(p.record(msg.RecordAck))
	}
}

// atOnce is a time that has always passed.
const atOnce msg.Time = 1

// NextDue returns the time at which the partition needs a CommandTick, or 0 for none.
func (p *Partition) NextDue() (due msg.Time) {
	switch full := p.runs.isFull(); {
	case p.inactive: // only its cache has work
	case len(p.channels.Blocked) > 0 || p.leftovers.Len() > 0 || p.inboxes.asleep.Len() > 0 && !full:
		return atOnce
	case !full: // otherwise the end of a run lets timers fire
		if due = p.timers.Next(); due == msg.Never {
			due = 0
		}
	}
	if p.cache != nil && (p.cache.mayTend() || !p.holding.IsEmpty()) {
		cacheDue := p.cache.tickDue()
		if cacheDue == atOnce || p.holding.mayResume() {
			return atOnce
		}
		due = earlier(due, earlier(cacheDue, p.holding.RetryDue()))
	}
	if p.inactive {
		return due
	}
	due = earlier(due, p.channels.AckDue())
	if oldest := p.aging.First(); oldest != nil {
		due = earlier(due, p.acceptDue(oldest))
	}
	return due
}

// earlier returns the earlier of two times. Zero means never.
func earlier(a, b msg.Time) msg.Time {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// armReminder arms the timer of a reminder.
func (p *Partition) armReminder(i *instance, r *reminder) {
	due := r.Due
	if invariant.Mutated(invariant.EarlyFire) {
		due -= due % msg.Time(time.Second)
	}
	r.timer = p.timers.Arm(due, func(p *Partition) {
		backlog{p, i}.resume()
		p.fireReminder(i, r)
	})
}

// fireReminder queues the message of a reminder. The record that consumes the message
// deletes the reminder or sets its next time, so a crash before that makes it due again.
func (p *Partition) fireReminder(i *instance, r *reminder) {
	r.timer = nil
	if i.reminder(r.Name) != r || r.queued {
		return
	}
	backlog{p, i}.recallOverdue(r)
	m := backlog{p, i}.takeReminder(r)
	p.enqueue(p.newInput(m))
	if invariant.Mutated(invariant.DoubleFire) {
		p.enqueue(p.newInput(m))
	}
}

// takeReminder marks a reminder as queued, and returns its message.
func (b backlog) takeReminder(r *reminder) *msg.Message {
	r.queued = true
	due, ref := binary.BigEndian.AppendUint64(nil, uint64(r.Due)), b.i.ref
	return &msg.Message{
		Kind: msg.MessageTimer, Target: ref, Handler: r.Handler, Payload: r.Payload, Reminder: r.Name, NotBefore: r.Due, Traceparent: r.Traceparent,
		Invocation: b.p.derivedInvocation(msg.FingerprintOf([]byte("reminder"), []byte(ref.Namespace), []byte(ref.Kind),
			[]byte(ref.Key), []byte(r.Name), due)),
	}
}

// armDelayed arms the timer of an accepted message that is not due yet.
func (p *Partition) armDelayed(a *accepted) {
	a.timer = p.timers.Arm(a.message.NotBefore, func(p *Partition) {
		backlog{p, p.instances.get(a.message.Target)}.resume()
		if a.timer != nil { // otherwise the backlog had it
			p.queueDelayed(a)
		}
	})
}

// armTTL arms the timer that deletes an idle entity or an ended workflow, or that begins a
// scheduled run.
func (p *Partition) armTTL(i *instance) {
	if w := i.workflow(); w != nil && w.Scheduled() && (!i.hasEndedRun() || w.Due <= i.retainedUntil(&p.config.Limits, &p.expiry)) {
		p.armStart(i, w.Due)
		return
	} else if w != nil {
		p.armRetention(i)
		return
	}
	if i.kind == nil || i.kind.IdleTTL <= 0 || !i.exists || i.ensureOwned().ttl != nil {
		return
	}
	p.armTTLAt(i, i.idleUntil(&p.present))
}

// armTTLAt arms the timer that deletes an idle entity.
func (p *Partition) armTTLAt(i *instance, due msg.Time) {
	i.owned.ttl = p.timers.Arm(due, func(p *Partition) {
		i.owned.ttl = nil
		p.expireEntity(i)
	})
}

// expireEntity deletes an entity that has been idle for its TTL. It arms the timer again if
// the entity was used meanwhile, or still has something to do.
func (p *Partition) expireEntity(i *instance) {
	switch {
	case !i.exists:
	case i.idleUntil(&p.present) > p.now:
		p.armTTLAt(i, i.idleUntil(&p.present))
	case i.owned.asleep || i.live != nil && (i.live.running != nil || i.live.waiting() > 0) || p.locks.IsHeld(i.ref):
		p.armTTLAt(i, p.now.Add(i.kind.IdleTTL))
	default:
		r := p.recordOf(i)
		r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangeDelete})
		p.commit(r)
		p.releaseInstance(i)
	}
}

// armRetention arms the timer that deletes the oldest ended run of a workflow.
func (p *Partition) armRetention(i *instance) {
	if i.owned.ttl != nil || !i.hasEndedRun() || i.owesMessages() {
		return
	}
	i.owned.ttl = p.timers.Arm(i.retainedUntil(&p.config.Limits, &p.expiry), func(p *Partition) {
		i.owned.ttl = nil
		p.expireRun(i)
	})
}

// forgetWorkflow deletes an ended workflow. If its kind has tombstones, the header stays,
// without the result.
func (p *Partition) forgetWorkflow(i *instance) {
	r := p.recordOf(i)
	if w := i.workflow(); i.retention(&p.config.Limits, &p.expiry).Tombstones {
		r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangeClear, Field: msg.JournalField})
		i.dropCarried(r)
		i.dropRequests(r)
		r.Workflow = &msg.Workflow{Run: w.Run, Status: w.Status, Input: w.Input, CodeVersion: w.CodeVersion,
			StartedAt: w.StartedAt, EndedAt: w.EndedAt, Tombstone: true}
		r.Workflow.SetLineage(msg.Lineage{Earlier: w.LineageOrZero().Earlier})
	} else {
		r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangeDelete})
	}
	p.commit(r)
	p.releaseInstance(i)
	p.takeDelayedStart(i)
}

// expires reports whether an instance is an entity with a TTL.
func (i *instance) expires() bool { return i.exists && i.kind != nil && i.kind.IdleTTL > 0 }

// An entity with a TTL records a turn that changes nothing if its last record is older than a
// part of the TTL. A start adds that time to the TTL, in place of the turns that it has
// forgotten (docs/adr/0114).
const (
	useSlackParts = 8         // so an entity that is only read writes at most 8 records in a TTL,
	useSlackMax   = time.Hour // or one in an hour
)

// useRecordedUntil returns the time up to which the last record of an entity with a TTL stands for later turns.
func (i *instance) useRecordedUntil() msg.Time {
	return i.touched.Add(min(i.kind.IdleTTL/useSlackParts, useSlackMax))
}

// mustRecordUse reports whether a turn needs a record, even if it changes nothing.
func (i *instance) mustRecordUse(now msg.Time) bool { return i.expires() && now > i.useRecordedUntil() }

// idleUntil returns the end of an entity's TTL.
func (i *instance) idleUntil(p *present) msg.Time {
	last := max(i.touched, min(i.useRecordedUntil(), p.started))
	if i.owned != nil {
		last = max(last, i.owned.used)
	}
	return p.expiry.Gaps.After(p.idleSince(i.ref.Kind, last), i.kind.IdleTTL)
}

// useIndex returns the index of the record that must be durable before a turn without a record is answered, or 0.
func (i *instance) useIndex() msg.Index {
	if i.owned == nil {
		return 0
	}
	return i.owned.touchedBy
}

// noteUse sets the time of the latest run at an instance, which restarts its TTL. The time
// of a run that has written no record is lost when the process ends; see idleUntil.
func (i *instance) noteUse(now msg.Time) {
	if i.owned != nil {
		i.owned.used = now
	}
}
