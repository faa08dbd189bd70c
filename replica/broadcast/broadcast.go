// Package broadcast delivers each node's messages at all nodes, in one of four orders.
//
// Assumes: a message that is sent often enough arrives. Nodes may crash and restart, but keep
// their disks and do not lie. In the end a majority stays up, and is not Behind.
//
// Guarantees:
//
//  1. A node delivers only messages that were sent, and each once. The mark of a delivery is
//     durable together with the writes of the callback.
//  2. If a message's sender stays up, or any node delivers it, then all nodes that stay up and
//     are not Behind deliver it.
//  3. The order is the one that the constructor names.
//
// Bounds: for each sender, Window messages that await their delivery, and Window delivered ones
// for nodes that lack them; four records for each of these. NewTotal adds 2,176 slots.
package broadcast

import (
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

const (
	// Window is the number of one sender's messages that a node may miss and still catch up.
	Window = 1024
	// pendingMax bounds a node's own messages that await their delivery, well within a Window.
	pendingMax = Window / 4
	// retryDelay is many round trips in a data centre.
	retryDelay = 100 * time.Millisecond
	// retriesMax bounds one sender's messages that a peer gets again after each retryDelay.
	retriesMax = 128
)

// counts has a number of first messages for each sender.
type counts map[replica.ID]uint64

type message[M any] struct {
	Sender replica.ID
	Number uint64 // from 0
	After  counts // these are delivered first
	Body   M
}

// packet says that a node has stored a message.
type packet[M any] struct {
	Message message[M]
	Retry   bool   // asks for an answer
	Oldest  uint64 // the node has forgotten this sender's earlier messages
	Slot    uint64 // the node's place in a total order
}

// Broadcast stores and relays each message, and delivers it when a majority has done so.
type Broadcast[M any] struct {
	context  *replica.Context
	link     *replica.Link[packet[M]]
	store    *replica.Store[record[M]]
	timer    *replica.Timer
	deliver  func(replica.ID, M)
	after    func() counts // for the next own message
	advance  func()        // delivers all that the order allows
	streams  map[replica.ID]*stream[M]
	retries  map[replica.ID]int // for the next retry; none for a silent peer
	order    order
	records  int
	retrying bool
}

// stream has the messages of one sender.
type stream[M any] struct {
	oldest, next, end uint64 // forgotten below oldest, delivered below next, absent from end on
	forgotten         uint64 // the highest oldest of a peer
	entries           map[uint64]*entry[M]
}

type entry[M any] struct {
	message   message[M]
	holders   map[replica.ID]bool
	delivered bool
}

// NewUniform returns a broadcast in which no message waits for another.
func NewUniform[M any](c *replica.Context, deliver func(sender replica.ID, m M)) *Broadcast[M] {
	b := &Broadcast[M]{context: c, deliver: deliver, streams: map[replica.ID]*stream[M]{}, retries: map[replica.ID]int{}}
	b.after, b.advance = func() counts { return nil }, b.deliverReady
	for _, id := range c.Nodes() {
		s := &stream[M]{entries: map[uint64]*entry[M]{}}
		b.streams[id] = s
		c.Bound("messages of "+id.String(), 2*Window, func() int { return len(s.entries) })
	}
	b.link, b.timer = replica.NewLink(c, b.receive), replica.NewTimer(c, b.retry)
	b.store = replica.NewStore(c, b.apply)
	c.Bound("records", 8*Window*len(c.Nodes()), func() int { return b.records })
	b.forget()
	return b
}

// NewFIFO returns a broadcast that delivers each sender's messages in the order of their sending.
func NewFIFO[M any](c *replica.Context, deliver func(sender replica.ID, m M)) *Broadcast[M] {
	b := NewUniform(c, deliver)
	b.after = func() counts { return counts{c.Self(): b.streams[c.Self()].end} }
	return b
}

// NewCausal returns a broadcast that delivers a message after all that its sender had sent or
// delivered before.
func NewCausal[M any](c *replica.Context, deliver func(sender replica.ID, m M)) *Broadcast[M] {
	b := NewUniform(c, deliver)
	b.after = func() counts {
		after := counts{}
		for id, s := range b.streams {
			after[id] = s.next
		}
		after[c.Self()] = b.streams[c.Self()].end
		return after
	}
	return b
}

// Send broadcasts a message. It sends nothing and reports false while 256 are pending.
func (b *Broadcast[M]) Send(m M) bool {
	s := b.streams[b.context.Self()]
	if s.end-s.next >= pendingMax {
		return false
	}
	b.relay(message[M]{b.context.Self(), s.end, b.after(), m})
	return true
}

// Behind reports whether a peer has forgotten a message or a slot that this node needs. If that
// lasts, the node has failed. A log with snapshots has no such limit.
func (b *Broadcast[M]) Behind() bool {
	for _, id := range b.context.Nodes() {
		if s := b.streams[id]; s.next < s.forgotten && s.entries[s.next] == nil {
			return true
		}
	}
	return b.order.slot < retiredAt(b.order.highest)
}

func (b *Broadcast[M]) relay(m message[M]) {
	b.write(record[M]{Change: stored, Message: m})
	b.link.Broadcast(b.packet(m, false))
}

func (b *Broadcast[M]) packet(m message[M], retry bool) packet[M] {
	return packet[M]{m, retry, b.streams[m.Sender].oldest, b.order.slot}
}

func (b *Broadcast[M]) receive(from replica.ID, p packet[M]) {
	m, s := p.Message, b.streams[p.Message.Sender]
	s.forgotten, b.order.highest = max(s.forgotten, p.Oldest), max(b.order.highest, p.Slot)
	b.retries[from] = retriesMax
	switch {
	case m.Number >= s.next+Window:
	case m.Number >= s.next && s.entries[m.Number] == nil:
		b.relay(m)
	case p.Retry:
		b.link.Send(from, b.packet(m, false))
	}
	if e := s.entries[m.Number]; e != nil {
		wasSafe := b.safe(e)
		if e.holders[from] = true; !wasSafe && b.safe(e) {
			b.advance()
		}
		b.forget()
	}
}

// safe reports whether a majority has stored a message, so that it outlives any minority.
func (b *Broadcast[M]) safe(e *entry[M]) bool { return e != nil && len(e.holders) > len(b.streams)/2 }

func (b *Broadcast[M]) ready(e *entry[M]) bool {
	ready := b.safe(e) && !e.delivered
	for _, id := range b.context.Nodes() {
		ready = ready && b.streams[id].next >= e.message.After[id]
	}
	return ready
}

func (b *Broadcast[M]) deliverReady() {
	for again := true; again; {
		again = false
		for _, id := range b.context.Nodes() {
			for s, number := b.streams[id], b.streams[id].next; number < s.end; number++ {
				if e := s.entries[number]; b.ready(e) {
					b.release(e.message)
					again = true
				}
			}
		}
	}
}

func (b *Broadcast[M]) release(m message[M]) {
	b.write(mark[M](delivered, m.Sender, m.Number))
	b.deliver(m.Sender, m.Body)
}

func (b *Broadcast[M]) retryLater() {
	if !b.retrying {
		b.retrying = true
		b.timer.Set(retryDelay)
	}
}

// retry sends each node the oldest messages that it is not known to have. A silent node gets
// only one of each sender.
func (b *Broadcast[M]) retry() {
	defer clear(b.retries)
	b.retrying = false
	for _, sender := range b.context.Nodes() {
		s := b.streams[sender]
		for _, to := range b.context.Nodes() {
			for number, sent := s.oldest, 0; number < s.end && sent < max(b.retries[to], 1); number++ {
				if e := s.entries[number]; e != nil && !e.holders[to] {
					b.link.Send(to, b.packet(e.message, true))
					b.retryLater()
					sent++
				}
			}
		}
	}
}
