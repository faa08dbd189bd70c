package node

import (
	"context"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
	"github.com/holdfast-io/holdfast/internal/node/share"
	"github.com/holdfast-io/holdfast/internal/program"
)

// This file keeps the node's clock no earlier than its data (docs/adr/0209).

func (g *group) now() msg.Time { return g.config.Clock.Time() }

// timeOfData returns the time at which the clock of recovered partitions begins at the earliest.
func (g *group) timeOfData(recovered []partition.Recovered) (latest msg.Time) {
	for _, r := range recovered {
		latest = max(latest, r.Engine.Tables().Time)
	}
	// A backup ends after its last record, and new runs would be taken for restored ones until its mark. But the mark
	// may be from a wrong clock, and a jump fires timers. So it may at most double the lead that the data has anyway.
	mark := g.config.Program.Describe().Restored
	if lead := latest - g.config.Clock.Wall(); mark-latest > lead {
		return latest
	}
	return max(latest, mark)
}

// adoptTime is group.adoptTime in a cluster.
func (n *ClusterNode) adoptTime(data msg.Time) {
	n.config.Clock.Raise(data)
	n.shareTime()
}

// shareTime keeps the nodes on one time, because the messages between log groups carry times. A peer may have
// missed a short jump of the database.
func (n *ClusterNode) shareTime() {
	for _, peer := range n.Directory().Nodes {
		n.announceTime(peer.ID)
	}
}

// connected announces the time before the routes, so a node that has all routes knows the times of their owners.
func (n *ClusterNode) connected(peer host.NodeID) {
	n.announceTime(peer)
	n.relay.Connected(peer)
}

// announceTime sends a reading, unless the database has the same. It is old when it arrives, so nodes cannot push
// each other forward.
func (n *ClusterNode) announceTime(peer host.NodeID) {
	if now := n.now(); now > n.config.Clock.Wall() {
		n.mesh.Load().Send(peer, &wire.Frame{Kind: wire.KindTime, Sent: now})
	}
}

// wakeLoops lets the loops set their timers again.
func (g *group) wakeLoops() { g.driver.TellAll(partition.Input{Kind: partition.InputNudge}) }

// stepClock is the clock of local steps and attempts.
type stepClock struct{ clock *share.Clock }

var _ program.Clock = stepClock{}

// Now implements program.Clock.
func (c stepClock) Now() msg.Time { return c.clock.Time() }

// WithDeadline implements program.Clock. If the context ended before the clock showed that time, the run would take
// its own timeout for a failure of the step.
func (c stepClock) WithDeadline(ctx context.Context, at msg.Time) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, c.clock.Stretch(time.Duration(at-c.Now())))
}
