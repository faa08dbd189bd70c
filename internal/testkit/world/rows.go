package world

import (
	"cmp"
	"errors"
	"log/slog"
	"math"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/store/flat"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// This file simulates the rows of log groups. The twins keep everything, so they show what was lost.

// rowsOf returns the sizes of the world's rows. In two worlds of five, each row leaves memory as soon as it can.
func (w *World) rowsOf(epoch msg.Epoch) recovery.Rows {
	r := w.newRandom(0, 1<<34)
	keep := []int{0, 0, 4 << 10, 32 << 10, math.MaxInt}[r.IntN(5)]
	return recovery.Rows{Open: flat.Open, Epoch: epoch, Budget: rows.Keep(cmp.Or(w.config.CacheBytes, keep)), RowBytes: 8 << (3 * r.IntN(4)), PageRows: 2 << r.IntN(6)}
}

// convert gives a new log group its first manifest, after it was acquired.
func (w *World) convert(code program.Program, found *recovered) error {
	if has, err := recovery.HasRows(found.host); has || err != nil {
		return err
	}
	return recovery.Convert(endless{}, recovery.Conversion{Config: w.recoveryOf(code, found.host, found.epoch), Last: found.last.Number})
}

// outcomeOf returns the result of some work for the trace.
func outcomeOf(err error) string {
	if err != nil {
		return err.Error()
	}
	return "done"
}

// countRows adds the counters of an opening that ends to the result.
func (g *group) countRows() {
	for _, l := range g.loops {
		s := l.PartitionStats()
		g.world.result.Blocked += int(s.BlockingReads)
		g.world.result.Evicted += int(s.Evictions)
	}
}

// publishWait is how long an owner publishes its rows before it yields, as in package node.
const publishWait = time.Second

// publish calls next when a log group has published its rows, or has tried to.
func (n *node) publish(g *group, next func()) {
	if g == nil {
		next()
		return
	}
	g.flushing = len(g.loops)
	g.tellAll(inputFlush)
	n.quiet.poll(publishWait, func() bool { return g.flushing == 0 }, next)
}

// publishBytes returns the growth after which a loop with rows asks for a publication.
func (p *process) publishBytes() int64 { return 4 << 10 << p.random.IntN(8) }

func (g *group) newPublisher() *recovery.Publisher {
	w := g.world
	return recovery.NewPublisher(recovery.PublisherConfig{
		Host: g.host, Store: g.store, Loops: len(g.loops), KeepBytes: int64(g.process.random.IntN(2)) << 14, Send: g.tell, Logger: slog.New(slog.DiscardHandler),
		Published: func(err error) {
			if err == nil && g.deposed() {
				w.fail(ByOwnership, "a manifest of log group %d is published in epoch %d, which is over", g.number, g.epoch)
			}
			w.result.Published++
			w.trace.Line(w.clock, "publication of log group %d: %v", g.number, outcomeOf(err))
		},
	}, g.engines)
}

// errLoad is the error of fault.FailedLoad.
var errLoad = errors.Join(errors.New("the simulated load failed"), host.ErrCorrupt)

// carryOutRows carries out the part of a loop's output that is about rows.
func (g *group) carryOutRows(loop int, out *partition.Output) {
	if out.Failed != nil {
		g.world.fail(ByInvariant, "log group %d cannot use its rows: %v", g.number, out.Failed)
	}
	for _, l := range out.Loads {
		g.load(loop, l)
	}
	for _, b := range out.Batches {
		g.jobs = append(g.jobs, job{loop: loop, batch: b})
	}
	if out.Publish != 0 {
		g.jobs = append(g.jobs, job{loop: loop, reasons: out.Publish})
	}
}

// load runs a load. Batches may be written before and after it reads.
func (g *group) load(loop int, l partition.Load) {
	w, took := g.world, 500*time.Microsecond
	if w.faults.Happen(fault.SlowLoad) {
		took = 200 * time.Millisecond
	}
	w.result.Loads++
	g.after(w.brief(took), func() {
		if w.faults.Happen(fault.FailedLoad) {
			w.trace.Line(w.clock, "fault: a load of partition %d fails", l.Partition)
			l.Fail(errLoad)
		} else {
			l.Run()
		}
		g.after(w.brief(took), func() {
			g.tell(loop, partition.Input{Kind: partition.InputLoaded, Partition: l.Partition, Load: l.Load})
		})
	})
}
