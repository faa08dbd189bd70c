package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

// This file takes a log group through format conversion (recovery.Enter) before it serves. The log groups of a node take turns at
// converting.

// entry is a log group that has passed format conversion.
type entry struct {
	epoch      msg.Epoch
	last       host.Frame
	partitions []partition.Recovered
	kinds      recovery.NewKinds
}

// isNew reports whether no partition has a record.
func (e *entry) isNew() bool {
	return !slices.ContainsFunc(e.partitions, func(r partition.Recovered) bool { return r.Engine.Index() > 0 })
}

// enter acquires the log, converts old data, and recovers the partitions. See open for yield. The caller closes g.store.
func (g *group) enter(ctx context.Context, yield func(context.Context) error) (*entry, error) {
	c := &g.config
	turn := &conversionTurn{of: g.conversions}
	defer turn.release()
	if yield != nil {
		if err := g.prepareTake(ctx, turn); err != nil {
			return nil, err
		}
		if err := yield(ctx); err != nil {
			return nil, err
		}
	}

	epoch, last, err := c.Host.Log().Acquire(ctx)
	if err != nil {
		return nil, fmt.Errorf("acquire the log: %w", err)
	}
	e := &entry{epoch: epoch, last: last}
	format := host.ReaderOf(c.Host)

	err = recovery.Enter(ctx, g.conversion(ctx, turn, epoch, last.Number), func() (err error) {
		if e.partitions, err = g.recover(ctx, epoch, &e.last); err != nil {
			return err
		}
		g.adoptTime(g.timeOfData(e.partitions))
		return g.checkProgram(e)
	})
	if err != nil {
		return nil, err
	}
	if !e.isNew() {
		c.logRaise(format)
	}
	return e, nil
}

// checkProgram refuses a program that does not fit the data, and finds what the group has to record at its start.
func (g *group) checkProgram(e *entry) (err error) {
	e.kinds, err = recovery.CheckProgram(e.partitions, g.config.Program.Describe(), g.now())
	if err == nil {
		e.kinds.AddLosses(e.partitions, host.LossesOf(g.config.Host.Log()), g.now())
		g.restoredAt.Store(int64(e.kinds.RestoredAt))
	}
	return err
}

// prepareTake returns when a group that has an owner can pass format conversion at once. The owner serves the group meanwhile, and
// keeps one that this node could not convert.
func (g *group) prepareTake(ctx context.Context, turn *conversionTurn) error {
	c := &g.config
	if hasRows, err := recovery.HasRows(c.Host); hasRows || err != nil {
		return err
	}
	if err := g.conversions.recentFailure(c.Host.Identity().Group); err != nil {
		return err
	}
	if err := recovery.CheckMemory(c.Host, c.Memory.Status().Limit.Bytes); err != nil {
		return err
	}
	return turn.takeServed(ctx)
}

// conversion says how the group gets rows, if it has none.
func (g *group) conversion(ctx context.Context, turn *conversionTurn, epoch msg.Epoch, last msg.FrameNumber) recovery.Conversion {
	c := &g.config
	conversion := recovery.Conversion{
		Config: g.recoveryConfig(epoch), Last: last, Fault: c.Rows.Fault,
		RoundBytes: c.Rows.Budget.Limit() / recovery.CheckpointGrowth, MemoryBytes: c.Memory.Status().Limit.Bytes,
	}

	logger := c.Logger.With("group", c.Host.Identity().Group)
	var began, logged time.Time
	conversion.Begin = func() (end func(error), err error) {
		if err := turn.takeUnserved(ctx); err != nil {
			return nil, err
		}
		began = time.Now()
		logged = began
		logger.Info("converting the data, so that state need not fit into memory")
		return func(err error) {
			turn.release()
			if err == nil {
				logger.Info("converted", "took_ms", time.Since(began).Milliseconds())
			} else if ctx.Err() == nil && !errors.Is(err, host.ErrFenced) {
				g.conversions.noteFailure(c.Host.Identity().Group, err)
			}
		}, nil
	}
	conversion.Progress = func(done, total int) {
		if time.Since(logged) > progressEvery {
			logged = time.Now()
			logger.Info("converting", "partitions", done, "of", total)
		}
	}
	return conversion
}

// failedConversionPause is the time for which a node leaves a log group with its owner after it has failed to convert
// it. Each attempt stops the group for seconds.
const failedConversionPause = 5 * time.Minute

// conversions lets the log groups of a node take turns at converting, because each conversion may use the whole budget.
// It is safe for concurrent use.
type conversions struct {
	turn     chan struct{} // has an element while a log group has the turn
	unserved atomic.Int32  // the log groups that wait for the turn while no node serves them
	failures sync.Map      // from the number of a log group to its last failedConversion
}

type failedConversion struct {
	at  time.Time
	err error
}

func newConversions() *conversions { return &conversions{turn: make(chan struct{}, 1)} }

func (c *conversions) noteFailure(group uint16, err error) {
	c.failures.Store(group, failedConversion{time.Now(), err})
}

// recentFailure returns the error of a conversion that has failed within failedConversionPause, or nil.
func (c *conversions) recentFailure(group uint16) error {
	found, _ := c.failures.Load(group)
	failure, ok := found.(failedConversion)
	if !ok || time.Since(failure.at) > failedConversionPause {
		return nil
	}
	return fmt.Errorf("its owner keeps it for up to %v after a failed conversion: %w", failedConversionPause, failure.err)
}

// conversionTurn is the claim of one log group to the turn. It belongs to one goroutine.
type conversionTurn struct {
	of     *conversions
	isHeld bool
}

// errUnservedFirst ends a take that would delay a log group which no node serves. It is no fault of the node.
var errUnservedFirst = fmt.Errorf("%w: a log group that no node serves is converted first", host.ErrFenced)

// takeServed waits for the turn of a log group that its owner still serves. It gives way to those that none serves.
func (t *conversionTurn) takeServed(ctx context.Context) error {
	if err := t.take(ctx); err != nil {
		return err
	}
	if t.of.unserved.Load() > 0 {
		t.release()
		return errUnservedFirst
	}
	return nil
}

// takeUnserved waits for the turn of a log group whose log this node has acquired.
func (t *conversionTurn) takeUnserved(ctx context.Context) error {
	t.of.unserved.Add(1)
	defer t.of.unserved.Add(-1)
	return t.take(ctx)
}

// take waits for the turn, unless the log group has it.
func (t *conversionTurn) take(ctx context.Context) error {
	if t.isHeld {
		return nil
	}
	select {
	case t.of.turn <- struct{}{}:
		t.isHeld = true
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t *conversionTurn) release() {
	if t.isHeld {
		t.isHeld = false
		<-t.of.turn
	}
}
