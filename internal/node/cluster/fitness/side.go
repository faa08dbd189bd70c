package fitness

import (
	"cmp"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
)

// This file chooses the side that gets the work: a set of nodes that all reach each other.

// merit ranks nodes and sides. An earlier element counts more than all later ones.
type merit [5]int

// The elements of a merit. A node that leaves has none of them.
const (
	meritBound   = iota // log groups at nodes that store no report, and so cannot give them up without a connection
	meritAble           // nodes that are not drained, and read the bucket
	meritWilling        // nodes that are not drained
	meritStaying        // nodes
	meritOwned          // log groups: fewer have to move, and each move confirms the choice
)

func meritOf(side ...*candidate) (m merit) {
	for _, c := range side {
		if c.Leaving {
			continue
		}
		m[meritStaying]++
		m[meritOwned] += c.groups
		if c.Report == "" {
			m[meritBound] += c.groups
		}
		if !c.Drained {
			m[meritWilling]++
		}
		if !c.Drained && !c.noBucket {
			m[meritAble]++
		}
	}
	return m
}

// bestSide returns the side with the most merit, given the nodes that each one does not reach. An exact search takes
// exponential time, so it grows one side from each node, and adds the best connected nodes first.
func bestSide(all []*candidate, unreached func(*candidate) []string) []*candidate {
	apart := brokenLinks(all, unreached)
	if len(apart) == 0 {
		return all
	}
	order := slices.Clone(all)
	sorting.Slice(order, func(a, b *candidate) int {
		x, y := meritOf(a), meritOf(b)
		return cmp.Or(slices.Compare(y[:meritOwned], x[:meritOwned]), len(apart[a])-len(apart[b]))
	})
	best, most := all, merit{}
	for _, first := range order {
		side := growSide(first, order, apart)
		if m := meritOf(side...); slices.Compare(m[:], most[:]) > 0 {
			best, most = side, m
		}
	}
	return best
}

// links has the other ends of some links, by node.
type links map[*candidate][]*candidate

// brokenLinks returns the links that either end has reported.
func brokenLinks(all []*candidate, unreached func(*candidate) []string) links {
	apart := links{}
	for _, a := range all {
		for _, name := range unreached(a) {
			at := slices.IndexFunc(all, func(b *candidate) bool { return b.name == name })
			if at >= 0 && !slices.Contains(apart[a], all[at]) {
				apart[a] = append(apart[a], all[at])
				apart[all[at]] = append(apart[all[at]], a)
			}
		}
	}
	return apart
}

func growSide(first *candidate, order []*candidate, apart links) (side []*candidate) {
	decided := map[*candidate]bool{}
	for _, c := range append([]*candidate{first}, order...) {
		if decided[c] {
			continue
		}
		side = append(side, c)
		decided[c] = true
		for _, other := range apart[c] {
			decided[other] = true
		}
	}
	return side
}
