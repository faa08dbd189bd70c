package node

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/engine/stats"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node/activity"
	"github.com/holdfast-io/holdfast/internal/node/executor"
	"github.com/holdfast-io/holdfast/internal/node/pace"
)

// Stats holds the counters of a node.
type Stats struct {
	Partitions stats.Partition // sum of all partitions
	Loops      partition.Stats
	Log        partition.CommitterStats
	Executors  executor.Stats
	Activities activity.Stats
	Gate       []pace.Stats
	Inflight   int
	Recovery   Recovery
	Format     int // the reader of the data

	PendingErasure time.Duration // age of the oldest erasure whose data may still be in a file

	CrashPause *answer.CrashPause // nil unless attempts wait in one

	// Of a ClusterNode.
	Cluster answer.Cluster
	Past    *Stats // sum of the log groups that have left, at their end
}

// Totals returns numbers whose counters do not fall when a log group leaves.
func (s Stats) Totals() Stats {
	if s.Past != nil {
		s.add(*s.Past)
	}
	return s
}

// add adds the counters of another log group.
func (s *Stats) add(o Stats) {
	s.Partitions = s.Partitions.Add(o.Partitions)
	s.Loops = s.Loops.Add(o.Loops)
	s.Log = s.Log.Add(o.Log)
	s.PendingErasure = max(s.PendingErasure, o.PendingErasure)
	s.Executors = s.Executors.Add(o.Executors)
	s.Recovery, s.Format = s.Recovery.add(o.Recovery), max(s.Format, o.Format)
}

// stats returns the current counters, without those of ingress and activities. If ctx ends or the node is closed before a loop has
// reported, stats returns the last report of that loop.
func (g *group) stats(ctx context.Context) Stats {
	s := Stats{Executors: g.executors.Stats(), Recovery: g.recovery, Format: host.ReaderOf(g.config.Host), PendingErasure: g.pendingErasure()}
	s.Loops.Checkpoints, s.Loops.CheckpointFailures = g.published.done.Load(), g.published.failed.Load()
	g.buffer.With(func(c *partition.Committer) { s.Log = c.Stats() })
	for i := range g.observed {
		g.requestReport(ctx, i)
		o := &g.observed[i]
		o.mu.Lock()
		s.Partitions = s.Partitions.Add(o.partitions)
		s.Loops = s.Loops.Add(o.loop)
		o.mu.Unlock()
	}
	return s
}

// publications counts the publications of rows.
type publications struct{ done, failed atomic.Uint64 }

func (p *publications) count(err error) {
	if err != nil {
		p.failed.Add(1)
	} else {
		p.done.Add(1)
	}
}

// observed is the last report of a loop.
type observed struct {
	wanted atomic.Bool // a caller waits for a new report

	mu         sync.Mutex
	loop       partition.Stats
	partitions stats.Partition
	idle       bool
	due        msg.Time        // of its next timer; 0: it has none
	waiting    []chan struct{} // closed by the next report
}

// requestReport waits for a new report of a loop.
func (g *group) requestReport(ctx context.Context, loop int) {
	o := &g.observed[loop]
	reported := make(chan struct{})
	o.mu.Lock()
	o.waiting = append(o.waiting, reported)
	o.mu.Unlock()
	o.wanted.Store(true)
	g.driver.Tell(loop, partition.Input{Kind: partition.InputNudge})
	select {
	case <-reported:
	case <-g.stopped:
	case <-ctx.Done():
	}
}

// observe makes a loop report if a caller waits for that. It runs in the goroutine of the
// loop.
func (g *group) observe(loop int) {
	if g.observed[loop].wanted.Load() {
		g.report(loop)
	}
}

// report stores the counters of a loop and wakes the waiting callers.
func (g *group) report(loop int) {
	o, l := &g.observed[loop], g.loops[loop]
	o.wanted.Store(false) // before reading: later callers get the next report
	o.mu.Lock()
	defer o.mu.Unlock()
	o.loop, o.partitions, o.idle, o.due = l.Stats(), l.PartitionStats(), l.Idle(g.now()), l.Due()
	for _, reported := range o.waiting {
		close(reported)
	}
	o.waiting = nil
}

// checkIdle reports whether all loops are idle and have no timer up to end. It also returns
// the sum of their steps.
func (g *group) checkIdle(ctx context.Context, end msg.Time) (steps uint64, idle bool) {
	idle = true
	for i := range g.observed {
		g.requestReport(ctx, i)
		o := &g.observed[i]
		o.mu.Lock()
		idle = idle && o.idle && (o.due == 0 || o.due > end)
		steps += o.loop.Steps
		o.mu.Unlock()
	}
	return steps, idle && ctx.Err() == nil
}
