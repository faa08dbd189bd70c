//go:build integration

package holdfasttest_test

// These tests check that a simulation parks the work that would repeat an effect or lose a value, until other code is deployed.

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

func TestOnCreateRepeatsNoActivityWhoseOutcomeIsUnknown(t *testing.T) {
	members := holdfast.NewEntity[int]("member")
	greet, payBonus := holdfast.NewUpdate[holdfast.Void, int](members, "greet"), holdfast.NewActivity[holdfast.Void, int]("pay-bonus")

	for failure, want := range map[error]int{errors.New("connection reset"): 1, holdfast.ErrDenied: 2} {
		bonuses := 0
		app := holdfast.NewApp("club",
			members.Options(holdfast.EntityOptions[int]{OnCreate: func(ctx *holdfast.InitContext) (int, error) { return payBonus.Call(ctx, holdfast.None) }}),
			greet.Handle(func(*holdfast.UpdateContext[int], holdfast.Void) (int, error) { return 0, nil }),
			payBonus.Handle(func(context.Context, holdfast.Void) (int, error) {
				bonuses++
				return 0, failure
			}, holdfast.AtMostOnce()))

		holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
			for range 2 {
				if _, err := greet.Submit(c, "ann", holdfast.None); err != nil {
					t.Fatal(err)
				}
				w.Sleep(c, time.Hour)
			}
		})
		if bonuses != want {
			t.Errorf("after %v: got %d bonuses, want %d", failure, bonuses, want)
		}
	}
}

func TestLoopWhoseLastStateCannotBeStoredWaitsForAnUpgrade(t *testing.T) {
	type tally struct {
		Passes, Cleanups int
		Ratio            float64
	}
	loop := holdfast.NewLoop[tally]("tally")
	version := func(ratio float64) *holdfast.App {
		return holdfast.NewApp("tallies", loop.Handle(func(ctx *holdfast.WorkflowContext, s *tally) (bool, error) {
			ctx.Cleanup(func(ctx *holdfast.WorkflowContext) error {
				s.Cleanups++
				s.Ratio = ratio
				return ctx.Sleep(time.Second)
			})
			s.Passes++
			return s.Passes == 2, nil
		}))
	}

	parkings := 0
	holdfasttest.Run(t, version(math.NaN()), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			_, _ = loop.Submit(c, "1", tally{}) // The result shows its error.
			parkings += awaitEnd(w, c, loop.Workflow, "1", "store the state of the loop")
			if got, err := loop.Result(c, "1"); got.Cleanups != 2 {
				w.Fatalf("got %+v and %v, want the changes of two cleanups", got, err)
			}
		})
	}, holdfasttest.Upgrades(version(1)), holdfasttest.Seeds(5))
	if parkings == 0 {
		t.Error("no world has parked the loop")
	}
}

// awaitEnd polls a run, so that upgrades go on while that is parked. It returns how often it was parked for a reason.
func awaitEnd[In, Out any](w *holdfasttest.World, c *holdfast.ClientContext, of holdfast.Workflow[In, Out], id, reason string) (parkings int) {
	for range 2000 {
		status, _ := of.Status(c, id)
		if !status.EndedAt.IsZero() {
			break
		}
		if strings.Contains(status.Parked, reason) {
			parkings++
		}
		w.Sleep(c, time.Second)
	}
	return parkings
}

// tenfold is one level of a type with 1,110 fields, like that of an SDK.
type tenfold[T any] struct {
	FirstOfItsLevel, SecondOfItsLevel, ThirdOfItsLevel, FourthOfItsLevel, FifthOfItsLevel  T
	SixthOfItsLevel, SeventhOfItsLevel, EighthOfItsLevel, NinthOfItsLevel, TenthOfItsLevel T
}

// bulkyJobs is about twice the number of large inputs for which the record of fields has room.
const bulkyJobs = 20

// bulkyApp has runs that sleep, and return the price in their input.
func bulkyApp[In any](price func(In) int) *holdfast.App {
	var jobs holdfast.Parts
	for n := range bulkyJobs {
		jobs = append(jobs, holdfast.NewWorkflow[In, int](fmt.Sprint("job-", n)).Handle(func(ctx *holdfast.WorkflowContext, in In) (int, error) {
			return price(in), ctx.Sleep(20 * time.Minute)
		}))
	}
	return holdfast.NewApp("shop", jobs)
}

func TestRenamedFieldBesideALargeTypeParksItsRun(t *testing.T) {
	type manifest = *tenfold[tenfold[tenfold[int]]]
	type original struct {
		Cents    int
		Manifest manifest
	}
	type renamed struct {
		Amount   int
		Manifest manifest
	}

	// The record has no room for the whole input of the workflow with the last name.
	last := holdfast.NewWorkflow[original, int]("job-9")
	parkings := 0
	holdfasttest.Run(t, bulkyApp(func(in original) int { return in.Cents }), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			if _, err := last.Submit(c, "1", original{Cents: 500}); err != nil {
				w.Fatalf("%v", err)
			}
			parkings += awaitEnd(w, c, last, "1", "has lost a field")
			_ = last.Terminate(c, "1") // It has ended if the upgrade came before its start.
		})
	}, holdfasttest.Upgrades(bulkyApp(func(in renamed) int { return in.Amount })), holdfasttest.Seeds(3))
	if parkings == 0 {
		t.Error("no world has parked the run")
	}
}
