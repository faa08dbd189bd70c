package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/driver"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

// recover rebuilds every partition from its stored state and the records after it, up to the last frame of the
// acquired log. Without an epoch, it only reads, and the data may have checkpoints. The caller closes g.store.
func (g *group) recover(ctx context.Context, epoch msg.Epoch, last *host.Frame) ([]partition.Recovered, error) {
	r, err := recovery.Begin(g.recoveryConfig(epoch))
	if err != nil {
		return nil, err
	}
	g.store = r.Store()
	if err := g.load(r); err != nil {
		return nil, err
	}

	f, err := r.Follow(last.Number)
	if err != nil {
		return nil, err
	}
	if err := g.readLog(ctx, f); err != nil {
		return nil, err
	}

	list, err := f.DoneAt(last)
	for _, one := range list {
		g.recovery.Entities += one.Engine.Stats().Entities
	}
	return list, err
}

// load loads the checkpoints in parallel.
func (g *group) load(r *recovery.Recovery) error {
	var saved []msg.Partition
	for _, p := range g.config.Host.Identity().Owned() {
		if c := r.Checkpoint(p); c.Frame > 0 {
			g.recovery.Checkpoints++
			saved = append(saved, p)
		}
	}
	errs := make([]error, len(saved))
	g.readPartitions(len(saved), func(n int) { errs[n] = r.Load(saved[n]) })
	return cmp.Or(errs...)
}

// readPartitions calls read with each number below count, in parallel, and waits for the calls.
func (g *group) readPartitions(count int, read func(n int)) {
	var next atomic.Int64
	var wait sync.WaitGroup
	for range min(loadersMax, count) { // they mostly wait
		wait.Go(func() {
			for n := int(next.Add(1)) - 1; n < count; n = int(next.Add(1)) - 1 {
				read(n)
			}
		})
	}
	wait.Wait()
}

// startLoops starts the recovered partitions and returns the first output of each loop.
// For the inputs that are blamed for the end of the last process, it counts an attempt.
func (g *group) startLoops(epoch msg.Epoch, kinds recovery.NewKinds, blamed map[msg.Partition][]msg.Fingerprint) ([]*partition.Output, error) {
	first := make([]*partition.Output, len(g.loops))
	var wait sync.WaitGroup
	for i, l := range g.loops {
		wait.Add(1)
		go func() {
			defer wait.Done()
			first[i] = recovery.Start(l, g.now(), epoch, kinds, blamed)
		}()
	}
	wait.Wait()
	if len(blamed) > 0 {
		// The counted attempts must be durable before any handler runs and before the marks are
		// cleared. Otherwise, an input that ends each process at once would never reach its
		// last attempt.
		if err := g.writeBuffer(); err != nil {
			return nil, fmt.Errorf("write the attempts of interrupted inputs: %w", err)
		}
	}
	return first, nil
}

// writeBuffer makes all records durable while no driver runs.
func (g *group) writeBuffer() error {
	for {
		var next partition.Work
		empty := false
		g.buffer.With(func(c *partition.Committer) {
			if empty = c.Empty(); !empty {
				c.Want(c.Stats().Appended, 1)
				next = c.Next(g.now())
			}
		})
		switch {
		case empty:
			return nil
		case next.Frame == nil:
			time.Sleep(next.Wait)
			continue
		}
		err := driver.Write(g.buffer, g.config.Host.Log(), g.now, next, func(position msg.Position) {
			for _, l := range g.loops {
				l.Push(partition.Input{Kind: partition.InputDurable, Position: position})
			}
		})
		if err != nil {
			return err
		}
	}
}

// progressEvery is the time between two lines in the log about a long recovery.
const progressEvery = 2 * time.Second

// readLog reads the rest of the log and folds its records.
func (g *group) readLog(ctx context.Context, f *recovery.Follower) (err error) {
	folders := newFolders(f.Recovery, g.config.Loops, g.store != nil && g.config.Host.Capabilities().Shared)
	defer func() { err = errors.Join(err, folders.close()) }()
	logged := time.Now()
	return f.ReadOn(folders.add, func(frame *host.Frame) error {
		g.recovery.Frames++
		g.recovery.Records += uint64(frame.Count)
		if time.Since(logged) <= progressEvery {
			return nil
		}
		logged = time.Now()
		g.config.Logger.Info("recovering", "frame", frame.Number, "records", g.recovery.Records)
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("recovery was interrupted: %w", err)
		}
		return nil
	})
}
