package bench

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// sleepResult is the line of the workload sleep.
type sleepResult struct {
	Workload      string  `json:"workload"`
	Concurrency   int     `json:"concurrency"`
	Keys          int     `json:"keys"` // number of workflows
	GOMAXPROCS    int     `json:"gomaxprocs"`
	StartSeconds  float64 `json:"start_seconds"`
	OpsPerSecond  float64 `json:"ops_per_second"`     // workflows started
	MemoryMB      float64 `json:"memory_mb"`          // growth of heap and stacks
	BytesEach     float64 `json:"bytes_per_workflow"` //
	CPUShare      float64 `json:"cpu_percent"`        // of one processor, with all workflows asleep
	BareCPUShare  float64 `json:"bare_cpu_percent"`   // without workflows
	SyncsAsleep   uint64  `json:"syncs_asleep"`       // number of syncs in that time
	WatchedSecond float64 `json:"seconds"`
}

// settleTime is the time for the server to finish its work, such as checkpoints, before the
// measurement.
const settleTime = 2 * time.Second

// runSleep measures the cost of workflows that sleep.
func runSleep(ctx context.Context, b *bench, callers int) (err error) {
	keys := b.options.Keys
	if keys == 0 {
		keys = sleepers
	}
	directory, err := makeDirectory(b.options.Data)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, removeDirectory(directory)) }()
	e := b.newEnvironment(newApplication(0, partitions), 0, callers)
	if err := e.startIn(ctx, directory, warnings(b.stderr)); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, e.close()) }()
	r := &sleepResult{Workload: "sleep", Concurrency: callers, Keys: keys, GOMAXPROCS: runtime.GOMAXPROCS(0)}
	b.progress.show("sleep: a server without workflows")
	bare, err := e.watchIdle(ctx, b.options.Duration)
	if err != nil {
		return err
	}
	before := memoryInUse()
	b.progress.show("sleep: start %d workflows", keys)
	began := time.Now()
	if err := e.putToSleep(ctx, keys); err != nil {
		return err
	}
	took := time.Since(began)
	if err := pause(ctx, min(settleTime, b.options.Duration)); err != nil {
		return err
	}
	used := memoryInUse() - before
	b.progress.show("sleep: %d workflows", keys)
	if err := b.profiles.startCPU(); err != nil {
		return err
	}
	asleep, err := e.watchIdle(ctx, b.options.Duration)
	if err != nil {
		return err
	}
	r.StartSeconds, r.OpsPerSecond = round(took.Seconds(), 2), round(float64(keys)/took.Seconds(), 0)
	r.MemoryMB, r.BytesEach = round(float64(used)/1e6, 1), round(float64(used)/float64(keys), 0)
	r.CPUShare, r.BareCPUShare = asleep.share(), bare.share()
	r.SyncsAsleep, r.WatchedSecond = asleep.frames, round(asleep.elapsed.Seconds(), 2)
	b.progress.clear()
	return b.print(r, func() error { return b.sleepTable(r) })
}

func (b *bench) sleepTable(r *sleepResult) error {
	_, err := fmt.Fprintf(b.stdout, `%d sleeping workflows, started in %.1f s (%.0f/s)
  memory  %.1f MB, %.0f bytes each
  CPU     %.2f %% of a processor, %.2f %% without them
`, r.Keys, r.StartSeconds, r.OpsPerSecond, r.MemoryMB, r.BytesEach, r.CPUShare, r.BareCPUShare)
	return err
}

// putToSleep starts workflows and waits until all of them sleep.
func (e *environment) putToSleep(ctx context.Context, n int) error {
	c := e.typed.With(ctx)
	if err := fill(ctx, n, func(i int) error {
		_, err := rest.Submit(c, strconv.Itoa(i), holdfast.None)
		return err
	}); err != nil {
		return err
	}
	return e.waitForQuiet(ctx)
}

// waitForQuiet waits until the log has been idle at quietChecks checks in a row. A workflow sleeps
// when its first turn is in the log, which is after the answer to its start.
func (e *environment) waitForQuiet(ctx context.Context) error {
	for last, quiet := e.host.log.written(), 0; quiet < quietChecks; {
		if err := pause(ctx, quietPause); err != nil {
			return err
		}
		quiet++
		if appending, now := e.host.log.appending.Load(), e.host.log.written(); appending || now != last {
			last, quiet = now, 0
		}
	}
	return nil
}

// The checks take long enough for hundreds of syncs. One long pause could pass while a busy
// machine does not run the process at all.
const (
	quietChecks = 20
	quietPause  = 5 * time.Millisecond
)

// idleness has the resources that a server used without requests.
type idleness struct {
	elapsed, cpu time.Duration
	frames       uint64
}

// share returns the CPU time in percent of one processor.
func (i *idleness) share() float64 { return round(100*i.cpu.Seconds()/i.elapsed.Seconds(), 3) }

// watchIdle measures the server for a time without requests.
func (e *environment) watchIdle(ctx context.Context, howLong time.Duration) (*idleness, error) {
	before, written, began := usageNow(), e.host.log.written(), time.Now()
	err := pause(ctx, howLong)
	return &idleness{time.Since(began), usageNow().cpu - before.cpu, e.host.log.written().minus(written).frames}, err
}

// pause waits for a time, or until ctx ends.
func pause(ctx context.Context, howLong time.Duration) error {
	retry.Sleep(ctx, howLong)
	return context.Cause(ctx)
}

// memoryInUse returns the size of heap and stacks after two garbage collections, which also
// empty pools.
func memoryInUse() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}
