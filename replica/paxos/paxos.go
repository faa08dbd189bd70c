// Package paxos lets nodes agree on one value (Lamport, "Paxos made simple", 2001).
//
// Assumes: nodes may crash and restart, but keep their disks and do not lie.
//
// Guarantees:
//
//  1. All decisions are the same value, which a node has proposed.
//  2. A node that proposes and stays up decides, once a majority answers it in time. The other
//     nodes get one message with the decision; if that is lost, they learn it by proposing.
//
// Bounds: one record, and one vote for each node.
package paxos

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

const (
	// retryDelay is the shortest time for a ballot: two round trips and three syncs.
	retryDelay = 40 * time.Millisecond
	// doublingsMax bounds the growth of that time, to between 0.64 and 1.92 s.
	doublingsMax = 4
)

type kind string

const (
	prepare  kind = "prepare"
	promise  kind = "promise"
	accept   kind = "accept"
	accepted kind = "accepted"
	reject   kind = "reject"
	decided  kind = "decided"
)

// ballot numbers an attempt. Its remainder by the number of nodes names the proposer.
type ballot uint64

type message[V any] struct {
	Kind     kind
	Ballot   ballot
	Accepted ballot // of the Value in a promise
	Value    V
}

type record[V any] struct {
	Promised, Accepted ballot
	Value              V
	Decided            bool
}

// Paxos is the proposer, acceptor and learner of one node.
type Paxos[V any] struct {
	context   *replica.Context
	link      *replica.Link[message[V]]
	promise   func(replica.ID, message[V]) // must wait for the disk
	store     *replica.Store[record[V]]
	timer     *replica.Timer
	decide    func(V)
	state     record[V]
	delivered bool

	proposing bool
	doublings int
	rival     ballot     // the highest in a rejection
	awaited   message[V] // the kind and ballot of the votes, and the best value so far
	votes     map[replica.ID]bool
}

// New returns a node's part in one decision. It calls decide at most once in each start.
func New[V any](c *replica.Context, decide func(V)) *Paxos[V] {
	p := &Paxos[V]{context: c, decide: decide, votes: map[replica.ID]bool{}}
	p.link, p.timer = replica.NewLink(c, p.receive), replica.NewTimer(c, p.begin)
	p.promise = p.link.Send
	p.store = replica.NewStore(c, func(r record[V]) { p.state = r })
	c.Bound("votes", len(c.Nodes()), func() int { return len(p.votes) })
	if p.state.Decided {
		p.link.Send(c.Self(), message[V]{Kind: decided, Value: p.state.Value})
	}
	return p
}

// Propose tries until a value is decided or the node crashes. Later calls do nothing.
func (p *Paxos[V]) Propose(value V) {
	if p.proposing || p.state.Decided {
		return
	}
	if p.proposing, p.awaited.Value = true, value; p.state.Promised == 0 {
		p.begin()
	} else {
		p.wait() // another ballot may be about to succeed
	}
}

// Decision returns the value, if this node knows that it is decided.
func (p *Paxos[V]) Decision() (value V, ok bool) {
	if p.state.Decided {
		value = p.state.Value
	}
	return value, p.state.Decided
}

func (p *Paxos[V]) wait() {
	p.timer.Set(retryDelay << p.doublings * time.Duration(1+p.context.Choose(3)))
	p.doublings = min(p.doublings+1, doublingsMax)
}

// begin begins a ballot. It stores the number first, so that no restart uses it again.
func (p *Paxos[V]) begin() {
	nodes := p.context.Nodes()
	n := ballot(len(nodes))
	p.state.Promised = (max(p.state.Promised, p.rival)/n+1)*n + ballot(slices.Index(nodes, p.context.Self()))
	p.store.Replace(p.state)
	p.awaited = message[V]{Kind: promise, Ballot: p.state.Promised, Value: p.awaited.Value}
	clear(p.votes)
	p.link.Broadcast(message[V]{Kind: prepare, Ballot: p.state.Promised})
	p.wait()
}

func (p *Paxos[V]) receive(from replica.ID, m message[V]) {
	switch {
	case m.Kind == prepare, m.Kind == accept:
		p.answer(from, m)
	case p.delivered:
	case m.Kind == decided:
		p.state, p.delivered = record[V]{Value: m.Value, Decided: true}, true
		p.store.Replace(p.state)
		p.timer.Stop()
		p.decide(m.Value)
	case m.Kind == reject:
		p.rival = max(p.rival, m.Ballot)
	case m.Kind == p.awaited.Kind && m.Ballot == p.awaited.Ballot:
		p.count(from, m)
	}
}

func (p *Paxos[V]) answer(from replica.ID, m message[V]) {
	switch s := &p.state; {
	case s.Decided:
		p.link.Send(from, message[V]{Kind: decided, Value: s.Value})
	case m.Ballot < s.Promised:
		p.link.Send(from, message[V]{Kind: reject, Ballot: s.Promised})
	case m.Kind == prepare:
		if m.Ballot > s.Promised {
			s.Promised = m.Ballot
			p.store.Replace(*s)
		}
		p.promise(from, message[V]{promise, m.Ballot, s.Accepted, s.Value})
	default:
		s.Promised, s.Accepted, s.Value = m.Ballot, m.Ballot, m.Value
		p.store.Replace(*s)
		p.link.Send(from, message[V]{Kind: accepted, Ballot: m.Ballot})
	}
}

func (p *Paxos[V]) count(from replica.ID, m message[V]) {
	if m.Accepted > p.awaited.Accepted {
		p.awaited = m
	}
	if p.votes[from] = true; len(p.votes) <= len(p.context.Nodes())/2 {
		return
	}
	clear(p.votes)
	next := message[V]{Kind: decided, Ballot: m.Ballot, Value: p.awaited.Value}
	if m.Kind == promise {
		next.Kind, p.awaited.Kind = accept, accepted
	}
	p.link.Broadcast(next)
}
