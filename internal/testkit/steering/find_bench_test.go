//go:build integration && unix

package steering

import (
	"flag"
	"fmt"
	"log/slog"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

var benchRuns = flag.Int("runs", 200_000, "the number of ended runs in BenchmarkLoopOverFoundRuns")

func processorTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkLoopOverFoundRuns asks how the processor time of a whole loop, in the client and the server, compares with one
// scan. A twentieth of the runs has the attribute, and 111 have the prefix.
func BenchmarkLoopOverFoundRuns(b *testing.B) {
	bill := holdfast.NewWorkflow[string, holdfast.Void]("bill")
	holdfast.NewDerivedAttribute(bill, "customer", func(customer string) string { return customer })
	app := holdfast.NewApp("bills", bill.Handle(func(*holdfast.WorkflowContext, string) (holdfast.Void, error) { return holdfast.None, nil }))
	s, err := server.New(server.Config{App: app, DataDir: b.TempDir(), Listen: livetest.FreeAddress(b), Logger: slog.New(slog.DiscardHandler), NoOverloadControl: true})
	if err != nil {
		b.Fatal(err)
	}
	running := livetest.Start(s)
	defer running.Stop()
	if err := running.AwaitReady(); err != nil {
		b.Fatal(err)
	}

	const callers = 256
	var all sync.WaitGroup
	for caller := range callers {
		all.Go(func() {
			for n := caller; n < *benchRuns && !b.Failed(); n += callers {
				if _, err := bill.Call(s.Client().With(b.Context()), fmt.Sprintf("%d-%d", n/111, n), fmt.Sprint("c", n%20)); err != nil {
					b.Error(err)
				}
			}
		})
	}
	all.Wait()

	c := holdfast.Dial(s.Addr()).With(b.Context())
	for _, loop := range []struct {
		name   string
		filter holdfast.RunFilter
		runs   int
	}{
		{"scan", holdfast.RunFilter{Attribute: "customer", Value: "none"}, 0},
		{"attribute", holdfast.RunFilter{Attribute: "customer", Value: "c19"}, *benchRuns / 20},
		{"prefix", holdfast.RunFilter{Prefix: "7-"}, 111},
	} {
		b.Run(loop.name, func(b *testing.B) {
			began := processorTime()
			for b.Loop() {
				if runs, err := collect(bill.FindRuns(c, loop.filter)); err != nil || len(runs) != loop.runs {
					b.Fatalf("got %d runs, %v, want %d", len(runs), err, loop.runs)
				}
			}
			b.ReportMetric((processorTime()-began).Seconds()*1000/float64(b.N), "cpu-ms/op")
		})
	}
}
