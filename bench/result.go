package bench

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"runtime"
	"time"
)

// result is a line of the output. Programs read its JSON names.
type result struct {
	Workload        string  `json:"workload"`
	Concurrency     int     `json:"concurrency"`
	Keys            int     `json:"keys"`
	History         int     `json:"history,omitempty"` // finished runs before the measurement
	OpsPerSecond    float64 `json:"ops_per_second"`
	P50             float64 `json:"p50_us"`
	P99             float64 `json:"p99_us"`
	CPUPerOp        float64 `json:"cpu_us_per_op"`
	SyncsPerSecond  float64 `json:"syncs_per_second"`
	FrameMean       float64 `json:"frame_mean"` // records in a frame
	FdatasyncP50    float64 `json:"fdatasync_p50_us"`
	GOMAXPROCS      int     `json:"gomaxprocs"`
	Operations      uint64  `json:"operations"`
	Errors          uint64  `json:"errors"`
	Seconds         float64 `json:"seconds"`
	P999            float64 `json:"p999_us"`
	Max             float64 `json:"max_us"`
	AppendP50       float64 `json:"append_p50_us"` // time of the log for one frame; 0 in a cluster
	FrameBytesMean  float64 `json:"frame_bytes_mean"`
	FdatasyncP99    float64 `json:"fdatasync_p99_us"`
	FdatasyncCPU    float64 `json:"fdatasync_cpu_us"` // CPU time of one sync, which each frame has
	SyncsPerOp      float64 `json:"syncs_per_op"`
	RecordsPerOp    float64 `json:"records_per_op"`
	LogBytesPerOp   float64 `json:"log_bytes_per_op"`
	DiskBytesPerOp  float64 `json:"disk_bytes_per_op,omitempty"` // of the log and the state; only on Linux
	AllocsPerOp     float64 `json:"allocs_per_op"`
	BareHTTP        float64 `json:"bare_http_ops_per_second,omitempty"`
	BareHTTPP50     float64 `json:"bare_http_p50_us,omitempty"`
	BareHTTPCPU     float64 `json:"bare_http_cpu_us_per_op,omitempty"`
	ShareOfBareHTTP float64 `json:"share_of_bare_http,omitempty"`
	UpdateP50       float64 `json:"update_p50_us,omitempty"`
	UpdateCPU       float64 `json:"update_cpu_us_per_op,omitempty"`
	UpdatesInP50    float64 `json:"p50_in_updates,omitempty"`

	// With --cluster or --replicas. CPU times are without those of the database.
	Nodes           int     `json:"nodes,omitempty"`
	CommitP50       float64 `json:"commit_p50_us,omitempty"` // of a row with the mean size of the frames
	Embedded        float64 `json:"embedded_ops_per_second,omitempty"`
	EmbeddedCPU     float64 `json:"embedded_cpu_us_per_op,omitempty"`
	ShareOfEmbedded float64 `json:"share_of_embedded,omitempty"`
}

// round rounds to a number of decimal places. It returns 0 for infinity and NaN.
func round(v float64, digits int) float64 {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return 0
	}
	scale := math.Pow10(digits)
	return math.Round(v*scale) / scale
}

func microseconds(d time.Duration) float64 { return round(float64(d.Nanoseconds())/1e3, 1) }

func milliseconds(d time.Duration) float64 { return round(float64(d.Microseconds())/1e3, 2) }

// per returns v/n, or 0 if n is 0.
func per(v float64, n uint64) float64 {
	if n == 0 {
		return 0
	}
	return v / float64(n)
}

func (l *lineRun) result(keys int) *result {
	w := &l.work
	r := &result{
		Workload: l.workload.name, Concurrency: len(l.operations), Keys: keys,
		OpsPerSecond:   round(w.perSecond(w.operations), 1),
		P50:            microseconds(w.times.quantile(0.5)),
		P99:            microseconds(w.times.quantile(0.99)),
		CPUPerOp:       round(per(float64(w.cpu.Nanoseconds())/1e3, w.operations), 2),
		SyncsPerSecond: round(w.perSecond(w.written.frames), 1),
		FrameMean:      round(per(float64(w.written.records), w.written.frames), 2),
		FdatasyncP50:   microseconds(l.probe.times.quantile(0.5)),
		GOMAXPROCS:     runtime.GOMAXPROCS(0),
		Operations:     w.operations,
		Errors:         w.failures,
		Seconds:        round(w.elapsed.Seconds(), 3),
		P999:           microseconds(w.times.quantile(0.999)),
		Max:            microseconds(w.times.largest),
		AppendP50:      microseconds(l.appends.quantile(0.5)),
		FrameBytesMean: round(per(float64(w.written.bytes), w.written.frames), 1),
		FdatasyncP99:   microseconds(l.probe.times.quantile(0.99)),
		FdatasyncCPU:   round(per(float64(l.probe.cpu.Nanoseconds())/1e3, l.probe.times.total), 2),
		SyncsPerOp:     round(per(float64(w.written.frames), w.operations), 3),
		RecordsPerOp:   round(per(float64(w.written.records), w.operations), 3),
		LogBytesPerOp:  round(per(float64(w.written.bytes), w.operations), 1),
		AllocsPerOp:    round(per(float64(w.allocations), w.operations), 1),
		History:        l.bench.options.History,
	}
	if runtime.GOOS == "linux" {
		r.DiskBytesPerOp = round(per(float64(w.diskBytes), w.operations), 0)
	}
	if l.echo.operations > 0 {
		bare := l.echo.perSecond(l.echo.operations)
		r.BareHTTP = round(bare, 1)
		r.BareHTTPP50 = microseconds(l.echo.times.quantile(0.5))
		r.BareHTTPCPU = round(per(float64(l.echo.cpu.Nanoseconds())/1e3, l.echo.operations), 2)
		r.ShareOfBareHTTP = round(w.perSecond(w.operations)/bare, 3)
	}
	if u := &l.update; u.operations > 0 {
		r.UpdateP50 = microseconds(u.times.quantile(0.5))
		r.UpdateCPU = round(per(float64(u.cpu.Nanoseconds())/1e3, u.operations), 2)
		r.UpdatesInP50 = round(r.P50/r.UpdateP50, 2)
	}
	if l.cluster != nil {
		e := &l.embedded.work
		r.Nodes, r.CommitP50 = len(l.cluster.nodes), microseconds(l.cluster.commits.quantile(0.5))
		r.Embedded = round(e.perSecond(e.operations), 1)
		r.EmbeddedCPU = round(per(float64(e.cpu.Nanoseconds())/1e3, e.operations), 2)
		r.ShareOfEmbedded = round(r.OpsPerSecond/r.Embedded, 3)
	}
	return r
}

// table prints results for people.
type table struct {
	to     io.Writer
	headed bool
}

func (t *table) row(r *result) error {
	if !t.headed {
		t.headed = true
		if _, err := fmt.Fprintf(t.to, "%-15s %8s %9s %11s %10s %10s %9s %9s %9s %12s %7s\n", "workload", "callers", "keys",
			"ops/s", "p50 µs", "p99 µs", "CPU µs/op", "syncs/s", "rec/frame", "fdatasync µs", "errors"); err != nil {
			return err
		}
	}
	_, err := fmt.Fprintf(t.to, "%-15s %8d %9d %11.0f %10.1f %10.1f %9.2f %9.0f %9.1f %12.1f %7d\n", r.Workload, r.Concurrency, r.Keys,
		r.OpsPerSecond, r.P50, r.P99, r.CPUPerOp, r.SyncsPerSecond, r.FrameMean, r.FdatasyncP50, r.Errors)
	if err == nil && r.BareHTTP > 0 {
		_, err = fmt.Fprintf(t.to, "%-15s %8d %9s %11.0f %10.1f %10s %9.2f   (a bare echo; %.0f %% of it)\n", "  bare", r.Concurrency, "",
			r.BareHTTP, r.BareHTTPP50, "", r.BareHTTPCPU, 100*r.ShareOfBareHTTP)
	}
	if err == nil && r.UpdateP50 > 0 {
		_, err = fmt.Fprintf(t.to, "%-15s %8d %9s %11s %10.1f %10s %9.2f   (an update; a call is %.2f of them)\n", "  update", r.Concurrency, "",
			"", r.UpdateP50, "", r.UpdateCPU, r.UpdatesInP50)
	}
	if err == nil && r.Embedded > 0 {
		commit := ""
		if r.CommitP50 > 0 {
			commit = fmt.Sprintf("; a commit takes %.0f µs", r.CommitP50)
		}
		_, err = fmt.Fprintf(t.to, "%-15s %8d %9s %11.0f %10s %10s %9.2f   (a data directory; %.0f %% of it%s)\n", "  embedded", r.Concurrency, "",
			r.Embedded, "", "", r.EmbeddedCPU, 100*r.ShareOfEmbedded, commit)
	}
	return err
}

// print prints a value as JSON, or calls table.
func (b *bench) print(value any, table func() error) error {
	if !b.options.JSON {
		return table()
	}
	line, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("encode a result: %w", err)
	}
	_, err = b.stdout.Write(append(line, '\n'))
	return err
}
