package member

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/cluster/plan"
)

// This file lets a node stand in for the one that the plan has chosen, which may beat and yet be
// unable to open a log group (docs/design/cluster-placement.md#nodes-that-stand-in).

const (
	// Overdue is the time after which every node that suits a log group tries to get it.
	Overdue = 3 * time.Second
	// LastResort is the time after which drained nodes and older versions try, too, if no node runs
	// the log group.
	LastResort = 10 * time.Second
)

// need says for how long a log group has needed another owner.
type need struct {
	free      stopwatch // it is vacant or offered
	departing stopwatch // its owner gives all log groups away
	offered   msg.Epoch // that its owner has yielded; 0: none since served
	served    msg.Epoch // of the last known opening
	faults    int       // of the attempts of this node since then
}

// stopwatch is the time at which a condition began to hold; 0: it does not.
type stopwatch time.Duration

func (s *stopwatch) set(now time.Duration, holds bool) {
	if !holds {
		*s = 0
	} else if *s == 0 {
		*s = stopwatch(max(now, 1))
	}
}

func (s stopwatch) exceeds(now, limit time.Duration) bool {
	return s != 0 && now-time.Duration(s) > limit
}

// Offered notes that the owner of a log group has yielded an epoch.
func (m *Member) Offered(number uint16, epoch msg.Epoch) {
	if n := &m.needs[number]; epoch >= n.served {
		n.offered = max(n.offered, epoch)
	}
}

// Served notes that a node runs a log group with an epoch.
func (m *Member) Served(number uint16, epoch msg.Epoch) {
	if n := &m.needs[number]; epoch > max(n.offered, n.served) {
		*n = need{served: epoch}
	}
}

// offers reports whether this node owns a log group with an epoch that it will never run: an
// opening acquires a later one.
func (m *Member) offers(number uint16, entry *host.Ownership) bool {
	g := &m.groups[number]
	return entry.Owner == m.self && (g.state == away || (g.state == opening && g.epoch == entry.Epoch))
}

// overdue returns the log groups that no node has run for too long, and that this one may open.
func (m *Member) overdue(now time.Duration, d *host.Directory) (list []uint16) {
	departing := plan.Departing(d)
	stays := slices.ContainsFunc(d.Nodes, func(n host.Node) bool { return n.ID == m.self && !n.Leaving })
	for i, entry := range d.Groups {
		number, n := uint16(i), &m.needs[i]
		free := entry.Owner == host.NodeID{} || (entry.Owner != m.self && entry.Epoch == n.offered)
		n.free.set(now, free || (n.offered != 0 && n.free != 0)) // each failed attempt of the owner may take an epoch
		n.departing.set(now, slices.Contains(departing, number))

		if free && n.free.exceeds(now, Overdue) && (plan.Suits(d, m.self, number) || (stays && n.free.exceeds(now, LastResort))) {
			list = append(list, number)
		}
	}
	return list
}

// overdueMoves returns moves to this node from those that have waited too long to give their log groups away.
func (m *Member) overdueMoves(now time.Duration, d *host.Directory) []plan.Move {
	departures := plan.Departures(d)

	// The chosen node may only be slow, so the list begins with the log groups that it would reach last.
	var moves []plan.Move
	for _, planned := range slices.Backward(departures) {
		move := plan.Move{Group: planned.Group, From: planned.From, To: m.self, Reason: plan.ForDrain}
		if m.needs[move.Group].departing.exceeds(now, Overdue) && m.mayTake(now, d, move) && plan.Suits(d, m.self, move.Group) {
			moves = append(moves, move)
		}
	}
	if len(moves) == 0 {
		return nil
	}

	// The nodes other than the chosen one each take a part, because all but one would load the same log group in vain.
	chosen := departures[0].To
	others := slices.DeleteFunc(plan.Receivers(d), func(id host.NodeID) bool { return id == chosen && id != m.self })
	part := min(TakesMax, (len(moves)-1)/len(others)+1)
	first := slices.Index(others, m.self) * part % len(moves)
	return moves[first:min(first+part, len(moves))]
}
