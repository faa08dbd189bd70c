package main

import (
	"context"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

func TestSlowBillCostsNoNight(t *testing.T) {
	start := time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)
	billed := map[string]bool{}
	slowAtFirst := func(ctx *holdfast.WorkflowContext, _ Invoice) (string, error) {
		billed[ctx.ID()] = true
		return "billed", ctx.Until(start.Add(62 * time.Hour))
	}
	holdfasttest.Once(t, holdfast.NewApp("billing", Bill.Handle(slowAtFirst)), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		check.NoError(t, subscribe(c, "ada", "UTC"))
		w.Sleep(c, 7*24*time.Hour)
		if len(billed) != 7 {
			t.Errorf("got %d bills in seven nights", len(billed))
		}
	}, holdfasttest.StartAt(start))
}

// The first copy outlasts four more due times, which then cause one copy together.
func TestOneRunWaitsBehindASlowOne(t *testing.T) {
	start := time.Date(2027, 3, 1, 0, 30, 0, 0, time.UTC)
	copies := 0
	slowAtFirst := func(context.Context, string) (holdfast.Void, error) {
		if copies++; copies == 1 {
			return holdfast.None, holdfast.RetryAfter(holdfast.ErrUnavailable, 255*time.Minute)
		}
		return holdfast.None, nil
	}
	app := holdfast.NewApp("sync", Tick.Handle(tick).Schedule("acme", holdfast.Cron("0 * * * *"), "acme"), Sync.Handle(syncOnce), Copy.Handle(slowAtFirst))
	holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		w.Sleep(c, 5*time.Hour)
		if copies != 3 {
			t.Errorf("got %d attempts, want two of the slow copy and one for the times behind it", copies)
		}
	}, holdfasttest.StartAt(start))
}

func TestRentAndNightlyBillDoNotShareARun(t *testing.T) {
	billed := map[string]bool{}
	billing := Bill.Handle(func(ctx *holdfast.WorkflowContext, _ Invoice) (string, error) {
		billed[ctx.ID()] = true
		return "billed", nil
	})
	start := time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)
	holdfasttest.Once(t, holdfast.NewApp("billing", billing, Rent.Handle(rent), Unschedule.Handle(unschedule)), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		check.NoError(t, subscribe(c, "acme", "UTC"))
		check.NoError(t, Rent.PutSchedule(c, "acme", holdfast.Cron("0 2 * * *"), Contract{Customer: "acme", End: start.AddDate(1, 0, 0)}))
		w.Sleep(c, 3*24*time.Hour)
		if len(billed) != 6 {
			t.Errorf("got %d bills in three nights, want 6", len(billed))
		}
	}, holdfasttest.StartAt(start))
}

func TestCancelledRentReportsItsBill(t *testing.T) {
	billing := Bill.Handle(func(ctx *holdfast.WorkflowContext, _ Invoice) (string, error) {
		return "billed", ctx.WithoutCancel().Sleep(time.Hour) // the card is charged
	})
	holdfasttest.Once(t, holdfast.NewApp("billing", billing, Rent.Handle(rent)), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		run, err := Rent.Submit(c, "acme@2027-03-01T02:00:00Z", Contract{Customer: "acme", End: time.Date(2028, 1, 1, 0, 0, 0, 0, time.UTC)})
		check.NoError(t, err)
		w.Sleep(c, time.Minute)

		check.NoError(t, Rent.Cancel(c, run.ID))
		if got, err := run.Await(c); got != "billed" {
			t.Errorf("got %q and %v, want the bill", got, err)
		}
	})
}
