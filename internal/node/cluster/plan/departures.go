package plan

import (
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast/host"
)

// Departures returns a move for each group of the nodes that give all of theirs away, with the pinned groups first.
// These moves may be made at the same time (docs/design/cluster-placement.md#departing-nodes).
func Departures(d *host.Directory) (moves []Move) {
	staying, leaving := shares(withPinsFollowed(d))
	if len(staying) == 0 {
		return nil
	}

	// Only groups without a pin are still at the nodes that leave.
	byRank := map[uint32][]uint16{}
	for _, s := range leaving {
		rank := leastRank(staying, s.rank)
		byRank[rank] = append(byRank[rank], s.groups...)
	}
	for _, number := range Departing(d) {
		if g := d.Groups[number]; includes(staying, g.Pinned) {
			moves = append(moves, Move{number, g.Owner, g.Pinned, ForPin})
		}
	}

	// The groups of newer versions choose first, because fewer nodes suit them.
	for _, rank := range slices.Backward(slices.Sorted(maps.Keys(byRank))) {
		moves = append(moves, divide(d, staying, rank, byRank[rank])...)
	}
	return moves
}

// Receivers returns the nodes that may own groups, ordered by id.
func Receivers(d *host.Directory) (ids []host.NodeID) {
	staying, _ := shares(d)
	for _, s := range staying {
		ids = append(ids, s.id)
	}
	return ids
}

func includes(nodes []*share, id host.NodeID) bool {
	return slices.ContainsFunc(nodes, func(s *share) bool { return s.id == id })
}

// withPinsFollowed returns a copy of the directory in which the moves for pins are done.
func withPinsFollowed(d *host.Directory) *host.Directory {
	staying, _ := shares(d)
	after := *d
	after.Groups = slices.Clone(d.Groups)
	for number, g := range d.Groups {
		if includes(staying, g.Pinned) {
			after.Groups[number].Owner = g.Pinned
		}
	}
	return &after
}

// divide gives groups to the nodes that suit a rank, and lets their shares grow accordingly.
func divide(d *host.Directory, staying []*share, rank uint32, groups []uint16) (moves []Move) {
	counts := map[host.NodeID]int{}
	for _, number := range groups {
		least := receiver(staying, rank)
		least.groups = append(least.groups, number)
		counts[least.id]++
	}

	// Each node gets consecutive groups, so a finished move only shortens one node's run. If the groups were dealt
	// in turn, it would shift all later ones to other nodes, which would then ask for groups that are already moving.
	slices.Sort(groups)
	for _, s := range staying {
		for _, number := range groups[:counts[s.id]] {
			moves = append(moves, Move{number, d.Groups[number].Owner, s.id, ForDrain})
		}
		groups = groups[counts[s.id]:]
	}
	return moves
}
