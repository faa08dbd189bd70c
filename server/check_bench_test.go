//go:build integration

package server

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/platform"
)

// retainedRuns is a way to fill a directory. Beside its runs, the workflow "short" has 100 of the last hour.
type retainedRuns struct {
	name     string
	workflow string
	age      time.Duration
}

// retainingApp has three workflows with one step, of which one has a query.
func retainingApp() *holdfast.App {
	step := holdfast.NewActivity[string, string]("step")
	function := func(ctx *holdfast.WorkflowContext, in string) (string, error) { return step.Call(ctx, in) }
	queried := holdfast.NewWorkflow[string, string]("queried")
	holdfast.NewQuery[holdfast.Void, string](queried, "progress")
	return holdfast.NewApp("retaining", step.Handle(echo), queried.Handle(function),
		holdfast.NewWorkflow[string, string]("short").Handle(function), holdfast.NewWorkflow[string, string]("other").Handle(function))
}

// completeRuns lets a server whose clock is behind by some time complete runs of a workflow.
func completeRuns(b *testing.B, dir, workflow, prefix string, count int, behind time.Duration) {
	s := startServer(b, Config{DataDir: dir, App: retainingApp(), wall: func() time.Time { return time.Now().Add(-behind) }}).waitReady()
	c := s.Client().With(b.Context())
	run := holdfast.NewWorkflow[string, string](workflow)

	const callers = 100
	var all sync.WaitGroup
	for first := range callers {
		all.Go(func() {
			for n := first; n < count; n += callers {
				if _, err := run.Call(c, fmt.Sprint(prefix, n), "input"); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	if err := s.end(); err != nil {
		b.Fatal(err)
	}
}

// measureCheck reports the processor time of this process for each check, which includes that of the server.
func measureCheck(b *testing.B, where ...string) {
	check := func() {
		var out bytes.Buffer
		if code := CheckWorkflows(b.Context(), retainingApp(), where, &out, &out); code != 0 || !strings.Contains(out.String(), "00 ended runs, ") {
			b.Fatalf("got the exit code %d and\n%s", code, &out)
		}
	}
	check()
	runtime.GC()

	began := platform.ProcessorTime()
	for b.Loop() {
		check()
	}
	b.ReportMetric(float64((platform.ProcessorTime()-began).Microseconds())/1000/float64(b.N), "cpu-ms/op")
}

// BenchmarkCheckAmongRetainedRuns asks whether the time of "workflow check" grows with the ended runs that are kept.
func BenchmarkCheckAmongRetainedRuns(b *testing.B) {
	for _, retained := range []retainedRuns{
		{"recent", "short", 0}, {"old", "short", 2 * time.Hour}, {"other-workflow", "other", 0}, {"old-with-queries", "queried", 2 * time.Hour},
	} {
		for _, count := range []int{10_000, 100_000} {
			b.Run(fmt.Sprint(retained.name, "/", count), func(b *testing.B) {
				dir := b.TempDir()
				completeRuns(b, dir, retained.workflow, "retained-", count, retained.age)
				completeRuns(b, dir, "short", "last-", 100, 0)

				b.Run("data", func(b *testing.B) { measureCheck(b, "--data", dir) })
				s := startServer(b, Config{DataDir: dir, App: retainingApp()}).waitReady()
				b.Run("server", func(b *testing.B) { measureCheck(b, "--server", s.Addr()) })
			})
		}
	}
}
