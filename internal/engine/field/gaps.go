package field

import (
	"cmp"
	"slices"
	"sort"
	"strings"
)

// gap is a range of row keys in which a map has no entry. The store and memory keep deleted entries for a
// while, and each scan from the front of a queue would pass all of them again.
type gap struct {
	from, before string
	worth        int // grows with each scan that passes the gap
}

// gaps are sorted, and do not touch.
type gaps []gap

const (
	// gapsMax bounds the gaps of a map. Each view copies them.
	gapsMax = 64
	// gapWorth is the worth of one scan. It lasts for one cut, so that appending leaves no trail of gaps.
	gapWorth = 2
)

// place returns the place of the first gap that ends after a row.
func (g gaps) place(row string) int {
	return sort.Search(len(g), func(n int) bool { return g[n].before > row })
}

// begunBefore returns the number of gaps that begin before a row.
func (g gaps) begunBefore(row string) int {
	return sort.Search(len(g), func(n int) bool { return g[n].from >= row })
}

func (g gaps) has(row string) bool {
	n := g.place(row)
	return n < len(g) && g[n].from <= row
}

// with adds a gap, which swallows those that it touches.
func (g gaps) with(add gap) gaps {
	first := sort.Search(len(g), func(n int) bool { return g[n].before >= add.from })
	end := first
	for ; end < len(g) && g[end].from <= add.before; end++ {
		add = gap{min(add.from, g[end].from), max(add.before, g[end].before), add.worth + g[end].worth}
	}
	return slices.Replace(g, first, end, add).bounded()
}

// without cuts a row out of its gap, if it is in one.
func (g gaps) without(row string) gaps {
	if !g.has(row) {
		return g
	}
	n := g.place(row)
	halves := []gap{{g[n].from, row, g[n].worth / 2}, {row + "\x00", g[n].before, g[n].worth / 2}}
	halves = slices.DeleteFunc(halves, func(h gap) bool { return h.worth == 0 || h.from == h.before })
	return slices.Replace(g, n, n+1, halves...).bounded()
}

// bounded keeps the better half of too many gaps. Their worth is halved, so that unused ones leave in the end.
func (g gaps) bounded() gaps {
	if len(g) <= gapsMax {
		return g
	}
	slices.SortStableFunc(g, func(a, b gap) int { return cmp.Compare(b.worth, a.worth) })
	g = slices.Delete(g, gapsMax/2, len(g))
	for n := range g {
		g[n].worth /= 2
	}
	slices.SortFunc(g, func(a, b gap) int { return strings.Compare(a.from, b.from) })
	return g
}

func (g gaps) bytes() (bytes int) {
	for n := range g {
		bytes += entryBytes + len(g[n].from) + len(g[n].before)
	}
	return bytes
}
