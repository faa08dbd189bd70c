package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/driver"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

// recover acquires the log and rebuilds every partition from its checkpoint and the records
// after it. See open for yield. Unless it writes, the data keeps its format. The caller closes g.store.
func (g *group) recover(ctx context.Context, yield func(context.Context) error, writes bool) (epoch msg.Epoch, last host.Frame, list []partition.Recovered, err error) {
	var f *recovery.Follower
	if yield != nil {
		if f, err = g.follow(ctx); err == nil {
			err = yield(ctx)
		}
		if err != nil {
			return 0, last, nil, err
		}
	}
	if epoch, last, err = g.config.Host.Log().Acquire(ctx); err != nil {
		return 0, last, nil, fmt.Errorf("acquire the log: %w", err)
	}
	if f != nil {
		f, err = g.unlessConverted(f)
	}
	switch {
	case f != nil, err != nil:
	case !writes:
		f, err = g.beginRecovery(last.Number, 0)
	default:
		if err = g.convert(ctx, epoch, last.Number); err == nil {
			err = g.checkRowsForViews(false)
		}
		if err == nil {
			f, err = g.beginRecovery(last.Number, epoch)
		}
	}
	if err == nil {
		err = g.readLog(ctx, f)
	}
	if err != nil {
		return 0, last, nil, err
	}
	list, err = f.DoneAt(&last)
	for _, one := range list {
		g.recovery.Entities += one.Engine.Stats().Entities
	}
	return epoch, last, list, err
}

// beginRecovery loads the checkpoints. Last is the last frame of the log.
func (g *group) beginRecovery(last msg.FrameNumber, epoch msg.Epoch) (*recovery.Follower, error) {
	r, err := recovery.Begin(g.recoveryConfig(epoch))
	if err != nil {
		return nil, err
	}
	g.store, g.recovery.Rows = r.Store(), r.Store() != nil
	if err := g.load(r); err != nil {
		return nil, err
	}
	return r.Follow(last)
}

const (
	// followedMax is how many frames a follower may be behind when it stops to follow: the log
	// group stands still while it reads the rest.
	followedMax = 4
	// followRounds bounds the attempts to come that close.
	followRounds = 50
)

// follow loads the checkpoints and reads the log of another node until it is close to its end. It returns
// nil for rows: their owner publishes them before it yields, and may delete their files until then.
// So it does for an empty log group, whose owner may be about to give it rows.
func (g *group) follow(ctx context.Context) (*recovery.Follower, error) {
	if empty, err := g.isEmpty(); empty || err != nil {
		return nil, err
	}
	if err := g.checkRowsForViews(true); err != nil { // the owner keeps the group
		return nil, err
	}
	if has, wants, err := g.wantsRows(); has || wants || err != nil {
		return nil, err
	}
	f, err := g.beginRecovery(math.MaxUint64-1, 0) // the last frame changes
	if err != nil {
		return nil, err
	}
	for round := range followRounds {
		from := f.Next()
		if err := g.readLog(ctx, f); err != nil || round > 0 && f.Next()-from <= followedMax {
			return f, err
		}
		if list, err := f.Done(); err == nil && round == 0 {
			g.logCensus(list) // it decodes thousands of states, which must not be part of the pause
		}
	}
	return f, nil
}

// isEmpty reports whether the log has no frame, and never had one.
func (g *group) isEmpty() (bool, error) {
	log := g.config.Host.Log()
	oldest := log.Oldest()
	for _, err := range log.Frames(oldest) {
		return false, err
	}
	return oldest <= 1, nil
}

// unlessConverted returns nil if the last owner has converted the data since f began to follow.
func (g *group) unlessConverted(f *recovery.Follower) (*recovery.Follower, error) {
	if has, err := recovery.HasRows(g.config.Host); has || err != nil {
		return nil, err
	}
	return f, nil
}

// load loads the checkpoints in parallel.
func (g *group) load(r *recovery.Recovery) error {
	var saved []msg.Partition
	for _, p := range g.config.Host.Identity().Owned() {
		if c := r.Checkpoint(p); c.Frame > 0 {
			g.recovery.Checkpoints++
			g.recovery.CheckpointMiB += int(c.Bytes >> 20)
			saved = append(saved, p)
		}
	}
	errs := make([]error, len(saved))
	g.readPartitions(len(saved), func(n int) { errs[n] = r.Load(saved[n]) })
	return cmp.Or(errs...)
}

// readPartitions calls read with each number below count, in parallel, and waits for the calls.
func (g *group) readPartitions(count int, read func(n int)) {
	readers := g.config.Loops
	if g.store != nil { // they mostly wait
		readers = loadersMax
	}
	var next atomic.Int64
	var wait sync.WaitGroup
	for range min(readers, count) {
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
