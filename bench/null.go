package bench

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"
)

// nullComparison is the line of a workload of KAR or Cloudstate.
type nullComparison struct {
	Workload     string  `json:"workload"`
	Concurrency  int     `json:"concurrency"`
	Keys         int     `json:"keys"`
	App          string  `json:"app"`
	OpsPerSecond float64 `json:"ops_per_second"`
	P50          float64 `json:"p50_us"`
	P99          float64 `json:"p99_us"`
	CPUPerOp     float64 `json:"cpu_us_per_op"` // of the server with the sidecar or proxy
	FdatasyncP50 float64 `json:"fdatasync_p50_us"`
	GOMAXPROCS   int     `json:"gomaxprocs"`
	Operations   uint64  `json:"operations"`
	Errors       uint64  `json:"errors"`
	Seconds      float64 `json:"seconds"`
	NullOps      float64 `json:"null_ops_per_second"`
	NullP50      float64 `json:"null_p50_us"`
	NullCPU      float64 `json:"null_cpu_us_per_op"`
	CPUInNull    float64 `json:"cpu_in_null"` // CPUPerOp divided by NullCPU
	// SyncingP50 is NullP50 with one write and fdatasync before each reply: the least that durability costs.
	SyncingP50 float64 `json:"syncing_null_p50_us,omitempty"`
	InSyncing  float64 `json:"p50_in_syncing_null,omitempty"` // P50 divided by SyncingP50
	// P50Limit is the goal for the p50 of one caller. For Cloudstate it is SyncingP50.
	P50Limit float64 `json:"p50_limit_us"`
}

// started is the first line of a process: the port on which it listens.
type started struct {
	Port int `json:"port"`
}

// startListener starts a hidden workload in a process, and returns its port.
func (b *bench) startListener(ctx context.Context, workload, directory string, environment ...string) (*child, int, error) {
	c, err := startChild(b.stderr, []string{"bench", "--workload", workload, "--data", directory}, environment...)
	if err != nil {
		return nil, 0, err
	}
	var at started
	if err := c.line(ctx, &at); err != nil {
		c.Kill()
		return nil, 0, err
	}
	return c, at.Port, nil
}

// measure is the function measure with the CPU time of the child.
func (c *child) measure(ctx context.Context, operations []operation, howLong time.Duration, waitDone func(accepted uint64) error) (*measured, error) {
	before := processCPU(c.Pid())
	m := measure(ctx, noLog{}, operations, howLong, waitDone)
	m.cpu = processCPU(c.Pid()) - before
	return m, m.failure
}

// noLog is the meter for the log of another process.
type noLog struct{}

func (noLog) written() written     { return written{} }
func (noLog) takeTimes() histogram { return histogram{} }

// contender is a sidecar or a proxy, or its null version, with its callers.
type contender struct {
	slice func(howLong time.Duration) (*measured, error)
	close func()
}

// compareWithNull measures hidden workloads and the disk in turn. The first workload is the real one,
// the second its null version. A third is a null version that syncs.
func (b *bench) compareWithNull(name string, callers int, workloads []string,
	start func(workload, directory string) (*contender, error)) (_ *nullComparison, err error) {
	directory, err := makeDirectory(b.options.Data)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, removeDirectory(directory)) }()
	probe, err := newProbe(directory)
	if err != nil {
		return nil, err
	}
	defer probe.close()
	b.progress.show("%s, %d callers: prepare", name, callers)
	contenders := make([]*contender, len(workloads))
	for n, workload := range workloads {
		if contenders[n], err = start(workload, directory); err != nil {
			return nil, err
		}
		defer contenders[n].close()
	}
	var sums [3]measured
	slices := max(2, int(b.options.Duration/sliceTime))
	each := b.options.Duration / time.Duration(slices)
	for i := range slices + 1 {
		b.progress.show("%s, %d callers: %d of %d", name, callers, i, slices)
		for n, c := range contenders {
			m, err := c.slice(each)
			if err != nil {
				return nil, err
			}
			if i > 0 { // the first slice activates the entities
				sums[n].merge(m)
			}
		}
		if i == 0 {
			continue
		}
		if err := probe.run(frameBytesSome, min(probeTime, each)); err != nil {
			return nil, err
		}
	}
	b.progress.clear()
	r := newComparison(name, callers, &sums[0], &sums[1], probe)
	r.SyncingP50 = microseconds(sums[2].times.quantile(0.5))
	r.InSyncing = round(r.P50/r.SyncingP50, 2)
	return r, nil
}

func newComparison(name string, callers int, work, bare *measured, probe *probe) *nullComparison {
	r := &nullComparison{
		Workload: name, Concurrency: callers, GOMAXPROCS: runtime.GOMAXPROCS(0),
		OpsPerSecond: round(work.perSecond(work.operations), 1), P50: microseconds(work.times.quantile(0.5)), P99: microseconds(work.times.quantile(0.99)),
		CPUPerOp:     round(per(float64(work.cpu.Nanoseconds())/1e3, work.operations), 1),
		FdatasyncP50: microseconds(probe.times.quantile(0.5)),
		Operations:   work.operations, Errors: work.failures, Seconds: round(work.elapsed.Seconds(), 3),
		NullOps: round(bare.perSecond(bare.operations), 1), NullP50: microseconds(bare.times.quantile(0.5)),
		NullCPU: round(per(float64(bare.cpu.Nanoseconds())/1e3, bare.operations), 1),
	}
	if r.NullCPU > 0 {
		r.CPUInNull = round(r.CPUPerOp/r.NullCPU, 2)
	}
	return r
}

func (b *bench) printComparison(r *nullComparison, null string) error {
	var syncing string
	if r.SyncingP50 > 0 {
		syncing = fmt.Sprintf("   null %s with one fdatasync: p50 %.1f µs (%.2f times)", null, r.SyncingP50, r.InSyncing)
	}
	_, err := fmt.Fprintf(b.stdout, "%-11s %6d callers %9.0f ops/s  p50 %8.1f µs  p99 %9.1f µs  CPU %7.1f µs   null %s: %9.0f ops/s  p50 %8.1f µs  CPU %7.1f µs (%.2f times)  fdatasync %.1f µs%s\n",
		r.Workload, r.Concurrency, r.OpsPerSecond, r.P50, r.P99, r.CPUPerOp, null, r.NullOps, r.NullP50, r.NullCPU, r.CPUInNull, r.FdatasyncP50, syncing)
	return err
}
