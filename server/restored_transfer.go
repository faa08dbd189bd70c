package server

import (
	"context"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/postgres"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/store/transfer"
)

// carryMark makes an import or export keep the restore of its source. The target records it, unless the mark
// holds the data: then the target gets the mark, and its log tells whether it was activated.
func (t *Transfer) carryMark(ctx context.Context, c *transfer.Config, dir string, cluster *postgres.Site) (err error) {
	var at msg.Time
	var holds bool
	target := markedSite{Site: c.Target}
	if t.Export {
		at, holds, err = readClusterMark(ctx, cluster)
		target.mark = func() error { return backup.WriteMark(dir, at, true) }
	} else {
		at, holds, err = backup.ReadMark(dir)
		target.mark = func() error { return cluster.MarkHeld(ctx, at.Std()) }
	}

	c.Amend = haltBefore(at)
	if holds {
		c.Target = target
	} else {
		c.Restored = at
	}
	return err
}

// readClusterMark is backup.ReadMark for a cluster.
func readClusterMark(ctx context.Context, cluster *postgres.Site) (_ msg.Time, holds bool, _ error) {
	at, err := cluster.RestoredAt(ctx)
	if at.IsZero() {
		return 0, false, err
	}
	holds, err = cluster.IsHeld(ctx)
	return msg.TimeOf(at), holds, err
}

// markedSite is the target of a transfer that gets a mark before a server can start on it.
type markedSite struct {
	host.Site
	mark func() error
}

// Finish implements host.Site.
func (s markedSite) Finish(ctx context.Context, t host.Transfer) error {
	if err := s.mark(); err != nil {
		return err
	}
	return s.Site.Finish(ctx, t)
}
