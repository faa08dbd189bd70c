package expenses

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

var trips = holdfast.NewWorkflow[[]Expense, int]("trip")

func newOffice(more ...holdfast.Part) *holdfast.App {
	return holdfast.NewApp("office", part, trips.Handle(trip), holdfast.Parts(more),
		Notify.Handle(func(context.Context, Expense) (holdfast.Void, error) { return holdfast.None, nil }),
		Deposit.Handle(func(ctx *holdfast.UpdateContext[int64], cents int64) (int64, error) {
			ctx.State += cents
			return ctx.State, nil
		}))
}

func wantBalance(t *testing.T, c *holdfast.ClientContext, want int64) {
	t.Helper()
	if got, err := Deposit.Call(c, "alice", 0); got != want || err != nil {
		t.Errorf("got a balance of %d, %v; want %d", got, err, want)
	}
}

func TestOnlyCompletedClaimsArePaid(t *testing.T) {
	holdfasttest.Once(t, newOffice(), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		for n := range check.Runs {
			check.NoError(t, Approve.Submit(c, fmt.Sprint(n), true))
		}
		completed := check.CancelEverywhere(t, w, c, Claim, Expense{"alice", 500})
		wantBalance(t, c, 500*int64(completed))
	})
}

func TestRefusalMakesNoMoney(t *testing.T) {
	holdfasttest.Once(t, newOffice(), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		check.NoError(t, Approve.Submit(c, "refused", false))
		for _, id := range []string{"refused", "unanswered"} {
			run, err := Claim.Submit(c, id, Expense{"alice", 500})
			check.NoError(t, err)
			w.Sleep(c, 73*time.Hour)
			if _, err := run.Await(c); !errors.Is(err, ErrRejected) {
				t.Errorf("%s: got %v, want %v", id, err, ErrRejected)
			}
		}
		wantBalance(t, c, 0)
	})
}

func TestBothFailsWithItsFirstRejection(t *testing.T) {
	journeys := holdfast.NewWorkflow[Expense, []int64]("journey")
	journey := journeys.Handle(func(ctx *holdfast.WorkflowContext, e Expense) ([]int64, error) { return both(ctx, e, e) })
	holdfasttest.Once(t, newOffice(journey), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		run, err := journeys.Submit(c, "rome", Expense{"alice", 500})
		check.NoError(t, err)
		w.Sleep(c, 73*time.Hour)

		if _, err := run.Await(c); !errors.Is(err, ErrRejected) {
			t.Errorf("got %v, want %v", err, ErrRejected)
		}
		wantBalance(t, c, 0)
	})
}

func TestTripPaysOnlyItsApprovedExpenses(t *testing.T) {
	holdfasttest.Once(t, newOffice(), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		run, err := trips.Submit(c, "rome", []Expense{{"alice", 500}, {"alice", 500}, {"alice", 500}})
		check.NoError(t, err)
		w.Sleep(c, time.Minute)

		approves := false // only the first one is refused
		for child, err := range Claim.FindRuns(c, holdfast.RunFilter{}) {
			check.NoError(t, err)
			check.NoError(t, Approve.Submit(c, child.ID, approves))
			approves = true
		}
		if paid, err := run.Await(c); paid != 2 || err != nil {
			t.Errorf("got %d paid expenses, %v; want 2", paid, err)
		}
		wantBalance(t, c, 1000)
	})
}
