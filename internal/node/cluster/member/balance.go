package member

import (
	"bytes"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/node/cluster/plan"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
)

// This file lets log groups follow their load (docs/design/cluster-placement.md#placement-follows-the-load). The first node of the
// directory makes a placement, all nodes pass it on, and each takes the log groups that the placement gives it.

const (
	// ReportEvery is the time between two reports of a log group's load.
	ReportEvery = time.Second
	// Window is the usual time over which loads are averaged.
	Window = time.Minute
	// restMin is the number of windows between two placements. It doubles after each one that has not helped,
	// up to restMax: about a day.
	restMin, restMax = 5, 1280
	// spreading is the age at which a placement begins its moves. A node that lacks it would undo them for equal counts.
	spreading = 3 * ReportEvery
	// movingMax is the time after which the unfinished moves of a placement expire: the usual pause before the next.
	movingMax = restMin * Window
)

// window has the reports since the cluster has last changed, or since the end of the last window.
type window struct {
	began      time.Duration
	members    []byte
	groups     []host.Ownership
	cpu        []float64 // by log group: sum of the reports, in processors
	reports    []int     // by log group
	processors map[host.NodeID]int
}

// members identifies the nodes of a directory and their will to own log groups.
func members(d *host.Directory) (b []byte) {
	for _, n := range d.Nodes {
		b = append(b, n.ID[:]...)
		if n.Leaving || n.Drained {
			b = append(b, 0)
		}
	}
	return b
}

// Balance returns the report that this node has to send to all others each ReportEvery.
func (m *Member) Balance(processors int) *wire.Balance {
	b := &wire.Balance{Processors: processors, Placement: m.placement}
	for number, made := range m.givenUp {
		if made != 0 && made == m.placement.Made {
			b.GivenUp = append(b.GivenUp, uint16(number))
		}
	}
	m.SetBalance(m.self, b)
	return b
}

// SetBalance notes the report of a node.
func (m *Member) SetBalance(from host.NodeID, b *wire.Balance) {
	if m.window.processors != nil {
		m.window.processors[from] = b.Processors
	}
	if b.Placement.Made > m.placement.Made {
		m.placement = b.Placement
	}
	for _, number := range b.GivenUp {
		if int(number) < len(m.givenUp) {
			m.givenUp[number] = max(m.givenUp[number], b.Placement.Made)
		}
	}
}

func (w *window) add(number uint16, l wire.Load) {
	if w.cpu != nil {
		w.cpu[number] += float64(l.CPU) / 1000
		w.reports[number]++
	}
}

// discard ends a placement if a later directory has other members. An empty placement replaces it at all
// nodes, so none passes it on again. The next one needs no rest.
func (m *Member) discard(d *host.Directory) {
	p := &m.placement
	if len(p.Owners) > 0 && d.Now > p.Made && !bytes.Equal(p.Members, members(d)) {
		*p = wire.Placement{Made: p.Made + 1}
	}
	if len(p.Owners) == 0 {
		m.rest = 0
	}
}

// balance follows the windows at the first node, and makes a placement at the end of one if that is worthwhile.
func (m *Member) balance(now time.Duration, d *host.Directory) {
	m.discard(d)
	if m.Window == 0 || len(d.Nodes) < 2 || d.Nodes[0].ID != m.self {
		m.window = window{}
		return
	}
	if w, current := &m.window, members(d); bytes.Equal(w.members, current) && slices.Equal(w.groups, d.Groups) {
		if now-w.began < m.Window {
			return
		}
		m.place(now, d)
	}
	m.window = window{
		began: now, members: members(d), groups: slices.Clone(d.Groups),
		cpu: make([]float64, len(d.Groups)), reports: make([]int, len(d.Groups)), processors: map[host.NodeID]int{},
	}
}

// place ends a window. It needs a report of each node, and half of those of each log group.
func (m *Member) place(now time.Duration, d *host.Directory) {
	w := &m.window
	processors := make([]float64, len(d.Nodes))
	for i, node := range d.Nodes {
		processors[i] = float64(w.processors[node.ID])
	}
	if slices.Min(processors) <= 0 || slices.Min(w.reports) < max(1, int(m.Window/ReportEvery/2)) {
		return
	}

	for number := range w.cpu {
		w.cpu[number] /= float64(w.reports[number])
	}
	owners := plan.Spread(d, w.cpu, processors)
	if owners == nil {
		m.rest = min(m.rest, restMin)
		m.helped = true
		return
	}

	if now-m.placed < time.Duration(m.rest)*m.Window {
		return
	}

	// The rest between placements doubles for as long as they do not help.
	m.rest = max(restMin, min(2*m.rest, restMax))
	if m.helped {
		m.rest = restMin
	}
	m.placed = now
	m.helped = false
	m.placement = wire.Placement{Made: max(d.Now, m.placement.Made+1), Members: w.members, Owners: owners}
}

// placedMoves returns the moves that the placement still needs, and reports whether it is in force.
func (m *Member) placedMoves(d *host.Directory) (moves []plan.Move, ok bool) {
	p := &m.placement
	if len(p.Owners) != len(d.Groups) || int(slices.Max(p.Owners)) >= len(d.Nodes) || !bytes.Equal(p.Members, members(d)) {
		return nil, false
	}
	if time.Duration(d.Now-p.Made) > movingMax {
		return nil, true
	}

	for number, g := range d.Groups {
		pinned := slices.ContainsFunc(d.Nodes, func(n host.Node) bool { return n.ID == g.Pinned && !n.Drained })
		if to := d.Nodes[p.Owners[number]].ID; g.Owner != to && g.Owner != (host.NodeID{}) && !pinned && m.givenUp[number] != p.Made {
			moves = append(moves, plan.Move{Group: uint16(number), From: g.Owner, To: to, Reason: plan.ForLoad})
		}
	}
	return moves, true
}

// next is plan.Next, with the placement in place of equal counts. Each node makes its part of a placement
// without waiting for the others, and gives up a move after a fault.
func (m *Member) next(d *host.Directory) (plan.Move, bool) {
	move, ok := plan.Next(d, m.easiest)
	if ok && move.Reason != plan.ForCount {
		return move, true
	}
	moves, placed := m.placedMoves(d)
	if !placed {
		return move, ok && !m.countsUnserved(d, move)
	}
	if time.Duration(d.Now-m.placement.Made) < spreading {
		return plan.Move{}, false
	}
	for _, move := range moves {
		if move.To == m.self {
			return move, true
		}
	}
	return plan.Move{}, false
}

// countsUnserved reports whether a move for equal counts is needed only because of log groups that their owner
// does not run. One that no node can open passes from node to node, and would push others back and forth.
func (m *Member) countsUnserved(d *host.Directory, move plan.Move) bool {
	surplus := 0
	for number, g := range d.Groups {
		switch {
		case g.Owner == move.To:
			surplus--
		case g.Owner == move.From && m.needs[number].offered == 0:
			surplus++
		}
	}
	return surplus <= 1
}
