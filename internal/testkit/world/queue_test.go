//go:build integration

package world_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: queues keep their limits and lose nothing, however their work ends. Method: clients saturate a
// queue of runs and two of activities, and operators stop runs. The world's witness checks the limits.

type voyage struct {
	Tenant   string
	Priority int
	Flaky    bool // its first attempt fails
}

var (
	voyages    = holdfast.NewWorkflow[voyage, int]("voyage")
	hoist      = holdfast.NewActivity[voyage, int]("hoist")
	weighing   = holdfast.NewActivity[voyage, int]("weigh")
	docks      = holdfast.NewEntity[int]("dock")
	discharge  = holdfast.NewUpdate[voyage, int](docks, "discharge")
	cranes     = holdfast.NewQueue("cranes")
	weighers   = holdfast.NewQueue("weighers")
	berths     = holdfast.NewQueue("berths")
	errSlipped = errors.New("the load has slipped")
)

func harbourApp() *holdfast.App {
	ticket := func(h voyage) holdfast.Ticket { return holdfast.Ticket{Key: h.Tenant, Priority: h.Priority} }
	lift := func(ctx context.Context, h voyage) (int, error) {
		if h.Flaky && holdfast.AttemptFrom(ctx).Number == 1 {
			return 0, errSlipped
		}
		return 1, nil
	}
	return holdfast.NewApp("harbour",
		cranes.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 2}, PerKey: holdfast.Limits{Concurrency: 1}}),
		weighers.Options(holdfast.QueueOptions{Total: holdfast.Limits{Rate: 5, Per: time.Second}, PerKey: holdfast.Limits{Rate: 2, Per: 200 * time.Millisecond}}),
		berths.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 4, Backlog: 6}, PerKey: holdfast.Limits{Rate: 3, Per: time.Second}}),
		hoist.Handle(lift), hoist.InQueue(cranes, ticket), weighing.Handle(lift), weighing.InQueue(weighers, ticket), voyages.InQueue(berths, ticket),
		discharge.Handle(func(ctx *holdfast.UpdateContext[int], h voyage) (int, error) {
			hoist.Send(ctx, h)
			weighing.Send(ctx, h, holdfast.After(10*time.Millisecond))
			return 0, nil
		}),
		voyages.Handle(func(ctx *holdfast.WorkflowContext, h voyage) (sum int, err error) {
			for _, f := range []*holdfast.Future[int]{hoist.Start(ctx, h), hoist.Start(ctx, h), weighing.Start(ctx, h)} {
				n, err := f.Await(ctx)
				if err != nil {
					return 0, err
				}
				sum += n
			}
			return sum, nil
		}),
	)
}

// harbour runs a world with that application.
func harbour(seed uint64) world.Result {
	c, clients, _ := mixed(seed)
	c.Program, c.NewProgram = harbourApp().Program(), func(int) program.Program { return harbourApp().Program() }
	c.Calm, c.Bound = 30*time.Second, 5*time.Minute
	c.Rates[fault.Executor] *= 5
	if seed%2 == 0 { // the witness excuses more with these
		c.Rates[fault.ClockJump], c.Rates[fault.Drift], c.Rates[fault.Pause] = 0, 0, 0
	}
	w := world.New(c)
	for n := range clients {
		w.Go(fmt.Sprint("client ", n), func(c *world.Client) {
			door := holdfast.NewClient(c.Conn()).With(c.Context())
			stopped := map[string]bool{} // whether an operator has stopped the run
			var ids []string
			for len(ids) < 6 && w.More() {
				ids = append(ids, fmt.Sprint(n, "-", len(ids)))
				stopped[ids[len(ids)-1]] = startVoyage(w, c, door, ids[len(ids)-1])
			}
			for _, id := range ids {
				insist(w, c, "await "+id, func() error {
					sum, err := voyages.Result(door, id)
					if stopped[id] && errors.Is(err, holdfast.ErrCancelled) {
						return nil
					} else if err == nil && sum != 3 {
						w.Fail("voyage %s has the result %d, want 3", id, sum)
					}
					return err
				})
			}
		})
	}
	return w.Run()
}

// startVoyage starts a run, and then may disturb it or its queues. It reports whether it has tried to stop the run.
func startVoyage(w *world.World, c *world.Client, door *holdfast.ClientContext, id string) (stopped bool) {
	h := voyage{Tenant: fmt.Sprint("tenant", c.Random.IntN(3)), Priority: c.Random.IntN(3), Flaky: c.Random.IntN(4) == 0}
	insist(w, c, "start "+id, func() error { _, err := voyages.Submit(door, id, h); return err })
	c.Sleep(time.Duration(c.Random.Int64N(int64(60 * time.Millisecond))))
	switch c.Random.IntN(8) {
	case 0:
		expect(w, voyages.Cancel(door, id), holdfast.ErrConflict)
		return true
	case 1, 2:
		expect(w, voyages.Terminate(door, id), holdfast.ErrConflict)
		return true
	case 3:
		expect(w, voyages.RestartWith(door, id, holdfast.RestartOptions{Force: true}))
	case 4:
		expect(w, cranes.SetLimits(door, h.Tenant, holdfast.Limits{Concurrency: 1 + c.Random.IntN(2), Weight: 2}))
	case 5:
		_, err := discharge.Call(door, h.Tenant, h)
		expect(w, errors.Join(err, docks.Delete(door, h.Tenant)))
	}
	return false
}

func TestQueuesKeepTheirLimits(t *testing.T) {
	for seed := *firstFlag; seed < *firstFlag+uint64(max(*seedsFlag, fulltest.Count(3, 30))); seed++ {
		if result := harbour(seed); result.Violation != "" {
			t.Fatalf("seed %d: %s\nrepeat with: go test -tags integration ./internal/testkit/world -run QueuesKeep -first=%d", seed, result.Violation, seed)
		}
	}
}
