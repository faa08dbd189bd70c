package engine

import (
	"github.com/holdfast-io/holdfast/internal/engine/deadlock"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file brings the invocations of services into the searches that queues begin. The journal of an invocation does
// not name the steps that it awaits, so a search gets them by a read of the program. One that waits for the key of an
// object waits for a line of that object, and the line for msg.PermitOfKey. See docs/adr/0151.

// invocationEntriesMax bounds the journal that such a read folds, in some milliseconds.
const invocationEntriesMax = 2000

// isSuspended reports whether an instance is an invocation that only a result can continue. It may be nil.
func (i *instance) isSuspended() bool {
	if i == nil || !i.kind.isForeign() || i.workflow() == nil {
		return false
	}
	w := i.workflow()
	waits := w.Status == msg.WorkflowRunning && !w.Paused && !w.Queued && len(w.Begin) == 0
	return waits && i.owned.tasks.Len() == 0 && !i.owned.asleep && (i.live == nil || i.live.idle())
}

// followsInvocations reports whether a search has begun at a permit, or continues one that has. Other searches end at
// an invocation, so services pay for none without a full queue.
func (d *deadlocks) followsInvocations(s *msg.Search) bool {
	return len(s.Waits) == 0 || s.Waits[0].Party.Permit > 0 || d.p.kinds[s.Waits[0].Party.Ref.Kind].isForeign()
}

// readInvocation requests the wait of a party if it is a suspended invocation, and reports whether it is.
func (d *deadlocks) readInvocation(party msg.Party, s *msg.Search) bool {
	p := d.p
	if party.Run == 0 || !p.kinds[party.Ref.Kind].isForeign() || !d.followsInvocations(s) {
		return false
	}
	i := p.findInstance(party.Ref)
	if !i.isSuspended() || i.workflow().Run != party.Run || i.entries() > invocationEntriesMax {
		return false
	}
	own := &queueRead{queue: party.Ref, search: s, entries: i.entries()}
	q := request{Request: &msg.Request{Target: party.Ref}, p: p, waiter: own}
	turn := q.beginRead(i, nil, nil)
	turn.Message.Handler, turn.Workflow, turn.Direct = msg.QueueBlockers, i.workflow(), false
	p.out.run(turn)
	return true
}

// waitOfInvocation returns the wait that a read has found, unless the invocation has changed since.
func (d *deadlocks) waitOfInvocation(party msg.Party, entries int, b *msg.Blockers) msg.Wait {
	i := d.p.instances.get(party.Ref)
	if !i.isSuspended() || i.workflow().Run != party.Run || i.entries() != entries {
		return msg.Wait{Party: party}
	}
	w := i.workflow()
	wait := msg.Wait{Party: party, For: b.Parties, Began: w.StartedAt, Stamp: uint64(entries)}
	d.askPlaces(i, b.Steps)
	for _, step := range b.Steps {
		at, known := d.places.At(deadlock.Thing{Run: i.holder(w), Step: step})
		if !known {
			return msg.Wait{Party: party}
		}
		wait.For = append(wait.For, at)
	}
	return wait
}

// continueAtInvocation begins a search at an invocation that has got a place for which a search has just asked.
func (d *deadlocks) continueAtInvocation(i *instance) {
	w := i.workflow()
	if i.isSuspended() && d.places.IsRecent(askedPlaces(i), d.p.now, waitPatience) {
		d.continueSearch(deadlock.SearchFrom(msg.Party{Ref: i.ref, Run: w.Run}), i.ref)
	}
}
