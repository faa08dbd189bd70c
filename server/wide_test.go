//go:build integration

package server_test

import (
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/heap"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// wideSteps is the number of timers or signals of a wide run.
const wideSteps = 40_000

var (
	wideRun    = holdfast.NewWorkflow[string, int]("wide")
	wideSignal = holdfast.NewSignal[int](wideRun, "note")
	neighbour  = holdfast.NewUpdate[int, int](holdfast.NewEntity[int]("neighbour"), "add")
)

// BenchmarkStallBesideAWideRun reports the longest update of another key in the partition of a wide run,
// as the median over the iterations. An idle run shows the stalls of the machine. Use -benchtime 5x.
func BenchmarkStallBesideAWideRun(b *testing.B) {
	heap.Keep() // as every program that serves
	for _, work := range []string{"idle", "timers", "signals"} {
		b.Run(work, func(b *testing.B) {
			var stalls []time.Duration
			for b.Loop() {
				stalls = append(stalls, longestStall(b, work))
			}
			slices.Sort(stalls)
			b.ReportMetric(stalls[len(stalls)/2].Seconds()*1000, "stall-ms")
		})
	}
}

func runWide(ctx *holdfast.WorkflowContext, work string) (int, error) {
	switch work {
	case "timers":
		for range wideSteps {
			ctx.Timer(time.Hour)
		}
	case "signals":
		for n := range wideSteps {
			wideSignal.Send(ctx, ctx.ID(), n)
		}
		for range wideSteps {
			if _, err := wideSignal.Receive(ctx).Await(ctx); err != nil {
				return 0, err
			}
		}
	}
	return 0, ctx.Sleep(500 * time.Millisecond)
}

// longestStall updates a key of a new server until a wide run has ended.
func longestStall(b *testing.B, work string) (longest time.Duration) {
	app := holdfast.NewApp("wide", wideRun.Handle(runWide), neighbour.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) {
		ctx.State += n
		return ctx.State, nil
	}))
	s, err := server.New(server.Config{App: app, DataDir: b.TempDir(), Listen: "127.0.0.1:0", Partitions: 1, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	stop := livetest.Serve(b, s)
	c := s.Client().With(b.Context())
	ended := make(chan error, 1)
	_, err = neighbour.Call(c, "a", 1) // the first call is not measured
	go func() {
		_, err := wideRun.Call(c, "w", work)
		ended <- err
	}()
	for err == nil && len(ended) == 0 {
		began := time.Now()
		_, err = neighbour.Call(c, "a", 1)
		longest = max(longest, time.Since(began))
	}
	if err := errors.Join(err, stop(), <-ended); err != nil {
		b.Fatal(err)
	}
	return longest
}
