//go:build integration

package crdt

import (
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// exchange lets all replicas merge the whole values of all.
func (n *network[T, P]) exchange() {
	for _, m := range []message[P]{n.whole(0), n.whole(1), n.whole(2)} {
		for i := range replicas {
			n.receive(i, m)
		}
	}
}

// TestRemovalsDoNotEnlargeAMap has rounds in which a removes a key and updates it again, while b and
// sometimes c update it. Their updates keep the removed changes alive.
func TestRemovalsDoNotEnlargeAMap(t *testing.T) {
	fulltest.Slow(t, "runs long scripts")
	for name, check := range map[string]func(*testing.T, uint64){
		"GCounter": rounds(gCounterModel), "PNCounter": rounds(pnCounterModel), "ORSet": rounds(orSetModel),
		"Vote": rounds(voteModel), "GMap(ORSet)": rounds(gMapOf(orSetModel)),
		"Product":         rounds(field("GCounter", gCounterModel, func(p *Product) *GCounter { return &p.GCounter })),
		"ORMap(GCounter)": rounds(orMapOf(gCounterModel)), "ORMap(ORSet)": rounds(orMapOf(orSetModel)),
	} {
		eachSeed(t, name, 2, check)
	}
}

func rounds[T any, P Value[T]](inner model[T, P]) func(*testing.T, uint64) {
	const half = 60 // rounds
	return func(t *testing.T, seed uint64) {
		n := newNetwork[ORMap[T, P]](t, newScript(seed, "x"))
		n.script.noRemovals = true
		var largest [2]int
		for round := range 2 * half {
			n.change(0, removeKey[T, P])
			for i := range 2 + n.script.IntN(2) {
				n.change(i, updateKey(inner))
			}
			n.exchange()
			n.forgetRemoved()
			if round%10 == 9 {
				orMapOf(inner).check(n, 0, fmt.Sprint("round ", round))
			}
			largest[round/half] = max(largest[round/half], len(n.values[0].Bytes()))
		}
		if largest[1] > largest[0]*5/4 { // numbers get longer
			t.Fatalf("got %d bytes within %d rounds, and %d within twice as many, want about the same", largest[0], half, largest[1])
		}
	}
}

// forgetRemoved keeps the model of a map quick. All replicas must have seen the same, and no old message may arrive.
func (n *network[T, P]) forgetRemoved() {
	for i := range n.seen {
		n.seen[i] = n.seen[i].live("k")
	}
}

func removeKey[T any, P Value[T]](s *script, m *ORMap[T, P], _ Replica, seen past) step[*ORMap[T, P]] {
	return removeStep(s.event(event{key: "k", removes: true}), m, seen)
}

func updateKey[T any, P Value[T]](inner model[T, P]) func(*script, *ORMap[T, P], Replica, past) step[*ORMap[T, P]] {
	return func(s *script, m *ORMap[T, P], r Replica, seen past) step[*ORMap[T, P]] {
		return updateStep(s, inner, m, r, "k", seen)
	}
}

// fresh returns the changes of a key's value that no removal of the key has seen.
func (p past) fresh(key string) past {
	changes := past{}
	for e := range p.live(key) {
		changes[e.did] = true
	}
	return changes
}

// TestLateUpdatesLoseOnlyRemovedChanges has so many removals that the maps forget old generations, while
// messages are late. A value may then lack changes that were removed, but no others, and has none twice.
func TestLateUpdatesLoseOnlyRemovedChanges(t *testing.T) {
	fulltest.Slow(t, "runs long scripts")
	const seeds = 5
	eachSeed(t, "GCounter", seeds, lateUpdates(gCounterModel, func(c *GCounter, least, most past) bool {
		return least.sum() <= int64(c.Value()) && int64(c.Value()) <= most.sum()
	}))
	eachSeed(t, "ORSet", seeds, lateUpdates(orSetModel, func(s *ORSet, least, most past) bool {
		for _, element := range []string{"x", "y"} {
			live := most.live(element)
			isFresh := len(live.where(func(e *event) bool { return least[e] })) > 0
			if isFresh && !s.Has(element) || len(live) == 0 && s.Has(element) {
				return false
			}
		}
		return true
	}))
	eachSeed(t, "ORMap(GCounter)", seeds, lateUpdates(orMapOf(gCounterModel), func(m *ORMap[GCounter, *GCounter], least, most past) bool {
		fresh := most.live("x").where(func(e *event) bool { return least[e] }).fresh("x")
		got := int64(m.Get("x").Value())
		return fresh.sum() <= got && got <= most.inside("x").sum()
	}))
}

func lateUpdates[T any, P Value[T]](inner model[T, P], within func(v P, least, most past) bool) func(*testing.T, uint64) {
	return func(t *testing.T, seed uint64) {
		n := newNetwork[ORMap[T, P]](t, newScript(seed, "x", "y"))
		for step := range 500 {
			i := n.script.IntN(len(replicas))
			switch choice := n.script.IntN(10); {
			case choice < 5:
				n.disturb(i)
			case i == 0:
				n.change(i, removeKey[T, P])
				fallthrough
			default:
				n.change(i, updateKey(inner))
			}
			value := n.values[i].Get("k")
			if step%5 == 0 && !within(value, n.seen[i].fresh("k"), n.seen[i].inside("k")) {
				t.Fatalf("step %d: %s shows %s; the model has %s", step, replicas[i], inner.got(value), inner.want(n.seen[i].inside("k")))
			}
		}
		checkMerge(t, n.values[0].Get("k"), n.values[1].Get("k"), n.values[2].Get("k"))
		checkMerge(t, n.values[0], n.values[1], n.values[2])
	}
}
