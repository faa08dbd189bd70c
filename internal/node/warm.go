package node

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/node/cluster/member"
)

const (
	// warmMax is the time for which a planned move waits for the files of its log group, while the owner still serves.
	warmMax = 30 * time.Second
	// warmLeavingMax is that time for an owner that shuts down: it has 15 s for 16 moves.
	warmLeavingMax = 500 * time.Millisecond
)

// warm begins to fetch the files of a log group, which may take the part of the cache that an even share of the log groups has.
// The channel is closed when that is done.
func (n *ClusterNode) warm(ctx context.Context, group uint16) <-chan struct{} {
	done, d := make(chan struct{}), n.Directory()
	if n.config.Warm == nil {
		close(done)
		return done
	}
	n.tasks.Go(func() {
		defer close(done)
		n.config.Warm(ctx, group, float64(len(d.Nodes))/float64(len(d.Groups)))
	})
	return done
}

// awaitWarm fetches the files of a log group that moves here. It returns early if the owner stops to serve it.
func (n *ClusterNode) awaitWarm(ctx context.Context, a *member.Action) {
	ctx, cancel := context.WithTimeout(ctx, warmMax)
	defer cancel()
	began, done := time.Now(), n.warm(ctx, a.Group)
	waitUntil(ctx, func() bool {
		select {
		case <-done:
			return true
		default:
		}
		d := n.Directory()
		g, stays := d.Groups[a.Group], func(owner host.Node) bool {
			return owner.ID == a.From && owner.Connected && (!owner.Leaving || time.Since(began) < warmLeavingMax)
		}
		return g.Owner != a.From || g.Epoch != a.Epoch || !slices.ContainsFunc(d.Nodes, stays) || slices.Contains(n.relay.Missing(), a.Group)
	})
}
