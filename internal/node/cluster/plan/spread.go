package plan

import (
	"cmp"
	"math"
	"slices"

	"github.com/holdfast-io/holdfast/host"
)

// This file places log groups by their CPU (docs/design/cluster-placement.md#placement-follows-the-load). A usage is a part of a
// node's processors.

const (
	// busyMin is the usage below which a node needs no relief.
	busyMin = 0.5
	// relieved is the part of its usage that a busy node may keep. The rest pays for the moves, and exceeds the noise of a minute.
	relieved = 0.9
	// limitMin is the lowest limit of usage that is worth further moves.
	limitMin = 0.4
	// limitStep is the factor between the mean usage and the first limit, and between two limits.
	limitStep = 1.03
	// sharesMax bounds the log groups of a node, in equal shares. Idle ones need memory, too.
	sharesMax = 2
)

// slacks are the parts of a limit by which the node of a log group may be busier than the least busy one.
// A lower slack packs more evenly, and moves more log groups.
var slacks = []float64{1, 0.2, 0.1, 0.02}

// bin is a node that may own log groups, while these are placed.
type bin struct {
	node       uint16 // index in the directory
	processors float64
	before     float64 // CPU of the log groups that it owns
	placed     float64 // CPU of those that it gets
	pending    float64 // CPU of those that it owns, and that are not placed yet
	count      int     // of those that it gets
}

// Spread returns an owner for each log group, as an index of d.Nodes, or nil if no moves are worthwhile.
// It takes the processors that each log group keeps busy, and those that each node of d.Nodes has.
func Spread(d *host.Directory, cpu, processors []float64) []uint16 {
	if slices.ContainsFunc(d.Nodes, func(n host.Node) bool { return n.Leaving || n.Rank != d.Nodes[0].Rank }) {
		return nil
	}

	p := packing{groups: d.Groups, cpu: cpu}
	var used, available, busiest float64
	index := map[host.NodeID]int{}
	for i, node := range d.Nodes {
		if !node.Drained {
			index[node.ID] = len(p.bins)
			p.bins = append(p.bins, bin{node: uint16(i), processors: processors[i]})
			available += processors[i]
			p.largest = max(p.largest, processors[i])
		}
	}

	for number, group := range d.Groups {
		home, stays := index[group.Owner]
		if !stays {
			return nil
		}
		b := &p.bins[home]
		b.before += cpu[number]
		used += cpu[number]
		busiest = max(busiest, b.before/b.processors)
		p.homes = append(p.homes, home)
		p.order = append(p.order, number)
	}

	// Try rising limits of usage, from just above the average up to that of the busiest node.
	slices.SortStableFunc(p.order, func(a, b int) int { return cmp.Compare(p.urgency(b), p.urgency(a)) })
	for first := max(limitMin, limitStep*used/available); first <= busiest; first *= limitStep {
		limit := first
		for _, slack := range slacks {
			if owners := p.pack(limit, slack); owners != nil && p.relieves(limit) {
				return owners
			}
			limit /= limitStep // more moves have to achieve more
		}
	}
	return nil
}

// packing puts log groups into bins.
type packing struct {
	groups  []host.Ownership
	cpu     []float64 // by log group
	homes   []int     // by log group: the bin of its owner
	order   []int     // of the log groups, by urgency
	bins    []bin
	largest float64 // processors of a bin
}

func (p *packing) isPinned(number int) bool { return p.groups[number].Pinned == p.groups[number].Owner }

// urgency orders the log groups: pinned ones are placed first, then the busiest.
func (p *packing) urgency(number int) float64 {
	if p.isPinned(number) {
		return math.Inf(1)
	}
	return p.cpu[number]
}

// pack returns owners with at most a limit of usage, or nil. A log group stays with its owner if it fits there.
// Only pinned log groups exceed the limit, and one that is alone at a node with the most processors.
func (p *packing) pack(limit, slack float64) []uint16 {
	for i := range p.bins {
		b := &p.bins[i]
		b.placed = 0
		b.pending = b.before
		b.count = 0
	}

	owners := make([]uint16, len(p.groups))
	countMax := sharesMax * ((len(p.groups)-1)/len(p.bins) + 1)
	for _, number := range p.order {
		cpu, to := p.cpu[number], &p.bins[p.homes[number]]
		ceiling := limit
		for _, b := range p.bins {
			if b.count < countMax {
				ceiling = min(ceiling, (b.placed+cpu)/b.processors+slack*limit)
			}
		}
		fits := func(b *bin) bool {
			return (b.count < countMax && b.placed+cpu <= ceiling*b.processors) || (b.count == 0 && b.processors == p.largest)
		}
		usage := func(b *bin) float64 { return (b.placed + b.pending + cpu) / b.processors }

		to.pending -= cpu
		if !p.isPinned(number) && !fits(to) {
			to = nil
			for i := range p.bins {
				if b := &p.bins[i]; fits(b) && (to == nil || usage(b) < usage(to)) {
					to = b
				}
			}
		}
		if to == nil {
			return nil
		}

		to.placed += cpu
		to.count++
		owners[number] = to.node
	}
	return owners
}

// relieves reports whether the last packing relieves a busy node.
func (p *packing) relieves(limit float64) bool {
	return slices.ContainsFunc(p.bins, func(b bin) bool {
		return b.before >= busyMin*b.processors && max(b.placed, limit*b.processors) <= relieved*b.before
	})
}
