package holdfasttest_test

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

type rung struct {
	Number int
	At     int64 // a value that a crash has taken back has another time
}

var (
	ladders = holdfast.NewLoop[[]int64]("ladder")
	reached = holdfast.NewProgress[rung](ladders)
)

func TestProgressIsDurableInOrderAndEndsWithTheRun(t *testing.T) {
	const rungs = 6
	app := holdfast.NewApp("progress", ladders.Handle(func(ctx *holdfast.WorkflowContext, times *[]int64) (bool, error) {
		_ = ctx.Sleep(20 * time.Millisecond) // with the value from before the tail call
		*times = append(*times, ctx.Now().UnixMicro())
		reached.Set(ctx, rung{Number: -1})
		reached.Set(ctx, rung{len(*times), ctx.Now().UnixMicro()})
		return len(*times) == rungs, ctx.Sleep(20 * time.Millisecond)
	}))
	world := func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) { _, _ = ladders.Submit(w.UntilAnswered(c), "a", nil) })
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			var last holdfast.RunProgress[rung]
			var all []rung
			for seen, err := range reached.Watch(c, "a") {
				if err != nil || last.Ended || last.Status != "" && seen == last || seen.Value.Number < last.Value.Number {
					w.Fatalf("got %+v, %v after %+v", seen, err, last)
				}
				if last = seen; seen.Published {
					all = append(all, seen.Value)
				}
			}
			times, err := ladders.Result(c, "a")
			if got, _ := reached.Get(c, "a"); err != nil || got != last || got.Status != "completed" || got.Value.Number != rungs {
				w.Fatalf("got %+v and %v at the end, and the watcher %+v", got, err, last)
			}
			for _, seen := range all {
				if times[seen.Number-1] != seen.At {
					w.Fatalf("the watcher has seen %+v, but the run has the times %v", seen, times)
				}
			}
		})
	}
	holdfasttest.Run(t, app, world, holdfasttest.AllFaults(), holdfasttest.Seeds(fulltest.Count(10, 100)))
	holdfasttest.Run(t, app, world, holdfasttest.AllFaults(), holdfasttest.Nodes(3), holdfasttest.Seeds(fulltest.Count(2, 20)))
	if fulltest.Long() {
		holdfasttest.Run(t, app, world, holdfasttest.CrashEverywhere(), holdfasttest.Seeds(1))
	}
}

func TestProgressBeginsAnewWithEachRun(t *testing.T) {
	stages := holdfast.NewWorkflow[int, int]("stages")
	stage, proceed := holdfast.NewProgress[int](stages), holdfast.NewSignal[int](stages, "proceed")
	app := holdfast.NewApp("progress", stages.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
		for {
			n, _ := proceed.Receive(ctx).Await(ctx)
			stage.Set(ctx, n)
			_ = ctx.Sleep(time.Millisecond)
		}
	}))
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			want := func(after string, err error, value int, status string) {
				w.Sleep(c, time.Second)
				if got, _ := stage.Get(c, "a"); err != nil || got.Value != value || got.Published != (value > 0) || got.Status != status {
					w.Fatalf("after %s: got %+v and %v, want %d and %s", after, got, err, value, status)
				}
			}
			start := func(input int) error {
				_, err := stages.Submit(c, "a", input, holdfast.OnConflict(holdfast.Replace))
				return err
			}
			want("the start", start(1), 0, "running")
			for n := 1; n <= 3; n++ {
				want("a signal", proceed.Submit(c, "a", n), n, "running")
			}
			want("a restart from a step", stages.RestartWith(c, "a", holdfast.RestartOptions{From: 2, DropSignals: true}), 2, "running")
			want("a restart", stages.Restart(c, "a"), 0, "running")
			want("a signal", proceed.Submit(c, "a", 4), 4, "running")
			want("a replacement", start(2), 0, "running")
			want("a signal", proceed.Submit(c, "a", 5), 5, "running")
			want("the end", stages.Terminate(c, "a"), 5, "terminated")
		})
	}, holdfasttest.Seeds(1))
}
