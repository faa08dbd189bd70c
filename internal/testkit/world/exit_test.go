//go:build integration

package world_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

type shed struct{ Done int }

// TestOnlyInputsThatEndTheProcessAreGivenUp runs handlers and activities that end the
// process, beside others that take up to 30 seconds. The world can only end if it gives
// up the former. All others have to run once.
func TestOnlyInputsThatEndTheProcessAreGivenUp(t *testing.T) {
	for seed := range uint64(fulltest.Count(2, 20)) {
		if r := poisoned(seed, 0); r.Violation != "" || r.Starts < 2*5 {
			t.Errorf("seed %d: %d starts, want at least 10; violation: %s", seed, r.Starts, r.Violation)
		}
	}
}

// poisoned runs a world with two inputs that end their processes.
func poisoned(seed uint64, nodes int) world.Result {
	var w *world.World
	sheds := holdfast.NewEntity[shed]("shed")
	work := holdfast.NewUpdate[holdfast.Void, holdfast.Void](sheds, "work")
	hire := holdfast.NewUpdate[string, holdfast.Void](sheds, "hire")
	blast := holdfast.NewUpdate[holdfast.Void, holdfast.Void](sheds, "blast")
	errand := holdfast.NewActivity[string, holdfast.Void]("errand")
	app := holdfast.NewApp("sheds",
		work.Handle(func(ctx *holdfast.UpdateContext[shed], _ holdfast.Void) (v holdfast.Void, err error) {
			ctx.State.Done++
			return v, nil
		}),
		hire.Handle(func(ctx *holdfast.UpdateContext[shed], why string) (v holdfast.Void, err error) {
			errand.Send(ctx, why)
			ctx.State.Done++
			return v, nil
		}),
		blast.Handle(func(*holdfast.UpdateContext[shed], holdfast.Void) (v holdfast.Void, err error) {
			w.Exit()
			return v, nil
		}),
		errand.Handle(func(_ context.Context, why string) (v holdfast.Void, err error) {
			if why == "blast" {
				w.Exit()
			}
			return v, nil
		}),
	)
	w = world.New(world.Config{Seed: seed, Program: app.Program(), Executors: 8, Limits: engine.Limits{AttemptsMax: 5},
		Rates: fault.Rates{fault.Executor: 0.5}, Nodes: nodes, NewProgram: func(int) program.Program { return app.Program() }})
	w.Go("owner", func(c *world.Client) {
		door := holdfast.NewClient(c.Conn()).With(c.Context())
		for n := range 10 {
			key := fmt.Sprint(n)
			insist(w, c, "work", func() error { _, err := work.Submit(door, key, holdfast.Void{}); return err })
			insist(w, c, "hire", func() error { _, err := hire.Submit(door, key, "quiet"); return err })
		}
		insist(w, c, "blast", func() error { _, err := blast.Submit(door, "blast", holdfast.Void{}); return err })
		insist(w, c, "hire", func() error { _, err := hire.Submit(door, "blast", "blast"); return err })
	})
	w.Finally("everything innocent is done once", func(s world.State) error {
		for n := range 10 {
			if got := string(s.Entity("shed", fmt.Sprint(n)).Root.Body); got != `{"Done":2}` {
				return fmt.Errorf("shed %d is %s, want 2 done", n, got)
			}
		}
		return nil
	})
	return w.Run()
}
