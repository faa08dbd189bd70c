//go:build integration

package world_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: attempts on workers end, do not overlap, and are not repeated without need. Method: a mill, whose
// orders grind sacks on few slots. Each sack is counted in a bin, from the worker.

type bin struct{ Sacks int }

var (
	bins      = holdfast.NewEntity[bin]("bin")
	fillBin   = holdfast.NewUpdate[holdfast.Void, int](bins, "fill")
	grind     = holdfast.NewActivity[string, int]("grind")
	millOrder = holdfast.NewWorkflow[holdfast.Void, int]("mill")
)

const sacksPerOrder = 3

// mill is a world with its counts.
type mill struct {
	world  *world.World
	starts map[string]int // by sack and attempt
	poison string         // the sack that ends its worker
}

func (m *mill) grind(ctx context.Context, sack string) (int, error) {
	attempt := holdfast.AttemptFrom(ctx).Number
	if m.starts[fmt.Sprint(sack, " ", attempt)]++; sack == m.poison {
		m.world.Exit()
		return 0, nil
	}
	if attempt == 1 && sack[len(sack)-1] == '1' {
		return 0, errors.Join(holdfast.Heartbeat(ctx, attempt), errors.New("the stone is stuck"))
	}
	return fillBin.Call(holdfast.ClientFrom(ctx), sack, holdfast.None)
}

func (m *mill) app() *holdfast.App {
	return holdfast.NewApp("mill", grind.Handle(m.grind, holdfast.Pool("stones")),
		fillBin.Handle(func(ctx *holdfast.UpdateContext[bin], _ holdfast.Void) (int, error) {
			ctx.State.Sacks++
			return ctx.State.Sacks, nil
		}),
		millOrder.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (sum int, err error) {
			var sacks []*holdfast.Future[int]
			for n := range sacksPerOrder {
				sacks = append(sacks, grind.Start(ctx, fmt.Sprint(ctx.ID(), "-", n), holdfast.Timeout(time.Duration(1+20*n)*time.Second)))
			}
			for _, sack := range sacks {
				n, failed := sack.Await(ctx)
				sum, err = sum+n, errors.Join(err, failed)
			}
			return sum, err
		}))
}

// order places an order, and waits for its end. It cancels some.
func (m *mill) order(c *world.Client, id string) {
	w, door := m.world, holdfast.NewClient(c.Conn()).With(c.Context())
	insist(w, c, "order "+id, func() error { _, err := millOrder.Submit(door, id, holdfast.None); return err })
	cancelled := m.poison == "" && c.Random.IntN(5) == 0
	if cancelled {
		c.Sleep(time.Duration(c.Random.IntN(40)) * time.Millisecond)
		insist(w, c, "end of "+id, func() error {
			if err := millOrder.Terminate(door, id); !errors.Is(err, holdfast.ErrConflict) {
				return err
			}
			return nil
		})
		return
	}
	insist(w, c, "result of "+id, func() error {
		switch sum, err := millOrder.Result(door, id); {
		case m.poison == id+"-0" && errors.Is(err, holdfast.ErrQuarantined):
		case err != nil:
			return err
		case sum != sacksPerOrder || m.poison == id+"-0":
			w.Fail("order %s has %d sacks", id, sum)
		}
		return nil
	})
}

// run runs the world of a seed. A third of them are clusters.
func (m *mill) run(seed uint64, c world.Config) world.Result {
	c.Seed, c.Program, c.NewProgram = seed, m.app().Program(), func(int) program.Program { return m.app().Program() }
	c.Memory, c.Slots, c.Calm, c.Nodes = true, 1+int(seed%4), 2*time.Minute, []int{0, 0, 3}[seed%3]
	m.world, m.starts = world.New(c), map[string]int{}
	for n := range 4 {
		m.world.Go(fmt.Sprint("farmer ", n), func(c *world.Client) {
			for order := range 3 {
				m.order(c, fmt.Sprint("o", n, order))
			}
		})
	}
	r := m.world.Run()
	if r.Violation == "" && r.Overlaps > 0 {
		r.Violation = fmt.Sprintf("%d attempts have begun beside another one of their task", r.Overlaps)
	}
	return r
}

var (
	// A clock that goes back hides from a new owner that a retry was due.
	badDays ordeal = func(seed uint64, _ bool) world.Result {
		rates := fault.All()
		rates[fault.ClockJump], rates[fault.Drift], rates[fault.Executor], rates[fault.WorkerCut] = 0, 0, 0.03, 0.01
		return new(mill).run(seed, world.Config{Rates: rates})
	}
	cutWorkers ordeal = func(seed uint64, _ bool) world.Result {
		return new(mill).run(seed, world.Config{Rates: fault.Rates{fault.WorkerCut: 0.02, fault.Executor: 0.2, fault.Crash: 0.002}})
	}
	quickRestarts ordeal = func(seed uint64, _ bool) world.Result {
		m := new(mill)
		r := m.run(seed, world.Config{Rates: fault.Rates{fault.Crash: 0.002, fault.Move: 0.005, fault.WorkerDrain: 0.003 * float64(seed%2)}})
		for attempt, count := range m.starts {
			if count > 1 && r.Violation == "" && seed%2 == 0 {
				r.Violation = fmt.Sprintf("the attempt %s has begun %d times", attempt, count)
			}
		}
		return r
	}
	poisonedMills ordeal = func(seed uint64, _ bool) world.Result {
		m := &mill{poison: "o00-0"}
		return m.run(seed, world.Config{Limits: engine.Limits{AttemptsMax: 5}, Workers: map[string]int{"stones": 1}})
	}
)

func TestAttemptsOnWorkersEndAndDoNotOverlap(t *testing.T) {
	sum := badDays.passAtLeast(t, 6)
	wantSome(t, "crashes of workers", sum.faults[fault.WorkerCrash])
	wantSome(t, "drained workers", sum.faults[fault.WorkerDrain])
	wantSome(t, "cuts", cutWorkers.passAtLeast(t, 3).faults[fault.WorkerCut])
}

func TestQuickRestartsAndMovesRepeatNoAttemptOnAWorker(t *testing.T) {
	wantSome(t, "crashes", quickRestarts.passAtLeast(t, 6).Crashes)
}

// TestPlannedStopsOfWorkersUseUpNoAttempt drains workers whose functions may outlast the shutdown timeout. The
// witness of permits checks that no repeat runs beside its predecessor.
func TestPlannedStopsOfWorkersUseUpNoAttempt(t *testing.T) {
	stones := holdfast.NewQueue("stones")
	newProgram := func(int) program.Program {
		return holdfast.NewApp("mill", stones.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 2}}), grind.InQueue(stones, nil),
			grind.Handle(func(ctx context.Context, _ string) (int, error) { return holdfast.AttemptFrom(ctx).Number, nil }, holdfast.Pool("stones")),
			millOrder.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (int, error) {
				return grind.Call(ctx, ctx.ID(), failsFast)
			})).Program()
	}
	var stops ordeal = func(seed uint64, _ bool) world.Result {
		w := world.New(world.Config{Seed: seed, Program: newProgram(0), NewProgram: newProgram, Memory: true, Calm: 10 * time.Minute,
			Nodes: []int{0, 0, 3}[seed%3], Rates: fault.Rates{fault.WorkerDrain: 0.03, fault.Executor: 0.4}})
		for n := range 4 {
			w.Go(fmt.Sprint("farmer ", n), func(c *world.Client) {
				for order := range 6 {
					id := fmt.Sprint("o", n, order)
					insist(w, c, "order "+id, func() error {
						attempt, err := millOrder.Call(holdfast.NewClient(c.Conn()).With(c.Context()), id, holdfast.None)
						if err == nil && attempt != 1 || strings.Contains(fmt.Sprint(err), "lost with its worker") {
							w.Fail("order %s: got attempt %d and %v, want attempt 1", id, attempt, err)
						}
						return err
					})
				}
			})
		}
		return w.Run()
	}
	wantSome(t, "drained workers", stops.passAtLeast(t, 6).faults[fault.WorkerDrain])
}

func TestOnlyTheActivityThatEndsItsWorkersIsQuarantined(t *testing.T) {
	poisonedMills.passAtLeast(t, 3)
}
