package member

import (
	"slices"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/node/cluster/fitness"
)

// This file hands log groups over through the database, because no node can ask an owner that is cut off to yield
// them (docs/design/clusters.md#nodes-that-are-cut-off).

// releases reports whether a node gives up its log groups by itself. One that stores no report cannot.
func (m *Member) releases(d *host.Directory, id host.NodeID) bool {
	return m.Verdict[id] == fitness.CutOff && slices.ContainsFunc(d.Nodes, func(n host.Node) bool { return n.ID == id && n.Report != "" })
}

// release returns the next step for a log group that this node owns. It frees only an epoch that this node will never
// run again, so that statement may arrive late, or twice.
func (m *Member) release(number uint16, entry *host.Ownership) (Action, bool) {
	switch g := &m.groups[number]; g.state {
	case running:
		return Action{Kind: Release, Group: number, Epoch: g.epoch}, true
	case away, yielded:
		return Action{Kind: Free, Group: number, Epoch: entry.Epoch}, true
	default:
		return Action{}, false
	}
}
