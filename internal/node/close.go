package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// close waits for running activities until work ends, and then for handlers. Last, it
// publishes the rows, so that the next start is fast.
func (g *group) close(ctx, work context.Context) error {
	g.activation.close()
	g.check.close()
	g.builds.close()
	unfinished := g.activities.Close(work)
	g.waitForRest(ctx, work) // the result of an activity becomes durable when its workflow receives it
	g.workers.Close()
	g.executors.FinishTurns(work)
	unfinished = errors.Join(unfinished, g.closeExecutors(ctx))
	if g.publishedLast.Load() {
		g.askPartitions(ctx)
	} else if err := g.flush(ctx); unfinished == nil {
		unfinished = err
	}
	g.stop()
	return unfinished
}

// closeExecutors gives the last handlers half of the remaining time, so that one that hangs leaves the rest for saving.
func (g *group) closeExecutors(ctx context.Context) error {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	return g.executors.Close(ctx)
}

// stop ends the loops and the committer.
func (g *group) stop() {
	<-g.started // a node of a cluster may yield the log group just before that
	g.unlisten()
	g.unhold()
	g.unwatch()
	g.activation.close()
	g.check.close()
	g.builds.close()
	g.compactor.cancel()
	g.revisions.stop()
	g.raiser.stop()
	g.stopping.Store(true)
	late := time.AfterFunc(leaveHandlers, g.closeStore) // ends a read for which a loop waits
	g.driver.Stop()
	late.Stop()
	g.evictRuns()
	g.closeStore()
	g.compactor.wait()
	g.account.close()
	g.loads.close()
	for i := range g.loops {
		g.report(i) // for later calls of Stats
	}
	close(g.stopped)
	g.publisher.close()
}

func (g *group) hasFailed() bool {
	select {
	case <-g.broken:
		return true
	default:
		return false
	}
}

const (
	// pollFirst and pollMax are the shortest and the longest pause of waitUntil.
	pollFirst = time.Millisecond
	pollMax   = 16 * time.Millisecond
	// restMax is how long Close waits for messages after the last request was answered.
	// Messages that remain are durable, and the next start delivers them. Without a limit,
	// entities that send to each other endlessly would prevent the stop.
	restMax = time.Second
	// endPart and endMax reserve a part of the time of Close for its steps after requests
	// and activities: a fifth, but at most the time that a large publication takes.
	endPart = 5
	endMax  = 5 * time.Second
)

// AwaitNone waits until a count is zero or ctx ends, and returns the count. It gives up if the node has failed, because
// that can store no outcome.
func AwaitNone(ctx context.Context, failed <-chan error, count func() int) (left int) {
	waitUntil(ctx, func() bool {
		left = count()
		return left == 0 || len(failed) > 0
	})
	return left
}

// workContext returns the context in which requests and activities may finish. It also ends
// when the log fails, because no result can be stored then.
func (g *group) workContext(ctx context.Context) (work context.Context, end func()) {
	work, cancel := WorkContext(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		select {
		case <-g.broken:
			cancel()
		case <-work.Done():
		}
	}()
	return work, func() { cancel(); <-watched }
}

type workEndKey struct{}

// WithWorkEnd returns a context for Close that fixes the end of WorkContext, so that no time is reserved twice.
func WithWorkEnd(ctx context.Context, end time.Time) context.Context {
	return context.WithValue(ctx, workEndKey{}, end)
}

// WorkContext returns a context for requests and activities, which ends before ctx; see endPart.
func WorkContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if end, ok := ctx.Value(workEndKey{}).(time.Time); ok {
		return context.WithDeadline(ctx, end)
	}
	deadline, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}
	return context.WithDeadline(ctx, deadline.Add(-min(time.Until(deadline)/endPart, endMax)))
}

// waitForRest waits up to restMax until all messages and due timers are processed. After the end of work, it
// leaves nearly all time for saving.
func (g *group) waitForRest(ctx, work context.Context) {
	most := restMax
	if work.Err() != nil {
		most = leaveHandlers
	}
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	waitUntil(ctx, func() bool { return g.hasFailed() || g.idle(ctx, g.now()) })
}

// waitUntil waits until a condition holds. It returns false if ctx ends before.
func waitUntil(ctx context.Context, holds func() bool) bool {
	for pause := pollFirst; !holds(); pause = min(2*pause, pollMax) {
		if !retry.Sleep(ctx, pause) {
			return false
		}
	}
	return true
}

// idle reports whether nothing runs, no timer is due up to a time, and all records are
// durable. It checks the loops twice, because a loop may have sent a message to another
// one in between, or an activity may have ended.
func (g *group) idle(ctx context.Context, end msg.Time) bool {
	before, idle := g.checkIdle(ctx, end)
	if !idle {
		return false
	}
	if !g.activities.Idle() {
		return false
	}
	after, idle := g.checkIdle(ctx, end)
	return idle && before == after && g.durable()
}

// durable reports whether all appended records are durable.
func (g *group) durable() (empty bool) {
	g.buffer.With(func(c *partition.Committer) { empty = c.Empty() })
	return empty
}

// flush waits until the rows of all partitions are published.
func (g *group) flush(ctx context.Context) error {
	for i := range g.loops {
		g.driver.Tell(i, partition.Input{Kind: partition.InputFlush})
	}
	for range g.loops {
		select {
		case <-g.flushed:
		case <-g.broken:
			return nil
		case <-g.stopped: // a leader was deposed meanwhile
			return nil
		case <-ctx.Done():
			return fmt.Errorf("stop without the last checkpoints, the next start takes longer: %w", ctx.Err())
		}
	}
	return nil
}
