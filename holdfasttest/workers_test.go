//go:build integration

package holdfasttest_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

var (
	kiln   = holdfast.NewQueue("kiln")
	bake   = holdfast.NewActivity[int, int]("bake")
	baking = holdfast.NewWorkflow[int, int]("baking")
)

func pottery(options ...holdfast.ActivityOption) *holdfast.App {
	return holdfast.NewApp("pottery", bake.InQueue(kiln, nil),
		kiln.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 2, Rate: 3, Per: 100 * time.Millisecond}}),
		bake.Handle(func(_ context.Context, n int) (int, error) { return n + 1, nil }, append(options, holdfast.Pool("ovens"))...),
		baking.Handle(func(ctx *holdfast.WorkflowContext, n int) (int, error) { return bake.Call(ctx, n) }))
}

// The worlds check the limits of the queue against the starts on the workers, and that no permit remains.
func TestQueueKeepsItsLimitsOnWorkersWithFaults(t *testing.T) {
	orders := func(w *holdfasttest.World) {
		for n := range 12 {
			w.Do(func(c *holdfast.ClientContext) {
				id := fmt.Sprint(n)
				if _, err := baking.Submit(c, id, n); err == nil && n%4 == 0 {
					_ = baking.Terminate(c, id) // it may have ended
				} else if got, err := baking.Call(c, id, n); got != n+1 && !errors.Is(err, holdfast.ErrUnavailable) {
					w.Fatalf("got %d, %v, want %d", got, err, n+1)
				}
			})
		}
	}
	faults := []holdfasttest.Option{holdfasttest.AllFaults(), holdfasttest.Rate(holdfasttest.SlowHandler, 0.05), holdfasttest.InMemory()}
	holdfasttest.Run(t, pottery(), orders, append(faults, holdfasttest.Seeds(fulltest.Count(5, 60)), holdfasttest.Upgrades(pottery()))...)
	holdfasttest.Run(t, pottery(), orders, append(faults, holdfasttest.Seeds(fulltest.Count(1, 15)), holdfasttest.Nodes(3))...)
}

func TestPoolWithoutWorkersShowsItsWaitUntilTheDeadline(t *testing.T) {
	holdfasttest.Run(t, pottery(holdfast.Within(time.Minute)), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			if _, err := baking.Submit(c, "a", 1); err != nil {
				w.Fatalf("%v", err)
			}
			w.Sleep(c, time.Second)
			if s, err := baking.Status(c, "a"); err != nil || s.Pending[0].State != "no_worker" {
				w.Fatalf("got %+v, %v, want a step without a worker", s, err)
			}
			if _, err := baking.Result(c, "a"); !errors.Is(err, holdfast.ErrDeadline) {
				w.Fatalf("got %v, want a missed deadline", err)
			}
		})
	}, holdfasttest.Workers("ovens", 0), holdfasttest.Seeds(1))
}
