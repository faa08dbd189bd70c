package plan

import (
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/testkit/seedtest"
)

// Goal: plans keep the invariants of the package for every cluster. Method: random clusters,
// to which plans are applied until there is none.

func nodeID(n int) host.NodeID { return host.NodeID{byte(n + 1)} }

// anyDirectory draws a cluster with up to eight nodes. Owners may have left it.
func anyDirectory(t *seedtest.T) *host.Directory {
	d := &host.Directory{}
	for n := range seedtest.In(t, 1, 8) {
		d.Nodes = append(d.Nodes, host.Node{ID: nodeID(n), Leaving: n > 0 && t.Bool()})
	}
	for range seedtest.In(t, 1, 40) {
		g := host.Ownership{}
		if n := seedtest.In(t, -1, len(d.Nodes)-1); n >= 0 {
			g.Owner = nodeID(n)
		}
		d.Groups = append(d.Groups, g)
	}
	return d
}

func first(groups []uint16) uint16 { return groups[0] }

func TestEveryVacantGroupGetsOneNode(t *testing.T) {
	seedtest.Check(t, func(t *seedtest.T) {
		d := anyDirectory(t)
		takers := map[uint16]int{}
		for _, node := range d.Nodes {
			for _, group := range Vacant(d, node.ID) {
				takers[group]++
				if node.Leaving {
					t.Fatalf("node %v is leaving and gets group %d", node.ID, group)
				}
			}
		}
		for number, group := range d.Groups {
			want := 0
			if group.Owner == (host.NodeID{}) {
				want = 1
			}
			if got := takers[uint16(number)]; got != want {
				t.Fatalf("group %d of owner %v: got %d takers, want %d", number, group.Owner, got, want)
			}
		}
	})
}

// takeVacant gives each vacant group to the node that the plan chooses.
func takeVacant(d *host.Directory) {
	before := *d
	before.Groups = slices.Clone(d.Groups)
	for _, node := range d.Nodes {
		for _, group := range Vacant(&before, node.ID) {
			d.Groups[group].Owner = node.ID
		}
	}
}

func TestMovesEndWithEqualShares(t *testing.T) {
	seedtest.Check(t, func(t *seedtest.T) {
		d := anyDirectory(t)
		takeVacant(d)
		for moves := 0; ; moves++ {
			move, ok := Next(d, first)
			if !ok {
				break
			}
			if moves > len(d.Groups) {
				t.Fatalf("%d moves of %d groups", moves, len(d.Groups))
			}
			if d.Groups[move.Group].Owner != move.From || move.From == move.To {
				t.Fatalf("got %+v, the owner is %v", move, d.Groups[move.Group].Owner)
			}
			d.Groups[move.Group].Owner = move.To
		}
		staying, leaving := shares(d)
		for _, s := range leaving {
			if len(s.groups) > 0 {
				t.Fatalf("node %v is leaving and keeps %d groups", s.id, len(s.groups))
			}
		}
		for _, s := range staying {
			for _, other := range staying {
				if len(s.groups) > len(other.groups)+1 {
					t.Fatalf("nodes have %d and %d groups", len(s.groups), len(other.groups))
				}
			}
		}
	})
}

func TestMovesFollowPinsAndDrains(t *testing.T) {
	seedtest.Check(t, func(t *seedtest.T) {
		d := anyDirectory(t)
		takeVacant(d)
		mayOwn := map[host.NodeID]bool{}
		for n := range d.Nodes {
			node := &d.Nodes[n]
			node.Drained = n > 0 && t.Bool()
			mayOwn[node.ID] = !node.Drained && !node.Leaving
		}
		for n := range d.Groups {
			d.Groups[n].Pinned = nodeID(seedtest.In(t, -1, 20))
		}
		moved := map[uint16]bool{}
		for _, move := range Moves(*d, first) {
			if moved[move.Group] {
				t.Fatalf("group %d moves twice", move.Group)
			}
			d.Groups[move.Group].Owner, moved[move.Group] = move.To, true
		}
		for number, g := range d.Groups {
			if !mayOwn[g.Owner] || mayOwn[g.Pinned] && g.Owner != g.Pinned {
				t.Fatalf("group %d ends as %+v with nodes %+v", number, g, d.Nodes)
			}
		}
	})
}

func TestDrainedNodeTakesGroupsIfItIsTheLast(t *testing.T) {
	d := &host.Directory{Nodes: []host.Node{{ID: nodeID(0), Drained: true}}, Groups: make([]host.Ownership, 2)}
	if got := Vacant(d, nodeID(0)); len(got) != 2 {
		t.Errorf("got groups %v, want both", got)
	}
}

func TestGroupsGoToAnOlderVersionOnlyIfNoNewerOneStays(t *testing.T) {
	seedtest.Check(t, func(t *seedtest.T) {
		d := anyDirectory(t)
		nodes, newest := map[host.NodeID]host.Node{}, uint32(0)
		for n := range d.Nodes {
			node := &d.Nodes[n]
			if node.Rank = uint32(seedtest.In(t, 0, 2)); !node.Leaving {
				newest = max(newest, node.Rank)
			}
			nodes[node.ID] = *node
		}
		for n := range d.Groups {
			g := &d.Groups[n]
			if g.Rank = nodes[g.Owner].Rank; g.Owner == (host.NodeID{}) {
				g.Rank = uint32(seedtest.In(t, 0, 3))
			}
		}
		takeVacant(d)
		for _, move := range Moves(*d, first) {
			d.Groups[move.Group].Owner = move.To
		}
		for number, g := range d.Groups {
			if owner, ok := nodes[g.Owner]; !ok || owner.Leaving || owner.Rank < min(g.Rank, newest) {
				t.Fatalf("group %d of rank %d ends at %+v, the newest rank is %d", number, g.Rank, owner, newest)
			}
		}
	})
}
