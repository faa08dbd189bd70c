// Package benor lets nodes agree on true or false without any assumption about timing (Ben-Or,
// "Another advantage of free choice", 1983). It has no leader, and breaks ties by tossing coins.
//
// Assumes: nodes may crash and restart, but keep their disks and do not lie. For progress, a
// majority eventually stays up, a message that is sent again and again eventually arrives, and
// the network cannot foresee a coin.
//
// Guarantees:
//
//  1. All decisions are the same value, which a node has proposed. This never depends on luck.
//  2. A node that has proposed or received a vote, and stays up, decides with probability 1. A node
//     that has missed all messages learns the decision by proposing.
//  3. If all proposals are equal, the first round decides. Otherwise the expected number of rounds
//     can grow exponentially with the number of nodes.
//
// Bounds: one record, and at most n/2 received votes among n nodes, however many rounds pass. A
// record or a message has at most 14 bytes. See docs/design/replica-components.md#ben-ors-consensus-with-bounded-memory.
package benor

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

// resendPause is the time after which a vote is sent again, because links lose messages. Any other
// value would be correct too: a node concludes nothing from silence.
const resendPause = 100 * time.Millisecond

// Consensus is one node's part in one decision.
type Consensus struct {
	context *replica.Context
	send    func(replica.ID, vote) // must wait for the disk
	store   *replica.Store[vote]
	timer   *replica.Timer
	decide  func(bool)

	quorum   int // n-f votes end a phase
	decisive int // f+1 ratifications decide, because each quorum has one of them

	own       vote                   // the latest; its Round is 0 before the first
	votes     map[replica.ID]opinion // of the round and phase of own
	delivered bool
}

// New returns the part of a node, which must be one of Context.Nodes. It calls decide at most once
// in each start, and never before it has returned.
func New(c *replica.Context, decide func(bool)) *Consensus {
	c.Check(slices.Contains(c.Nodes(), c.Self()), "%v cannot vote: want one of the nodes %v", c.Self(), c.Nodes())
	n := len(c.Nodes())
	f := (n - 1) / 2
	b := &Consensus{context: c, decide: decide, quorum: n - f, decisive: f + 1, votes: map[replica.ID]opinion{}}
	b.send = replica.NewLink(c, b.receive).Send
	b.timer = replica.NewTimer(c, b.announce)
	b.store = replica.NewStore(c, func(v vote) { b.own = v })
	c.Bound("votes", n/2, func() int { return len(b.votes) })
	if b.own != (vote{}) {
		b.announce()
	}
	return b
}

// Propose offers a value. It does nothing if the node has voted already: after an earlier proposal,
// even before a restart, or after it has taken the value of another node.
func (b *Consensus) Propose(value bool) {
	if b.own == (vote{}) {
		b.cast(vote{Round: 1, Phase: report, Opinion: opinionOf(value)})
	}
}

// Decision returns the value, if this node knows that it is decided.
func (b *Consensus) Decision() (value, ok bool) {
	ok = b.own.Phase == decided
	return ok && b.own.Opinion == yes, ok
}

// Round returns the round of this node, or that of the decision. It is 0 before the first vote.
func (b *Consensus) Round() uint64 { return b.own.Round }

// cast enters a later phase. It stores the vote first, so that no restart votes twice in a phase.
//
// A node that takes over a tossed vote tosses its own coin. If it copied the result, the network
// could choose which result it copies, and so keep the nodes tied for ever.
func (b *Consensus) cast(v vote) {
	if v.Tossed {
		v.Opinion = opinionOf(b.context.Choose(2) == 1)
	}
	b.own = v
	clear(b.votes)
	b.store.Replace(v)
	b.announce()
}

// announce sends the node's vote to all nodes, this one included.
func (b *Consensus) announce() {
	if b.own.Phase == decided {
		b.timer.Stop()
	} else {
		b.timer.Set(resendPause)
	}
	for _, to := range b.context.Nodes() {
		b.send(to, b.own)
	}
}

func (b *Consensus) receive(from replica.ID, v vote) {
	if !slices.Contains(b.context.Nodes(), from) {
		return
	}
	// The node could have counted the same quorum as the sender. So it skips to the sender's phase,
	// and no node has to keep the votes of other phases.
	if b.own.before(v) {
		b.cast(v)
	}
	switch {
	case v.Phase == decided:
		b.deliver()
	case b.own.Phase == decided:
		b.send(from, b.own)
	case !v.before(b.own):
		b.votes[from] = v.Opinion
		if len(b.votes) == b.quorum {
			b.cast(b.next())
		}
	}
}

func (b *Consensus) deliver() {
	if !b.delivered {
		b.delivered = true
		b.decide(b.own.Opinion == yes)
	}
}

// next returns the vote that follows from a quorum of votes.
func (b *Consensus) next() vote {
	round := b.own.Round
	favourite := no
	if b.count(yes) > b.count(no) {
		favourite = yes
	}
	switch count := b.count(favourite); {
	case b.own.Phase == report && count == b.quorum:
		return vote{Round: round, Phase: ratify, Opinion: favourite}
	case b.own.Phase == report:
		return vote{Round: round, Phase: ratify, Opinion: neither}
	case count >= b.decisive:
		return vote{Round: round, Phase: decided, Opinion: favourite}
	case count > 0: // another node may have decided this value
		return vote{Round: round + 1, Phase: report, Opinion: favourite}
	}
	return vote{Round: round + 1, Phase: report, Tossed: true}
}

func (b *Consensus) count(wanted opinion) (count int) {
	for _, o := range b.votes {
		if o == wanted {
			count++
		}
	}
	return count
}
