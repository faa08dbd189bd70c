package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file raises the data to msg.ReaderFacts and msg.ReaderRules. No turn waits for that: until the raise, the
// partitions write what older releases read. See docs/adr/0117 and docs/adr/0164.

// factsPause is the time between two attempts at the raise. Each asks the database or all replicas.
const factsPause = 3 * time.Second

// raiseForProgram raises the format to the one without which the program does not start.
func (g *group) raiseForProgram(ctx context.Context) error {
	reader := g.config.Program.Describe().Reader
	if reader >= msg.ReaderRows && g.store == nil && !g.transient {
		return fmt.Errorf("%w: the program needs data format %d: its data was not converted, and the log says why", host.ErrIncompatible, reader)
	}
	return g.raiser.raise(ctx, reader)
}

// openFacts raises the format before the first turn, unless that could delay a takeover or overlook a worker.
func (g *group) openFacts(ctx context.Context, isNew bool) {
	c := &g.config
	g.raiser.refresh() // the last owner may have raised the format, and a run must not return to older rules
	if g.wantsRaise() && (isNew || (!c.Shared && !g.awaitsWorkers())) {
		_ = g.raiseFormat(ctx) // awaitFormat tries again, and reports
	}
	if g.hasFacts() {
		c.Workers.RefuseOlder()
	}
}

// newFacts returns the facts for a recovery.
func (g *group) newFacts() engine.Facts {
	var f engine.Facts
	_, _ = rand.Read(f.Secret[:]) // it never fails
	return f
}

// hasFacts reports whether the data has msg.ReaderFacts, or ends with the process.
func (g *group) hasFacts() bool { return g.transient || g.raiser.reader.Load() >= msg.ReaderFacts }

// wantedFormat returns the format to which the group raises its data.
func (g *group) wantedFormat() uint8 { return cmp.Or(g.config.FormatMax, msg.ReaderNewest) }

// wantsRaise reports whether the group should raise the format. Data without rows cannot have a newer one.
func (g *group) wantsRaise() bool {
	d := g.config.Program.Describe()
	return g.store != nil && !g.config.KeepFormat && d.UsesFacts() && g.raiser.reader.Load() < uint32(g.wantedFormat())
}

// awaitsWorkers reports whether a worker could be in the way of a raise. One that is older than msg.ReaderFacts would make
// other idempotency keys. Later formats change nothing for workers.
func (g *group) awaitsWorkers() bool { return g.config.Workers != nil && !g.hasFacts() }

// awaitFormat repeats the raise until it succeeds or the group stops.
func (g *group) awaitFormat() {
	c, ctx := &g.config, g.raiser.running
	if g.awaitsWorkers() && !retry.Sleep(ctx, c.Workers.ReturnTime()) {
		return
	}
	var logged uint32 // the format in the last line of the log
	for {
		err := g.raiseBesideWorkers(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		if format := g.raiser.reader.Load(); format != logged {
			logged = format
			c.Logger.Info("the data keeps its format for now, and work follows the rules of an older release", "format", format, "reason", err)
		}
		if errors.Is(err, host.ErrIncompatible) || !retry.Sleep(ctx, factsPause) {
			return
		}
	}
}

// raiseBesideWorkers raises the format unless an older worker is connected, and then keeps such workers out.
func (g *group) raiseBesideWorkers(ctx context.Context) error {
	workers := g.config.Workers
	if g.awaitsWorkers() {
		if err := workers.CheckUpgraded(); err != nil {
			return err
		}
	}
	err := g.raiseFormat(ctx)
	if g.hasFacts() {
		workers.RefuseOlder()
	}
	return err
}

// raiseFormat raises the data as far as all members allow, and returns nil if it then has the wanted format.
// Beside a member of release 0.5.0 the data still gets msg.ReaderFacts, which the features of that release need.
func (g *group) raiseFormat(ctx context.Context) (refusal error) {
	for format := g.wantedFormat(); format >= msg.ReaderFacts; format-- {
		err := g.raiser.raiseAside(ctx, format)
		if err == nil {
			break
		}
		refusal = err
	}
	return refusal
}
