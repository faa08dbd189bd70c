package postgres

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

var _ host.Purger = (*group)(nil)

// Purge implements host.Purger. It deletes rows without waiting for garbageAge: a node that takes over a log
// group with files reads nothing before it is the owner. Objects stay for BucketConfig.Keep.
func (g *group) Purge(ctx context.Context, before msg.FrameNumber) error {
	if g.Oldest() < before {
		return host.ErrPurging
	}
	epoch, _ := g.known()
	held := g.files.expireGarbage()
	err := cmp.Or(g.deleteFrames(before), g.delete(deleteEarlierSQL, epoch+1, []int64{}), g.files.sweep(), g.cluster.bucket.prune(ctx))
	if err == nil && held {
		return fmt.Errorf("%w: a copy is reading some", host.ErrPurging)
	}
	return err
}

// expireGarbage lets the next sweep drop all removed files, and those of earlier owners. It reports whether a hold
// keeps any.
func (f *files) expireGarbage() (held bool) {
	f.turn.Lock()
	defer f.turn.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	r := &f.garbage
	for id := range r.removed {
		r.removed[id], held = time.Time{}, held || r.holds[id] > 0
	}
	if !r.began.IsZero() {
		r.began, r.cleaned = r.began.Add(-garbageAge), false
	}
	return held
}
