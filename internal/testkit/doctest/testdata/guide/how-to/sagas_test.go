package shop

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

// newShop returns the saga with a warehouse that has no stock for its first shipments.
func newShop(failures int) (app *holdfast.App, bank check.Provider[Payment], parcels check.Provider[string]) {
	bank = check.Provider[Payment]{}
	parcels = check.Provider[string]{}
	ship := func(ctx *holdfast.WorkflowContext, _ Parcel) (string, error) {
		if failures > 0 {
			failures--
			return "", ErrNoStock
		}
		parcels[ctx.ID()] = true
		return "parcel", ctx.WithoutCancel().Sleep(5 * time.Millisecond) // the parcel has left
	}
	return holdfast.NewApp("shop", Order.Handle(order), Ship.Handle(ship), Charge.Handle(bank.Do), Refund.Handle(bank.Void)), bank, parcels
}

func TestRestartedOrderIsPaidOnce(t *testing.T) {
	app, bank, parcels := newShop(1)
	holdfasttest.Once(t, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if _, err := Order.Call(c, "7", Payment{Order: "7", Cents: 500}); !errors.Is(err, ErrNoStock) || bank.Count() != 0 {
			t.Fatalf("got %v and %d payments, want a refund", err, bank.Count())
		}
		check.NoError(t, Order.RestartWith(c, "7", holdfast.RestartOptions{From: holdfast.FailedStep, Force: true}))
		if _, err := Order.Result(c, "7"); err != nil || bank.Count() != 1 || parcels.Count() != 1 {
			t.Errorf("got %v, %d payments and %d parcels; want one of each", err, bank.Count(), parcels.Count())
		}
	})
}

func TestCancelledOrderIsNeitherPaidNorShipped(t *testing.T) {
	app, bank, parcels := newShop(0)
	holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		completed := check.CancelEverywhere(t, w, c, Order, Payment{Order: "7", Cents: 500})
		if bank.Count() != completed || parcels.Count() != completed {
			t.Errorf("got %d payments and %d parcels for %d completed orders", bank.Count(), parcels.Count(), completed)
		}
	})
}

// The carrier takes the parcel and never confirms that. It refuses the first recall, too.
func TestCancelledShipmentIsPaidOnlyIfItHasLeft(t *testing.T) {
	for _, hasLeft := range []bool{false, true} {
		bank := check.Provider[Payment]{}
		parcels := check.Provider[Parcel]{}
		send := func(ctx context.Context, p Parcel) (holdfast.Void, error) {
			parcels.Do(ctx, p)
			return holdfast.None, errors.New("the carrier does not answer")
		}
		recalls := 0
		recall := func(ctx context.Context, p Parcel) (bool, error) {
			if recalls++; recalls == 1 {
				return false, holdfast.ErrDenied
			}
			parcels[p] = hasLeft
			return !hasLeft, nil
		}
		app := holdfast.NewApp("shop", Order.Handle(order), Ship.Handle(ship),
			Charge.Handle(bank.Do), Refund.Handle(bank.Void), Send.Handle(send), Recall.Handle(recall))

		holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
			run, err := Order.Submit(c, "7", Payment{Order: "7", Cents: 500})
			check.NoError(t, err)
			w.Sleep(c, time.Minute)
			for child, err := range Ship.FindRuns(c, holdfast.RunFilter{}) {
				check.NoError(t, err)
				check.NoError(t, Ship.Cancel(c, child.ID))
			}

			if _, err := run.Await(c); (err == nil) != hasLeft || bank.Count() != parcels.Count() {
				t.Errorf("has left %t: got %v, %d payments and %d parcels", hasLeft, err, bank.Count(), parcels.Count())
			}
		})
	}
}

func TestRefusedRefundOfACancelledOrderCanBeRepeated(t *testing.T) {
	app, bank, parcels := newShop(0)
	unconfirmed := Charge.Handle(func(ctx context.Context, p Payment) (holdfast.Void, error) {
		bank.Do(ctx, p)
		return holdfast.None, errors.New("the bank does not answer")
	})
	refuses := true
	refund := Refund.Handle(func(ctx context.Context, p Payment) (holdfast.Void, error) {
		if refuses {
			return holdfast.None, holdfast.ErrDenied
		}
		return bank.Void(ctx, p)
	})

	holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		run, err := Order.Submit(c, "7", Payment{Order: "7", Cents: 500})
		check.NoError(t, err)
		w.Sleep(c, time.Minute)
		check.NoError(t, Order.Cancel(c, "7"))
		if _, err := run.Await(c); !errors.Is(err, holdfast.ErrCancelled) || bank.Count() != 1 {
			t.Fatalf("got %v and %d payments, want a cancelled order that is paid", err, bank.Count())
		}

		refuses = false
		check.NoError(t, Order.RestartWith(c, "7", holdfast.RestartOptions{From: holdfast.FailedStep}))
		if _, err := Order.Result(c, "7"); !errors.Is(err, holdfast.ErrCancelled) || bank.Count() != 0 || parcels.Count() != 0 {
			t.Errorf("got %v, %d payments and %d parcels; want only the refund", err, bank.Count(), parcels.Count())
		}
	}, holdfasttest.Fakes(unconfirmed, refund))
}
