//go:build integration

package node

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// BlockLoops makes a loop of each log group stand still at its next report, as it does in a step that waits for a read.
func (n *ClusterNode) BlockLoops() (release func()) {
	groups := n.local()
	for _, g := range groups {
		g.observed[0].mu.Lock()
	}
	return func() {
		for _, g := range groups {
			g.observed[0].mu.Unlock()
		}
	}
}

// HoldAllAttempts is holdAllAttempts, and returns the number of log groups that are then held. With exchanged,
// one log group has left since the hand-over began, and another has arrived.
func (n *ClusterNode) HoldAllAttempts(exchanged bool) (held int) {
	owned := n.local()
	if exchanged {
		owned[0] = new(group)
	}
	n.holdAllAttempts(owned)
	for _, g := range n.local() {
		if !g.heldUntil.IsZero() {
			held++
		}
	}
	return held
}

// NewTaker returns a function that takes log groups through format conversion, as one node does.
func NewTaker() func(context.Context, Config, func(context.Context) error) error {
	shared := newConversions()
	return func(ctx context.Context, c Config, yield func(context.Context) error) error {
		g := newGroup(c.withDefaults())
		g.conversions = shared
		g.adoptTime = func(msg.Time) {}
		defer g.closeStore()
		_, err := g.enter(ctx, yield)
		return err
	}
}
