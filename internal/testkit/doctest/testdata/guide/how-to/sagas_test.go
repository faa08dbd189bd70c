package shop

import (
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
	ship := func(ctx *holdfast.WorkflowContext, _ string) (string, error) {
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
