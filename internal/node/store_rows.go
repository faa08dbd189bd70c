package node

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/fifo"
	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

// This file connects a log group to its row store: it opens and closes the store, and runs the reads of loops and turns.

// Rows configures the state of log groups.
type Rows struct {
	Open   rows.Open
	Budget *Budget      // only Inventory needs none
	Fault  func() error // returns the damage that a store has found; may be nil
	Wait   func() bool  // reports whether reads wait for a bucket; may be nil

	// PublishBytes is the growth of the log, with the cost of changed rows, after which a log group publishes
	// its rows. It bounds the time of a start. The default is publishBytes for all log groups together.
	PublishBytes int64
}

const (
	// publishBytes is about a second of replay: 170,000 small records, or 13,000 rows that have to be read.
	publishBytes = 16 << 20
	// publishBytesMin keeps the files of many log groups from being tiny.
	publishBytesMin = 2 << 20
	// keptLogBytes is the log that all log groups together keep for the last changes of entities.
	keptLogBytes = 64 << 20
)

func (c *Config) publishBytes() int64 {
	if c.Rows.PublishBytes > 0 {
		return c.Rows.PublishBytes
	}
	return max(publishBytes/int64(max(c.Host.Identity().Groups, 1)), publishBytesMin)
}

// recoveryConfig describes the partitions of the group. Without an epoch, rows are only read.
func (g *group) recoveryConfig(epoch msg.Epoch) recovery.Config {
	c := &g.config
	r := recovery.Config{Host: c.Host, Description: c.Program.Describe(), Limits: c.Limits}
	r.Facts.Rules = g.raiser.rules
	_, _ = rand.Read(r.Facts.Secret[:]) // it never fails
	r.Limits.HeavyRunBytes = c.heavyRunBytes()
	r.Holds = c.Hold.Holds
	r.IsElsewhere = g.isElsewhere
	r.Description.Index = GuardIndexes(r.Description.Index, c.Logger)
	r.Rows.IsFull = func() bool { return g.publisher == nil || g.publisher.Room() != nil }
	r.Rows.Open = c.Rows.Open
	r.Rows.Epoch = epoch
	if g.account != nil {
		r.Rows.Budget = g.account
	}
	return r
}

// closeStore closes the store, which ends the calls that wait for it.
func (g *group) closeStore() {
	if g.store != nil {
		_ = g.store.Close() // it only drops what is not published
	}
}

// openRows starts the work for the store of the group.
func (g *group) openRows(recovered []partition.Recovered) {
	c := &g.config
	g.loads = &loads{remote: c.Host.Capabilities().Shared, wait: c.Rows.Wait, watched: &c.Rows.Budget.watched}
	g.loads.more.L = &g.loads.mu

	g.publisher = startPublisher(recovery.NewPublisher(recovery.PublisherConfig{
		Host: c.Host, Store: g.duty, Loops: c.Loops, KeepBytes: keptLogBytes / int64(max(c.Host.Identity().Groups, 1)), Send: g.driver.Tell, Logger: c.Logger,
		Published: g.published.count,
	}, recovered), len(recovered))

	g.account.open(func(changed bool) {
		g.driver.TellAll(partition.Input{Kind: partition.InputRelieve})
		if changed {
			g.announceShortage(g.config.Memory.Status().Short)
		}
	})
}

// handleRows carries out the part of a loop's output that is about rows.
func (g *group) handleRows(loop int, o *partition.Output) {
	for _, l := range o.Loads {
		g.loads.add(func() {
			l.RunCounted(g.config.Memory.Note) // or a run that fills the memory would take one more input after each eviction
			g.driver.Tell(loop, partition.Input{Kind: partition.InputLoaded, Partition: l.Partition, Load: l.Load})
		})
	}
	for _, b := range o.Batches {
		g.publisher.jobs <- job{loop: loop, batch: b}
	}
	if o.Publish&partition.ReasonFlush != 0 || (o.Publish != 0 && len(g.publisher.jobs) < jobsMax/2) { // they pile up while the disk is full
		g.publisher.jobs <- job{loop: loop, reasons: o.Publish}
	}
	if o.Failed != nil && !g.stopping.Load() {
		g.driver.Fail(fmt.Errorf("use the stored state: %w", o.Failed))
	}

	// A reply that shows rows may have to wait for storage, so it leaves the output and is answered after its load.
	direct := 0
	for n := range o.Answers {
		if field.ShowsRows(&o.Answers[n].Reply) {
			g.answerLoaded(o.Answers[n])
			continue
		}
		if direct < n {
			o.Answers[direct] = o.Answers[n]
		}
		direct++
	}
	o.Answers = o.Answers[:direct]
}

func (g *group) answerLoaded(a partition.Answer) {
	g.loads.add(func() { a.Waiter.Answer(field.WithRows(a.Reply)) })
}

// publish publishes the rows of a group that runs, so that its next owner has little to replay.
func (g *group) publish(within time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	_ = g.flush(ctx) // the log has the rest
}

// loads runs reads of the store on goroutines that it starts as needed. Loops never wait for it.
type loads struct {
	mu            sync.Mutex
	more          sync.Cond
	waiting       fifo.Queue[func()] // bounded by the requests in progress and the windows of the channels
	started, idle int
	closed        bool
	ended         sync.WaitGroup

	remote   bool          // the files are on another machine
	wait     func() bool   // Rows.Wait
	watching bool          // watch runs
	watched  *atomic.Int32 // goroutines beyond loadersMax, in all log groups of the process
}

// loadersMax is the number of reads of a log group at one time. It fills the queue of an SSD.
const loadersMax = 16

// remoteLoadersMax bounds the further reads of a process whose files are on another machine. Reads share a round
// trip only if they have begun, and a lookup that needs only the cache must not queue behind them. This many fill
// about three round trips.
const remoteLoadersMax = 512

func (l *loads) add(run func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting.Push(run)
	if l.idle > 0 {
		l.idle--
		l.more.Signal()
	} else if l.started < loadersMax {
		l.started++
		l.ended.Go(l.work)
	} else if l.remote && !l.closed && l.watched.Load() < remoteLoadersMax {
		l.watched.Add(1)
		l.ended.Go(l.help)
	} else if l.wait != nil && !l.watching && !l.closed {
		l.watching = true
		l.ended.Go(l.watch)
	}
}

// watchEvery is the longest time for which a read is queued behind those that wait for a bucket.
const watchEvery = 20 * time.Millisecond

// watchedMax bounds the goroutines of watch. A host lets far fewer reads wait for its bucket, so this counts only those
// that wait in the store for another one, with little more than a stack.
const watchedMax = 8192

// watch gives each queued read a goroutine while others wait for a bucket, because it may need only the cache.
// It ends when the queue is empty.
func (l *loads) watch() {
	for watching := true; watching; {
		time.Sleep(watchEvery)
		l.mu.Lock()
		for l.waiting.Len() > 0 && l.wait() && l.watched.Load() < watchedMax {
			run := l.waiting.Pop()
			l.watched.Add(1)
			l.ended.Go(func() {
				defer l.watched.Add(-1)
				run()
			})
		}
		watching = l.waiting.Len() > 0
		l.watching = watching
		l.mu.Unlock()
	}
}

func (l *loads) work() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.waiting.Len() > 0 || !l.closed {
		if l.waiting.Len() == 0 {
			l.idle++
			l.more.Wait()
			continue
		}
		l.runNext()
	}
}

// help is work for a goroutine that ends when the queue is empty, so that another log group can have one.
func (l *loads) help() {
	defer l.watched.Add(-1)
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.waiting.Len() > 0 {
		l.runNext()
	}
}

// runNext runs the oldest read. The caller holds the mutex, which is free meanwhile.
func (l *loads) runNext() {
	run := l.waiting.Pop()
	l.mu.Unlock()
	defer l.mu.Lock()
	run()
}

// close waits for the reads, which fail at once after the store is closed.
func (l *loads) close() {
	l.mu.Lock()
	l.closed = true
	l.more.Broadcast()
	l.mu.Unlock()
	l.ended.Wait()
}

// readingRows is a program as executors call it. A turn with partial fields also reads the entries that it replaces,
// so that the requests of its partition need not wait for loads.
type readingRows struct{ program.Program }

// Turn implements program.Program.
func (p readingRows) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	if !field.ReadsRows(t.State.Fields) {
		return p.Program.Turn(ctx, t)
	}
	o, err := p.turn(ctx, t)
	if err != nil {
		return &msg.Outcome{Run: t.Run, Fault: err.Error(), Passing: true}
	}
	return o
}

func (p readingRows) turn(ctx context.Context, t *msg.Turn) (o *msg.Outcome, err error) {
	defer rows.Catch(&err)
	o = p.Program.Turn(ctx, t)
	field.ReadReplaced(t.State.Fields, o.Changes)
	return o, nil
}
