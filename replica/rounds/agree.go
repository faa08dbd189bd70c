package rounds

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

// NewFlood returns rounds that agree on one of the values given to Begin. All nodes that stay up
// decide the same after stops+1 rounds, if at most that many stop and none lies. It needs no
// majority (Lynch, "Distributed algorithms", section 6.2).
func NewFlood[V cmp.Ordered](c *replica.Context, length time.Duration, stops int, decide func(V)) *Rounds[V] {
	return New(c, length, func(round int, received map[replica.ID]V) (V, bool) {
		c.Check(len(received) > 0, "a sync took longer than a round of %v: use longer rounds", length)
		least := slices.Sorted(maps.Values(received))[0]
		if round > stops {
			decide(least)
		}
		return least, round <= stops
	})
}

// Opinion is the message of King. Firm says that n-f nodes have sent the value in the last round.
type Opinion[V comparable] struct {
	Value V
	Firm  bool
}

// King agrees on a value although f of n > 3f nodes lie, without signatures (Berman, Garay and
// Perry, "Towards optimal distributed consensus", 1989). All honest nodes decide the same after
// 3(f+1) rounds. If they all propose one value, they decide it; otherwise a liar may choose.
type King[V comparable] struct {
	rounds  *Rounds[Opinion[V]]
	nodes   []replica.ID
	decide  func(V)
	opinion Opinion[V]
}

// NewKing returns a node's part in one decision.
func NewKing[V comparable](c *replica.Context, length time.Duration, decide func(V)) *King[V] {
	k := &King[V]{nodes: c.Nodes(), decide: decide}
	k.rounds = New(c, length, k.end)
	return k
}

// Propose is Rounds.Begin.
func (k *King[V]) Propose(value V) { k.rounds.Begin(Opinion[V]{value, true}) }

// end counts values in two of three rounds. In the third, nodes in doubt follow a king. One of
// the f+1 kings is honest, and after it no honest node doubts again.
func (k *King[V]) end(round int, received map[replica.ID]Opinion[V]) (Opinion[V], bool) {
	liars := (len(k.nodes) - 1) / 3
	if round%3 != 0 {
		value, count := k.commonest(received)
		k.opinion = Opinion[V]{value, count >= len(k.nodes)-liars}
		return k.opinion, true
	}
	if !k.opinion.Firm {
		k.opinion = Opinion[V]{received[k.nodes[round/3-1]].Value, true}
	}
	if round/3 > liars {
		k.decide(k.opinion.Value)
	}
	return k.opinion, round/3 <= liars
}

// commonest returns the value of most firm opinions, or without any this node's value.
func (k *King[V]) commonest(received map[replica.ID]Opinion[V]) (value V, count int) {
	value, counts := k.opinion.Value, map[V]int{}
	for _, id := range k.nodes {
		if o := received[id]; o.Firm {
			if counts[o.Value]++; counts[o.Value] > count {
				value, count = o.Value, counts[o.Value]
			}
		}
	}
	return value, count
}
