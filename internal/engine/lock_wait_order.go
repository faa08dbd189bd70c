package engine

import (
	"cmp"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file makes the order in which inputs wait for a lock durable.

// line has the inputs that wait at a key which a run holds or has requested. They are in the queues of the key's owner
// and of the instances that its lock covers. See docs/design/locks.md#a-place-at-a-lock-is-recorded-at-once.
//
// Invariants:
//
//  1. The step in which a message joins a line accepts it, after the messages before it. So the inboxes have the order
//     of the line. Only a full step leaves that to a later one.
//  2. A request for locks or an event is then in the inbox of the key at which it waits.
//  3. After a start, no request gets the lock before all queues of its line are restored.
type line struct {
	p   *Partition
	key msg.Ref
}

// keepPlace makes the place of an input durable, if it has just joined a line. No record can keep that of a client's
// call, and the messages of a holder need none.
func (in *input) keepPlace(p *Partition) {
	key := p.locks.KeyOf(in.target.ref)
	if in.external || key.Covers(in.message, in.reads()) {
		return
	}

	l := line{p, p.locks.Of(in.target.ref)}
	if key.IsLocked() || (p.locks.Requests > 0 && p.instances.get(l.key).lockRequests() > 0) {
		l.accept()
	}
}

// accept accepts the messages that have come since its last call, in their order.
func (l line) accept() {
	room := acceptBytesMax
	for _, in := range l.newcomers() {
		if room <= 0 || l.p.isStepFull() {
			return
		}
		in.target.live.placed = in.order
		switch {
		case in.queued && in.message.Target != in.target.ref && !in.external && !in.recorded:
			room -= in.message.Size()
			visit{in, l.p}.acceptHere()
		case in.aging.Listed():
			l.p.acceptInput(in, &room)
		}
	}
}

// newcomers returns the inputs that accept has not seen, in their order. A running one counts, since a crash repeats it.
func (l line) newcomers() (list []*input) {
	for _, i := range l.instances() {
		if r := i.live.running; r != nil && r.input != nil && r.input.order > i.live.placed {
			list = append(list, r.input)
		}
		for n := i.live.queue.Len() - 1; n >= 0 && (*i.live.queue.At(n)).order > i.live.placed; n-- {
			list = append(list, *i.live.queue.At(n))
		}
	}
	slices.SortFunc(list, func(a, b *input) int { return cmp.Compare(a.order, b.order) })
	return list
}

// instances returns the instances of the line that have a queue.
func (l line) instances() []*instance {
	list := slices.Collect(l.p.coveredInstances(l.key))
	if owner := l.p.instances.get(l.key); owner != nil && !slices.Contains(list, owner) {
		list = append(list, owner)
	}
	return slices.DeleteFunc(list, func(i *instance) bool { return i.live == nil })
}

// acceptHere moves a visit into the inbox of its present key, as if it had come from another partition.
func (v visit) acceptHere() {
	p := v.p
	r := p.record(msg.RecordAccept)
	if v.inbox > 0 {
		r.Instance = v.message.Target
		r.Finished = append(r.Finished, v.inbox)
	} else {
		p.aging.Remove(&v.aging)
		r.Consumed = append(r.Consumed, v.message.ID)
	}
	v.message = new(*v.message)
	v.message.Target = v.target.ref
	v.inbox = p.index + 1
	r.Accepted = v.message
	p.commit(r)
	v.target.owned.inbox.Last().input = v.input
}

// hasWideLine reports whether the inbox of an instance has a request for a lock that covers other instances.
func (i *instance) hasWideLine() bool {
	if i.owned == nil || (i.kind != nil && !i.kind.coversOthers) {
		return false
	}
	for a := range i.owned.inbox.All() {
		if a.message.Kind == msg.MessageLockRequest {
			return true
		}
	}
	return false
}

// restore queues all inboxes of a line after a start. Each by itself would not know its place among the others.
func (l line) restore(owner *instance) {
	p := l.p
	for ref := range p.locks.Members(l.key) {
		if i := p.findInstance(ref); i != nil {
			p.queueInbox(i)
		}
	}
	p.queueInbox(owner)
	l.renumber()
	owner.live.retryAt = msg.Never // the inputs before the first request have to begin first
	p.timers.Arm(atOnce, func(p *Partition) {
		if owner.live != nil {
			owner.live.retryAt = 0
		}
		p.resumeInputsAt(l.key)
	})
}

// renumber gives the inputs of all queues the order in which they first came. Each queue has that order already.
func (l line) renumber() {
	type arrival struct {
		in *input
		at moment
	}

	var all []arrival
	for _, i := range l.instances() {
		var latest moment
		for n := range i.live.queue.Len() {
			in := *i.live.queue.At(n)
			at := moment{time: in.message.NotBefore}
			if a := i.owned.inbox.Get(in.inbox); a != nil && !a.isDelayed() {
				at = moment{a.since, a.id}
			}

			// An input never counts as older than one before it, so the sort keeps the order within each queue.
			if at.compare(latest) > 0 {
				latest = at
			}
			all = append(all, arrival{in, latest})
		}
	}

	slices.SortStableFunc(all, func(a, b arrival) int { return a.at.compare(b.at) })
	for _, one := range all {
		l.p.queues.arrivals++
		one.in.order = l.p.queues.arrivals
	}
}
