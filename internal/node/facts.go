package node

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file raises the data to msg.ReaderFacts. No turn waits for that: until the raise, the partitions write what
// older releases read. See docs/adr/0117-format-6-is-raised-in-the-background.md.

// factsPause is the time between two attempts at the raise. Each asks the database or all replicas.
const factsPause = 3 * time.Second

// openFacts raises the format before the first turn, unless that could delay a takeover or overlook a worker.
func (g *group) openFacts(ctx context.Context, isNew bool) {
	c := &g.config
	if g.wantsFacts() && (isNew || !c.Shared && c.Workers == nil) {
		_ = g.raiser.raiseAside(ctx, msg.ReaderFacts) // awaitFacts tries again, and reports
	}
	if g.hasFacts() {
		c.Workers.RefuseOlder()
	}
}

// newFacts returns the facts for a recovery.
func (g *group) newFacts() engine.Facts {
	f := engine.Facts{Allowed: g.hasFacts, HasRules: g.hasRules}
	_, _ = rand.Read(f.Secret[:]) // it never fails
	return f
}

// hasFacts reports whether no older release can open the data.
func (g *group) hasFacts() bool { return g.transient || g.raiser.reader.Load() >= msg.ReaderFacts }

// hasRules is like hasFacts, for msg.ReaderRules.
func (g *group) hasRules() bool { return g.transient || g.raiser.reader.Load() >= msg.ReaderRules }

// wantsFacts reports whether the group should raise the format. Data without rows cannot have it.
func (g *group) wantsFacts() bool {
	d := g.config.Program.Describe()
	return g.store != nil && !g.config.KeepFormat && d.UsesFacts()
}

// awaitFacts repeats the raise until it succeeds or the group stops.
func (g *group) awaitFacts() {
	c, ctx := &g.config, g.raiser.running
	if !retry.Sleep(ctx, c.Workers.ReturnTime()) {
		return
	}
	for logged := false; ; logged = true {
		err := g.raiseForFacts(ctx)
		if err == nil {
			c.Workers.RefuseOlder()
			break
		}
		if !logged && ctx.Err() == nil {
			c.Logger.Info("the data keeps its format for now, and new work gets ids in the old way", "reason", err)
		}
		if errors.Is(err, host.ErrIncompatible) || !retry.Sleep(ctx, factsPause) {
			return
		}
	}
}

// raiseForFacts raises the format unless an older worker is connected, which would make other idempotency keys.
func (g *group) raiseForFacts(ctx context.Context) error {
	if err := g.config.Workers.CheckUpgraded(); err != nil {
		return err
	}
	return g.raiser.raiseAside(ctx, msg.ReaderFacts)
}
