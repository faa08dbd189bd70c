package fitness

import (
	"slices"

	"github.com/holdfast-io/holdfast/host"
)

// Fault says why a node should own no log group. Operators see it.
type Fault string

// The faults of a node.
const (
	CutOff   Fault = "peers"    // it lacks a connection to a node that gets the work
	Unsteady Fault = "unsteady" // a link to such a node or to the database is on trial
	NoBucket Fault = "bucket"
)

// Verdict has the faults of the nodes that are unfit. It never changes once it is returned.
type Verdict map[host.NodeID]Fault

// Apply returns the directory for package plan. A node that is cut off counts as leaving there. Other unfit nodes
// count as drained, so they still stand in for nodes that cannot open a log group.
func (v Verdict) Apply(d *host.Directory) *host.Directory {
	if len(v) == 0 {
		return d
	}
	planned := *d
	planned.Nodes = slices.Clone(d.Nodes)
	for i, node := range d.Nodes {
		planned.Nodes[i].Leaving = node.Leaving || v[node.ID] == CutOff
		planned.Nodes[i].Drained = node.Drained || v[node.ID] != ""
	}
	return &planned
}

// Unreached returns the nodes to which a node has reported a lost link, by host.NodeID.String.
func Unreached(node *host.Node) []string { return decode(node.Report).lost }
