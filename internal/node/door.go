package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

// entry is a log group that has passed the door.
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

// enter acquires the log, passes the door, and recovers the partitions. See open for yield. The caller closes g.store.
func (g *group) enter(ctx context.Context, yield func(context.Context) error) (*entry, error) {
	c := &g.config
	if yield != nil {
		// The owner keeps a group that this node could not convert.
		if err := recovery.CheckMemory(c.Host, c.Memory.Status().Limit.Bytes); err != nil {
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

	err = recovery.Enter(ctx, g.conversion(epoch, last.Number), func() (err error) {
		if e.partitions, err = g.recover(ctx, epoch, &e.last); err != nil {
			return err
		}
		g.adoptTime(g.timeOfData(e.partitions))
		e.kinds, err = recovery.CheckProgram(e.partitions, c.Program.Describe(), g.now())
		return err
	})
	if err != nil {
		return nil, err
	}
	if !e.isNew() {
		c.logRaise(format)
	}
	return e, nil
}

// conversion says how the group gets rows, if it has none.
func (g *group) conversion(epoch msg.Epoch, last msg.FrameNumber) recovery.Conversion {
	c := &g.config
	conversion := recovery.Conversion{
		Config: g.recoveryConfig(epoch), Last: last, Fault: c.Rows.Fault,
		RoundBytes: c.Rows.Budget.Limit() / recovery.CheckpointGrowth, MemoryBytes: c.Memory.Status().Limit.Bytes,
	}

	logger := c.Logger.With("group", c.Host.Identity().Group)
	var began, logged time.Time
	conversion.Begin = func() (end func(error)) {
		// Each conversion may use the whole budget, so those of a node take turns.
		c.Rows.Budget.converting.Lock()
		began = time.Now()
		logged = began
		logger.Info("converting the data, so that state need not fit into memory: older versions of Holdfast will refuse it")
		return func(err error) {
			c.Rows.Budget.converting.Unlock()
			if err == nil {
				logger.Info("converted", "took_ms", time.Since(began).Milliseconds())
			}
		}
	}
	conversion.Progress = func(done, total int) {
		if time.Since(logged) > progressEvery {
			logged = time.Now()
			logger.Info("converting", "partitions", done, "of", total)
		}
	}
	return conversion
}
