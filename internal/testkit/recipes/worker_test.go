//go:build integration

package recipes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

type File struct{ Path, Pool string }

var (
	Plan    = holdfast.NewActivity[string, File]("plan")    // in the pool builders
	Apply   = holdfast.NewActivity[string, string]("apply") // in the same pool
	Rollout = holdfast.NewWorkflow[string, string]("rollout")
	Approve = holdfast.NewSignal[holdfast.Void](Rollout, "approve")
)

func plan(ctx context.Context, stack string) (File, error) {
	path := stack + ".plan" // Write the file here.
	return File{Path: path, Pool: holdfast.AttemptFrom(ctx).Pool}, nil
}

func rollOut(ctx *holdfast.WorkflowContext, stack string) (string, error) {
	file, err := Plan.Call(ctx, stack) // on any worker of the pool
	if err != nil {
		return "", err
	}
	if _, err := Approve.Receive(ctx).Await(ctx); err != nil {
		return "", err
	}
	return Apply.Call(ctx, file.Path, holdfast.Pool(file.Pool))
}

var inBuilders = holdfast.Pool("builders")

// rollouts returns the recipe with an apply that returns the path of its file, and its own place.
func rollouts(plan func(context.Context, string) (File, error), options ...holdfast.ActivityOption) *holdfast.App {
	apply := func(ctx context.Context, path string) (string, error) {
		return path + " " + holdfast.AttemptFrom(ctx).Pool, nil
	}
	return holdfast.NewApp("infrastructure", Rollout.Handle(rollOut), Plan.Handle(plan, options...), Apply.Handle(apply, options...))
}

// planOnDisk is plan with the place in the path.
func planOnDisk(ctx context.Context, _ string) (File, error) {
	return plan(ctx, holdfast.AttemptFrom(ctx).Pool)
}

func rollOutOne(c *holdfast.ClientContext, id string) (string, error) {
	if _, err := Rollout.Submit(c, id, id); err != nil {
		return "", err
	}
	if err := Approve.Submit(c, id, holdfast.None); err != nil {
		return "", err
	}
	return Rollout.Result(c, id)
}

func TestApplyFindsTheDiskOfItsPlanThroughAllFaults(t *testing.T) {
	test := func(w *holdfasttest.World) {
		for n := range 10 {
			w.Do(func(c *holdfast.ClientContext) {
				c, id := w.UntilAnswered(c), fmt.Sprint(n)
				_, err := Rollout.Submit(c, id, id)
				must(w, err)
				w.Sleep(c, time.Minute)
				must(w, Approve.Submit(c, id, holdfast.None))

				got, err := Rollout.Result(c, id)
				planned, applied, _ := strings.Cut(got, ".plan ")
				if err != nil || planned != applied || !strings.HasPrefix(planned, "builders/") {
					w.Fatalf("got %q and %v, want one place twice", got, err)
				}
			})
		}
	}

	app := rollouts(planOnDisk, inBuilders)
	options := []holdfasttest.Option{holdfasttest.AllFaults(), holdfasttest.Rate(holdfasttest.WorkerCrash, 0.02), holdfasttest.Workers("builders", 3)}
	holdfasttest.Run(t, app, test, append(options, holdfasttest.Seeds(10), holdfasttest.Upgrades(rollouts(planOnDisk, inBuilders)))...)
	holdfasttest.Run(t, app, test, append(options, holdfasttest.Seeds(3), holdfasttest.Nodes(3))...)
}

func TestEachSimulatedWorkerHasAPlace(t *testing.T) {
	for want, options := range map[string][]holdfasttest.Option{
		"builders/1 builders/2":            nil,
		"builders/1 builders/2 builders/3": {holdfasttest.Workers("builders", 3)},
		"builders/eu builders/us":          {holdfasttest.Workers("builders/eu", 2), holdfasttest.Workers("builders/us", 1)},
	} {
		holdfasttest.Once(t, rollouts(planOnDisk, inBuilders), func(w *holdfasttest.World, c *holdfast.ClientContext) {
			w.Sleep(c, time.Second) // until all workers have connected
			var places []string
			for n := range 9 {
				got, err := rollOutOne(c, fmt.Sprint(n))
				planned, applied, _ := strings.Cut(got, ".plan ")
				if err != nil || planned != applied {
					t.Errorf("got %q and %v, want one place twice", got, err)
				}
				places = append(places, applied)
			}
			slices.Sort(places)
			if got := strings.Join(slices.Compact(places), " "); got != want {
				t.Errorf("got the places %s, want %s", got, want)
			}
		}, options...)
	}
}

func TestPlaceOfAFakeGetsAWorkerUnlessTheTestSetsTheWorkers(t *testing.T) {
	app := rollouts(plan, inBuilders, holdfast.Within(time.Hour))
	fake := holdfasttest.Fakes(Plan.Handle(func(context.Context, string) (File, error) { return File{"a.plan", "builders/eu"}, nil }))

	holdfasttest.Once(t, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if got, err := rollOutOne(c, "a"); got != "a.plan builders/eu" {
			t.Errorf("got %q and %v, want the place of the fake", got, err)
		}
	}, fake)
	holdfasttest.Once(t, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if got, err := rollOutOne(c, "a"); !errors.Is(err, holdfast.ErrDeadline) {
			t.Errorf("got %q and %v, want a missed deadline", got, err)
		}
	}, fake, holdfasttest.Workers("builders", 2))
}

func TestRecipeOfPlacesWorksWithoutAPool(t *testing.T) {
	holdfasttest.Once(t, rollouts(plan), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if got, err := rollOutOne(c, "a"); got != "a.plan " {
			t.Errorf("got %q and %v, want a file without a place", got, err)
		}
	})
}

func TestAttemptAsAResultKeepsItsPlaceAndItsWorker(t *testing.T) {
	type located struct {
		holdfast.Attempt
		Note string
	}
	locate := holdfast.NewActivity[holdfast.Void, located]("locate")
	thrice := holdfast.NewWorkflow[holdfast.Void, []string]("thrice")
	app := holdfast.NewApp("shop",
		locate.Handle(func(ctx context.Context, _ holdfast.Void) (located, error) {
			return located{Attempt: holdfast.AttemptFrom(ctx)}, nil
		}, inBuilders),
		thrice.Handle(func(ctx *holdfast.WorkflowContext, none holdfast.Void) ([]string, error) {
			first, firstErr := locate.Call(ctx, none)
			byPlace, placeErr := locate.Call(ctx, none, holdfast.Pool(first.Pool))
			byName, nameErr := locate.Call(ctx, none, holdfast.WorkerKey(first.Worker))
			return []string{first.Worker, byPlace.Worker, byName.Worker}, errors.Join(firstErr, placeErr, nameErr)
		}))

	holdfasttest.Once(t, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		for n := range 20 {
			if got, err := thrice.Call(c, fmt.Sprint(n), holdfast.None); err != nil || got[0] == "" || len(slices.Compact(got)) != 1 {
				t.Errorf("got the workers %q and %v, want one", got, err)
			}
		}
	}, holdfasttest.Workers("builders", 4))
}

func TestAttemptOutsideAWorkerHasNoName(t *testing.T) {
	holdfasttest.Once(t, rollouts(func(ctx context.Context, _ string) (File, error) {
		return File{Path: "[" + holdfast.AttemptFrom(ctx).Worker + "]"}, nil
	}), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if got, err := rollOutOne(c, "a"); got != "[] " {
			t.Errorf("got %q and %v, want no worker", got, err)
		}
	})
}
