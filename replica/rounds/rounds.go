// Package rounds runs components in synchronous rounds, and has two that agree on a value.
//
// Assumes: no message between nodes that are up is lost. A round is longer than the sum of a
// sync, the delay of a message, the time between the nodes' calls of Begin, and the drift of
// their clocks over all rounds. Unlike elsewhere, safety depends on these times.
//
// Guarantees:
//
//  1. At the end of a round, a node has that round's message from each node that is still up.
//  2. The sender of a message that arrives outside its time is accused: either it lies, or the
//     assumption is broken.
//  3. A node that restarts after Begin takes no further part.
//
// Bounds: two messages for each node; one record.
package rounds

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

// Message is a node's message in one round. The first round is 1.
type Message[M any] struct {
	Round int
	Body  M
}

// Rounds sends one message to all nodes in each round, and collects theirs.
type Rounds[M any] struct {
	context       *replica.Context
	link          *replica.Link[Message[M]]
	store         *replica.Store[bool]
	timer         *replica.Timer
	end           func(int, map[replica.ID]M) (M, bool)
	length        time.Duration
	round         int
	restarted     bool
	current, next map[replica.ID]M
}

// New returns rounds of a length. After each it calls end, which returns the message for the next
// round, or false to stop.
func New[M any](c *replica.Context, length time.Duration, end func(round int, received map[replica.ID]M) (next M, more bool)) *Rounds[M] {
	c.Check(length > 0, "the length of a round is %v: want a positive time", length)
	r := &Rounds[M]{context: c, end: end, length: length, next: map[replica.ID]M{}}
	r.link, r.timer = replica.NewLink(c, r.receive), replica.NewTimer(c, r.finish)
	r.store = replica.NewStore(c, func(begun bool) { r.restarted = begun })
	c.Bound("messages", 2*len(c.Nodes()), func() int { return len(r.current) + len(r.next) })
	return r
}

// Begin begins the first round. Later calls do nothing.
func (r *Rounds[M]) Begin(first M) {
	if r.round == 0 && !r.restarted {
		r.store.Replace(true)
		r.advance()
		r.send(first)
	}
}

func (r *Rounds[M]) advance() { r.round, r.current, r.next = r.round+1, r.next, map[replica.ID]M{} }

func (r *Rounds[M]) send(m M) {
	r.link.Broadcast(Message[M]{r.round, m})
	r.timer.Set(r.length)
}

func (r *Rounds[M]) finish() {
	m, more := r.end(r.round, r.current)
	if r.advance(); more {
		r.send(m)
	}
}

func (r *Rounds[M]) receive(from replica.ID, m Message[M]) {
	switch {
	case r.restarted || !slices.Contains(r.context.Nodes(), from):
	case m.Round == r.round+1:
		r.next[from] = m.Body
	case m.Round == r.round && r.round > 0:
		r.current[from] = m.Body
	default:
		r.context.Accuse(from, "its message has arrived outside its round: the rounds may be too short")
	}
}
