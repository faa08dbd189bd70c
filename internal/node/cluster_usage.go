package node

import (
	"context"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/driver"
	"github.com/holdfast-io/holdfast/internal/program"
)

// This file divides the CPU of a cluster's node among its log groups (docs/design/cluster-placement.md#placement-follows-the-load).

// timed is a program that adds the time of its turns to a sum.
type timed struct {
	program.Program
	busy *driver.Busy
}

// Turn implements program.Program.
func (p timed) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	defer p.busy.End(p.busy.Begin())
	return p.Program.Turn(ctx, t)
}

// usage is the CPU time of a node at one moment.
type usage struct{ at, cpu time.Duration }

// divide advances to a later usage. It returns the CPU of each log group since then, in milliseconds a second.
func (u *usage) divide(later usage, groups []*group) []int {
	busy, sum := make([]float64, len(groups)), 0.0
	for i, g := range groups {
		busy[i] = float64(g.busy.Take())
		sum += busy[i]
	}
	shares := make([]int, len(groups))
	used := 1000 * float64(later.cpu-u.cpu) / float64(later.at-u.at)
	for i := range shares {
		shares[i] = int(used * busy[i] / max(sum, 1))
	}
	*u = later
	return shares
}
