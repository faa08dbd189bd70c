package broadcast

import (
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/paxos"
)

// retireSlots is the number of slots that retire together, since retiring visits all slots.
const retireSlots = 64

// order is a sequence of decisions. Each says up to where the senders' messages come next.
type order struct {
	slots   *replica.Each[uint64, *paxos.Paxos[counts]]
	store   *replica.Store[uint64]
	slot    uint64 // the first that is not delivered
	highest uint64 // the highest slot of a peer
}

// retiredAt returns the slot below which a node at a slot has retired all.
func retiredAt(slot uint64) uint64 { return (max(slot, Window) - Window) / retireSlots * retireSlots }

// NewTotal returns a broadcast that delivers in the same order at all nodes. The order is also
// causal. For progress it assumes, as package paxos does, that a majority answers in time.
func NewTotal[M any](c *replica.Context, deliver func(sender replica.ID, m M)) *Broadcast[M] {
	b := NewUniform(c, deliver)
	b.advance = b.deliverDecided
	b.order.store = replica.NewStore(c.In("order"), func(slot uint64) { b.order.slot = slot })
	b.order.slots = replica.NewEach(c.In("slot"), 2*(Window+retireSlots), func(c *replica.Context, _ uint64) *paxos.Paxos[counts] {
		return paxos.New(c, func(counts) {
			b.advance()
			b.forget()
		})
	})
	return b
}

func (b *Broadcast[M]) deliverDecided() {
	o := &b.order
	for slot, ok := o.slots.Try(o.slot); ok; slot, ok = o.slots.Try(o.slot) {
		ends, decided := slot.Decision()
		if !decided {
			b.propose(slot)
		}
		if !decided || !b.deliverUpTo(ends) {
			return
		}
		o.slot++
		o.store.Replace(o.slot)
		if below := retiredAt(o.slot); below > o.slots.Retired() {
			o.slots.Retire(below)
		}
	}
}

// propose proposes only safe messages, so each node can get all that a decision names.
func (b *Broadcast[M]) propose(slot *paxos.Paxos[counts]) {
	ends := counts{}
	for _, id := range b.context.Nodes() {
		for s, number := b.streams[id], b.streams[id].next; b.safe(s.entries[number]); number++ {
			ends[id] = number + 1
		}
	}
	if len(ends) > 0 {
		slot.Propose(ends)
	}
}

// deliverUpTo reports false if a message has not arrived yet.
func (b *Broadcast[M]) deliverUpTo(ends counts) bool {
	for _, id := range b.context.Nodes() {
		for s := b.streams[id]; s.next < ends[id]; {
			if s.entries[s.next] == nil {
				return false
			}
			b.release(s.entries[s.next].message)
		}
	}
	return true
}
