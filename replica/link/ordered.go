// Package link makes an ordered link of one that loses, repeats and reorders messages.
//
// Assumes: a message that is sent often enough arrives.
//
// Guarantees:
//
//  1. While two nodes stay up, each message that Send accepts is received once, and in order.
//  2. After a restart of either node the link works again. A crash of the sender loses its
//     pending messages. A restarted receiver may get earlier messages again, still in order.
//
// Bounds: Window pending and Window early messages for each peer; one record.
package link

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

const (
	// Window is the number of messages to one peer that may await their acknowledgement.
	Window = 1024
	// retryDelay is many round trips in a data centre.
	retryDelay = 50 * time.Millisecond
	// retriesMax bounds the messages that a peer gets again after each retryDelay.
	retriesMax = 128
)

// packet is a message, or with Number 0 an acknowledgement.
type packet[M any] struct {
	Start        uint64 // counts the starts of the message's sender
	Acknowledged uint64 // all messages up to this number have arrived
	Number       uint64
	Body         M
}

// Ordered is a link to each of the nodes.
type Ordered[M any] struct {
	context *replica.Context
	link    *replica.Link[packet[M]]
	deliver func(replica.ID, M)
	start   uint64
	peers   map[replica.ID]*peer[M]
}

type peer[M any] struct {
	retry        *replica.Timer
	acknowledged uint64
	pending      []M

	start, received uint64
	early           map[uint64]M
}

// NewOrdered opens an ordered link.
func NewOrdered[M any](c *replica.Context, receive func(from replica.ID, m M)) *Ordered[M] {
	o := &Ordered[M]{context: c, deliver: receive, peers: map[replica.ID]*peer[M]{}}
	o.link = replica.NewLink(c, o.receive)
	store := replica.NewStore(c, func(start uint64) { o.start = start + 1 })
	store.Replace(o.start)
	for _, id := range c.Nodes() {
		p := &peer[M]{early: map[uint64]M{}, retry: replica.NewTimer(c, func() { o.repeat(id) })}
		o.peers[id] = p
		c.Bound("pending messages", Window, func() int { return len(p.pending) })
		c.Bound("early messages", Window, func() int { return len(p.early) })
	}
	return o
}

// Send sends a message. It sends nothing and reports false if the peer is Window messages behind.
func (o *Ordered[M]) Send(to replica.ID, m M) bool {
	p := o.peers[to]
	o.context.Check(p != nil, "cannot send to %v: it is not one of the nodes", to)
	if len(p.pending) == Window {
		return false
	}
	if p.pending = append(p.pending, m); len(p.pending) == 1 {
		p.retry.Set(retryDelay)
	}
	o.transmit(to, len(p.pending)-1)
	return true
}

func (o *Ordered[M]) transmit(to replica.ID, i int) {
	p := o.peers[to]
	o.link.Send(to, packet[M]{o.start, p.acknowledged, p.acknowledged + uint64(i) + 1, p.pending[i]})
}

func (o *Ordered[M]) repeat(to replica.ID) {
	p := o.peers[to]
	for i := range min(len(p.pending), retriesMax) {
		o.transmit(to, i)
	}
	p.retry.Set(retryDelay)
}

func (o *Ordered[M]) receive(from replica.ID, m packet[M]) {
	switch p := o.peers[from]; {
	case p == nil:
	case m.Number > 0 && m.Start >= p.start:
		o.accept(from, p, m)
	case m.Number == 0 && m.Start == o.start && m.Acknowledged > p.acknowledged:
		p.pending = slices.Delete(p.pending, 0, int(m.Acknowledged-p.acknowledged))
		if p.acknowledged = m.Acknowledged; len(p.pending) == 0 {
			p.retry.Stop()
		}
	}
}

func (o *Ordered[M]) accept(from replica.ID, p *peer[M], m packet[M]) {
	if m.Start > p.start || m.Acknowledged > p.received { // one of the two has restarted
		p.start, p.received = m.Start, m.Acknowledged
		clear(p.early)
	}
	if m.Number > p.received {
		p.early[m.Number] = m.Body
	}
	for body, ok := p.early[p.received+1]; ok; body, ok = p.early[p.received+1] {
		p.received++
		delete(p.early, p.received)
		o.deliver(from, body)
	}
	o.link.Send(from, packet[M]{Start: p.start, Acknowledged: p.received})
}
