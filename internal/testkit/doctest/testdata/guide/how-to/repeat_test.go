package trips

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

// newAirline returns the page's workflows with an airline that answers its first reservation with an error.
func newAirline(first error) (*holdfast.App, check.Provider[Try]) {
	seats := check.Provider[Try]{}
	reserve := func(ctx context.Context, try Try) (string, error) {
		if err := first; err != nil {
			first = nil
			return "", err
		}
		_, err := seats.Do(ctx, try)
		return "12A", err
	}
	return holdfast.NewApp("trips", Insist.Handle(insist), Book.Handle(book), Reserve.Handle(reserve), Release.Handle(seats.Void)), seats
}

func TestSecondTryBooksOneSeat(t *testing.T) {
	app, seats := newAirline(ErrNoSeat)
	holdfasttest.Once(t, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		seat, err := Insist.Call(c, "rome", Try{Trip: "Rome"})
		check.NoError(t, err)
		again, err := Book.Call(c, "rome", Try{Trip: "Rome"}, holdfast.OnConflict(holdfast.RenewIfFailed))
		check.NoError(t, err)
		runs, err := Book.Runs(c, "rome")
		if err != nil || len(runs) != 2 || seat != again || seats.Count() != 1 {
			t.Errorf("got %v, %d runs and %d seats, want two runs and one seat", err, len(runs), seats.Count())
		}
	})
}

func TestEachPassMakesAReport(t *testing.T) {
	report := Report.Handle(func(*holdfast.WorkflowContext, int) (holdfast.Void, error) { return holdfast.None, nil })
	holdfasttest.Once(t, holdfast.NewApp("reports", Hourly.Handle(hourly), report), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		_, err := Hourly.Call(c, "sales", Series{Next: w.Now(), Count: 7})
		check.NoError(t, err)
		if runs, err := Report.Runs(c, "sales"); err != nil || len(runs) != 7 {
			t.Errorf("got %v and %d reports, want 7", err, len(runs))
		}
		if series, err := Hourly.Call(c, "none", Series{Next: w.Now()}); err != nil || series.Pass != 0 {
			t.Errorf("got %v and %d reports of an empty series", err, series.Pass)
		}
	})
}

func TestRestartedBookingHasASeat(t *testing.T) {
	app, seats := newAirline(ErrNoSeat)
	holdfasttest.Once(t, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if _, err := Book.Call(c, "rome", Try{Trip: "Rome"}); !errors.Is(err, ErrNoSeat) {
			t.Fatalf("got %v, want %v", err, ErrNoSeat)
		}
		check.NoError(t, Book.RestartWith(c, "rome", holdfast.RestartOptions{From: holdfast.FailedStep, Force: true}))
		if _, err := Book.Result(c, "rome"); err != nil || seats.Count() != 1 {
			t.Errorf("got %v and %d seats, want one", err, seats.Count())
		}
	})
}

func TestCancelledTripHoldsNoSeat(t *testing.T) {
	app, seats := newAirline(nil)
	lateReply := Book.Handle(func(ctx *holdfast.WorkflowContext, try Try) (string, error) {
		seat, err := book(ctx, try)
		return seat, errors.Join(err, ctx.WithoutCancel().Sleep(5*time.Millisecond))
	})
	holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		if completed := check.CancelEverywhere(t, w, c, Insist, Try{Trip: "Rome"}); seats.Count() != completed {
			t.Errorf("got %d seats for %d completed trips", seats.Count(), completed)
		}
	}, holdfasttest.Fakes(lateReply))
}
