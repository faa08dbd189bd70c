package member

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/node/cluster/plan"
)

// This file chooses the log groups that a node takes over from living owners (docs/design/cluster-placement.md#departing-nodes).

// TakesMax bounds the log groups that a node takes over at one time. Their loads share its connections, and each
// stands still until it is loaded. Eight let one node receive 32 with long activities in about ten seconds.
const TakesMax = 8

// nextMoves returns the moves to this node that begin now.
func (m *Member) nextMoves(now time.Duration, d *host.Directory) []plan.Move {
	// A log group that no node runs comes first. Other loads would prolong its pause.
	taking := 0
	for number, g := range m.groups {
		if d.Groups[number].Owner == (host.NodeID{}) || (g.state == opening && !g.taken) {
			return nil
		}
		if g.taken {
			taking++
		}
	}

	move, ok := m.next(d)
	if !ok {
		return nil
	}
	if moves := m.departures(now, d, TakesMax-taking); len(moves) > 0 || taking > 0 {
		return moves
	}

	// Moves between nodes that stay are made one at a time. Each node has its own view of the loads, so several
	// could overshoot, and a needless move interrupts activities.
	if move.To == m.self && m.mayTake(now, d, move) {
		return []plan.Move{move}
	}
	return m.overdueMoves(now, d)
}

// departures returns up to room moves to this node from nodes that leave or are drained.
func (m *Member) departures(now time.Duration, d *host.Directory, room int) []plan.Move {
	moves := slices.DeleteFunc(plan.Departures(d), func(move plan.Move) bool { return move.To != m.self })

	// The plan changes when a further node leaves. Moves of the earlier plan still count towards this node's share.
	lacking := len(moves)
	for number, g := range m.groups {
		if (g.taken || g.state == running) && d.Groups[number].Owner != m.self {
			lacking--
		}
	}

	moves = slices.DeleteFunc(moves, func(move plan.Move) bool { return !m.mayTake(now, d, move) })
	return moves[:max(0, min(len(moves), room, lacking))]
}

func (m *Member) mayTake(now time.Duration, d *host.Directory, move plan.Move) bool {
	return m.mayAsk(d, move.From) && m.mayOpen(now, move.Group)
}

// take notes that a move begins, and returns its action.
func (m *Member) take(d *host.Directory, move plan.Move) Action {
	g := &m.groups[move.Group]
	*g = group{state: opening, taken: true}
	if move.Reason == plan.ForLoad {
		g.made = m.placement.Made
	}

	action := Action{Kind: Take, Group: move.Group, Epoch: d.Groups[move.Group].Epoch, From: move.From, Reason: move.Reason}
	if invariant.Mutated(invariant.SkipYield) {
		action.Kind = Open
	}
	return action
}
