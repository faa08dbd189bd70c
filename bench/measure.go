package bench

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// A run alternates between the work, its comparisons and syncs, because the speed of the
// machine drifts.
const (
	warmUpMax      = time.Second
	sliceTime      = time.Second
	probeTime      = 200 * time.Millisecond
	frameBytesSome = 256 // size of the appends to compare with, if the work writes nothing
)

// measured has the figures of one or more slices of work.
type measured struct {
	operations, failures uint64
	elapsed, cpu         time.Duration
	allocations          uint64
	diskBytes            uint64
	times                histogram
	written              written
	failure              error // the first
}

func (m *measured) merge(o *measured) {
	m.operations += o.operations
	m.failures += o.failures
	m.elapsed += o.elapsed
	m.cpu += o.cpu
	m.allocations += o.allocations
	m.diskBytes += o.diskBytes
	m.times.merge(&o.times)
	m.written.frames += o.written.frames
	m.written.records += o.written.records
	m.written.bytes += o.written.bytes
	if m.failure == nil {
		m.failure = o.failure
	}
}

// perSecond returns n per second of the work.
func (m *measured) perSecond(n uint64) float64 { return float64(n) / m.elapsed.Seconds() }

// measure runs the operations for a time, each in a goroutine of its own. If waitDone is not
// nil, it waits for the work that continues after the answers.
func measure(ctx context.Context, log meter, operations []operation, howLong time.Duration, waitDone func(accepted uint64) error) *measured {
	var stop atomic.Bool
	timer := time.AfterFunc(howLong, func() { stop.Store(true) })
	defer timer.Stop()
	return measureUntil(ctx, log, operations, stop.Load, waitDone)
}

// measureUntil is measure with a function that each caller asks after each operation.
func measureUntil(ctx context.Context, log meter, operations []operation, stop func() bool, waitDone func(accepted uint64) error) *measured {
	total := new(measured)
	parts := make([]*measured, len(operations))
	var working sync.WaitGroup
	writtenBefore, before, began := log.written(), usageNow(), time.Now()
	for i, do := range operations {
		parts[i] = new(measured)
		working.Go(func() { parts[i].repeat(ctx, do, stop) })
	}
	working.Wait()
	for _, part := range parts {
		total.merge(part)
	}
	if waitDone != nil {
		total.failure = errors.Join(total.failure, waitDone(total.operations))
	}
	total.elapsed = time.Since(began)
	after := usageNow()
	total.cpu, total.allocations = after.cpu-before.cpu, after.allocations-before.allocations
	total.diskBytes = after.diskBytes - before.diskBytes
	total.written = log.written().minus(writtenBefore)
	return total
}

// failuresMax is the number of errors after which a caller stops.
const failuresMax = 100

// repeat repeats an operation until stop is true. It runs it at least once: on a busy
// machine a short slice may end before the goroutine starts.
func (m *measured) repeat(ctx context.Context, do operation, stop func() bool) {
	for first := true; (first || !stop()) && ctx.Err() == nil && m.failures < failuresMax; first = false {
		began := time.Now()
		if err := do(); err != nil {
			if m.failures++; m.failure == nil {
				m.failure = err
			}
			continue
		}
		m.times.add(time.Since(began))
		m.operations++
	}
}

// line measures one workload with a number of callers.
func (b *bench) line(ctx context.Context, w *workload, callers int) (r *result, err error) {
	entities, chains := w.sizes(b.options.Keys)
	directory, err := makeDirectory(b.options.Data)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, removeDirectory(directory)) }()
	b.progress.show("%s, %d callers: prepare", w.name, callers)
	probe, err := newProbe(directory)
	if err != nil {
		return nil, err
	}
	defer probe.close()
	e, err := b.startEnvironment(ctx, directory, entities, chains, callers, warnings(b.stderr))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, e.close()) }()
	if err := b.prepare(ctx, w, e); err != nil {
		return nil, err
	}
	l := &lineRun{bench: b, workload: w, environment: e, probe: probe}
	l.operations = newOperations(callers, func(random *rand.Rand) operation { return w.newCaller(ctx, e, random) })
	if w.http {
		echo, err := startEcho()
		if err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, echo.close()) }()
		l.echoes = newOperations(callers, func(random *rand.Rand) operation {
			return newPostCaller(ctx, e.web, echo.base, e.keys, "/add", 200, random)
		})
		defer e.web.CloseIdleConnections()
	}
	if w.beside {
		l.updates = newOperations(callers, func(random *rand.Rand) operation { return newUpdateCaller(ctx, e, random) })
	}
	if b.options.Cluster != "" {
		if l.cluster, err = b.newCluster(ctx, entities, chains, callers); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, l.cluster.close()) }()
		if err := l.useCluster(ctx); err != nil {
			return nil, err
		}
	}
	if b.options.Replicas > 0 {
		l.cluster = &cluster{config: b.nodeConfig(""), app: newApplication(chains, partitions), keys: entities, callers: callers}
		defer func() { err = errors.Join(err, l.cluster.close()) }()
		if err := l.useReplicas(ctx, directory); err != nil {
			return nil, err
		}
	}
	if err := l.run(ctx); err != nil {
		return nil, err
	}
	return l.result(max(entities, chains*chainLinks)), nil
}

func newOperations(callers int, begin func(random *rand.Rand) operation) []operation {
	list := make([]operation, callers)
	for i := range list {
		list[i] = begin(rand.New(rand.NewPCG(1, uint64(i))))
	}
	return list
}

// lineRun is the measurement for one line of the output.
type lineRun struct {
	bench       *bench
	workload    *workload
	environment *environment
	probe       *probe
	operations  []operation
	echoes      []operation
	updates     []operation

	cluster  *cluster // nil without --cluster and --replicas
	embedded *lineRun // with a cluster: the same work on a data directory

	work, echo, update measured
	appends            histogram
}

// run measures the work in slices.
func (l *lineRun) run(ctx context.Context) error {
	duration := l.bench.options.Duration
	slices := max(2, int(duration/sliceTime))
	each := duration / time.Duration(slices)
	warm := min(warmUpMax, duration/4)
	size := l.frameBytes(l.slice(ctx, warm))
	l.compare(ctx, warm, new(measured), new(measured))
	if err := l.probe.run(size, min(probeTime, warm)); err != nil {
		return err
	}
	l.environment.log.takeTimes()
	if err := l.bench.profiles.startCPU(); err != nil {
		return err
	}
	for i := range slices {
		l.bench.progress.show("%s, %d callers: %d of %d", l.workload.name, len(l.operations), i+1, slices)
		m := l.slice(ctx, each)
		l.work.merge(m)
		appends := l.environment.log.takeTimes()
		l.appends.merge(&appends)
		if err := ctx.Err(); err != nil {
			return context.Cause(ctx)
		}
		if l.work.operations == 0 || m.failures >= failuresMax {
			return l.work.failure
		}
		if l.bench.profiles.cpu != nil {
			continue
		}
		l.compare(ctx, each, &l.echo, &l.update)
		if err := l.compareCluster(ctx, l.frameBytes(m), each); err != nil {
			return err
		}
		if err := l.probe.run(l.frameBytes(m), min(probeTime, each)); err != nil {
			return err
		}
	}
	return errors.Join(l.echo.failure, l.update.failure)
}

// compare measures the echo server and updates, for comparison with the work.
func (l *lineRun) compare(ctx context.Context, howLong time.Duration, echo, update *measured) {
	if l.echoes != nil {
		echo.merge(measure(ctx, l.environment.log, l.echoes, howLong, nil))
	}
	if l.updates != nil {
		update.merge(measure(ctx, l.environment.log, l.updates, howLong, nil))
	}
	l.environment.log.takeTimes() // the work did not make these appends
}

func (l *lineRun) slice(ctx context.Context, howLong time.Duration) *measured {
	var waitDone func(uint64) error
	if l.workload.oneWay {
		before := l.environment.app.done.Load()
		waitDone = func(accepted uint64) error { return l.environment.drain(before + accepted) }
	}
	m := measure(ctx, l.environment.log, l.operations, howLong, waitDone)
	m.operations *= max(1, l.workload.operations)
	return m
}

// frameBytes returns the mean size of the frames of a slice.
func (l *lineRun) frameBytes(m *measured) int {
	if m.written.frames == 0 {
		return frameBytesSome
	}
	return int(m.written.bytes / m.written.frames)
}
