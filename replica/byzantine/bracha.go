package byzantine

import (
	"slices"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/codec"
)

// Phase is the kind of a Message.
type Phase string

// The phases, in their order.
const (
	Initial Phase = "initial"
	Echo    Phase = "echo"
	Ready   Phase = "ready"
)

// Message is a message of Bracha.
type Message[V comparable] struct {
	Phase Phase
	Value V
}

// Bracha broadcasts one value (Bracha, "Asynchronous Byzantine agreement protocols", 1987). All
// honest nodes deliver the same value, or none does; an honest sender's value is delivered. It
// keeps two votes for each node. It assumes that honest nodes lose no messages and do not
// restart; All assumes neither.
type Bracha[V comparable] struct {
	nodes     []replica.ID
	sender    replica.ID
	broadcast func(Message[V])
	deliver   func(V)
	sent      map[Phase]V
	votes     map[Phase]map[replica.ID]string // encoded, of the phases that still matter
}

// NewBracha returns a node's part in the broadcast of a sender.
func NewBracha[V comparable](c *replica.Context, sender replica.ID, deliver func(V)) *Bracha[V] {
	b := newBracha(c.Nodes(), sender, deliver)
	b.broadcast = replica.NewLink(c, b.receive).Broadcast
	c.Bound("votes", 2*len(b.nodes), func() int { return len(b.votes[Echo]) + len(b.votes[Ready]) })
	return b
}

func newBracha[V comparable](nodes []replica.ID, sender replica.ID, deliver func(V)) *Bracha[V] {
	return &Bracha[V]{nodes, sender, nil, deliver, map[Phase]V{}, map[Phase]map[replica.ID]string{Echo: {}, Ready: {}}}
}

// Send broadcasts the value. Only the first call at the sender has an effect. The node stops if the
// encoded value is larger than EntryBytesMax.
func (b *Bracha[V]) Send(value V) {
	if _, fits := encode(value); !fits {
		panic("the value is larger than byzantine.EntryBytesMax: broadcast its hash")
	}
	b.sendOnce(Initial, value)
}

func encode(value any) (text string, fits bool) {
	encoded, err := codec.Append(nil, value)
	return string(encoded), err == nil && len(encoded) <= EntryBytesMax
}

func (b *Bracha[V]) sendOnce(phase Phase, value V) {
	if _, sent := b.sent[phase]; !sent {
		b.sent[phase] = value
		b.broadcast(Message[V]{phase, value})
	}
}

func (b *Bracha[V]) receive(from replica.ID, m Message[V]) {
	vote, fits := encode(m.Value)
	if !fits {
		return // from a liar
	}
	if m.Phase == Initial && from == b.sender {
		b.sendOnce(Echo, m.Value)
	}
	votes, count, n := b.votes[m.Phase], 0, len(b.nodes)
	if _, voted := votes[from]; voted || votes == nil || !slices.Contains(b.nodes, from) {
		return
	}
	votes[from] = vote
	for _, other := range votes {
		if other == vote {
			count++
		}
	}
	if count >= quorumOf(n) || m.Phase == Ready && count > liarsAmong(n) {
		delete(b.votes, Echo)
		b.sendOnce(Echo, m.Value)
		b.sendOnce(Ready, m.Value)
	}
	if m.Phase == Ready && count > 2*liarsAmong(n) {
		delete(b.votes, Ready)
		b.deliver(m.Value)
	}
}
