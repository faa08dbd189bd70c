package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/node/cluster/member"
	"github.com/holdfast-io/holdfast/internal/node/cluster/plan"
)

const (
	// warmMax is the time for which a planned move waits for the files of its log group, while the owner still serves.
	warmMax = 30 * time.Second
	// warmLeavingMax is that time while the owner shuts down: it has 15 s for all its moves, which may take several rounds.
	warmLeavingMax = 500 * time.Millisecond
	// warmBesideLeavingMax is that time while another node shuts down. A fetch from a bucket that is away has failed by then.
	warmBesideLeavingMax = 4 * time.Second
)

// warm begins to fetch the files of a log group, which may take the part of the cache that an even share of the log groups has.
// The channel gets the result.
func (n *ClusterNode) warm(ctx context.Context, group uint16) <-chan error {
	done, d := make(chan error, 1), n.Directory()
	if n.config.Warm == nil {
		done <- nil
		return done
	}
	n.tasks.Go(func() { done <- n.config.Warm(ctx, group, float64(len(d.Nodes))/float64(len(d.Groups))) })
	return done
}

// awaitWarm fetches the files of a log group that moves here. It returns early if the owner stops to serve it. After an error,
// the log group is better off with an owner that stays. The error is host.ErrFenced if the move is overridden.
func (n *ClusterNode) awaitWarm(ctx context.Context, a *member.Action) error {
	together := n.warming.Add(1)
	defer n.warming.Add(-1)

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	began := time.Now()
	done := n.warm(ctx, a.Group)
	move := plan.Move{Group: a.Group, From: a.From, To: n.config.Cluster.Self(), Reason: a.Reason}

	stays, overridden := false, false
	waitUntil(ctx, func() bool {
		d := n.Directory()
		g := d.Groups[a.Group]
		at := slices.IndexFunc(d.Nodes, func(owner host.Node) bool { return owner.ID == a.From && owner.Connected })
		serves := at >= 0 && g.Owner == a.From && g.Epoch == a.Epoch && n.relay.Lost(a.Group) == 0 // a new node has no route yet
		stays = serves && !d.Nodes[at].Leaving

		// A shutdown of any node shortens the wait. If the owner stays, the wait is still long enough for a fetch
		// from an unreachable bucket to fail, so that the log group does not move to a node that cannot read its files.
		limit := warmLeavingMax
		if stays {
			limit = warmBesideLeavingMax
		}
		hurried := time.Since(began) > limit && slices.ContainsFunc(d.Nodes, func(node host.Node) bool { return node.Leaving })
		overridden = n.leaving.Load() || plan.Overridden(n.verdict().Apply(&d), move)

		// The moves of a drain share the bandwidth, so they get the sum of their times.
		together = max(together, n.warming.Load())
		late := time.Since(began) > time.Duration(together)*warmMax
		return len(done) > 0 || !serves || hurried || late || overridden
	})

	if overridden {
		return fmt.Errorf("a pin, a drain or a shutdown keeps log group %d from this node: %w", a.Group, host.ErrFenced)
	}
	if len(done) == 0 || !stays || ctx.Err() != nil {
		return nil
	}
	if err := <-done; err != nil {
		return fmt.Errorf("log group %d stays at node %v, which serves it: fetch its files: %w", a.Group, a.From, err)
	}
	return nil
}
