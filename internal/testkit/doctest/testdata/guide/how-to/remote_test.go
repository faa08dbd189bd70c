package shop

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

var (
	errNoStock = holdfast.NewError("no_stock", holdfast.Conflict)

	annsPurchase = Purchase{Customer: "ann", Cents: 500}
)

// newPayments returns an application whose accounts have the cents that were paid. It declines more than 1,000 at once.
func newPayments() *holdfast.App {
	charge := func(ctx *holdfast.UpdateContext[int], cents int) (holdfast.Void, error) {
		if cents > 1000 {
			return holdfast.None, ErrDeclined
		}
		ctx.State += cents
		return holdfast.None, nil
	}
	refund := func(ctx *holdfast.UpdateContext[int], cents int) (holdfast.Void, error) {
		ctx.State -= cents
		return holdfast.None, nil
	}
	return holdfast.NewApp("payments", Charge.Handle(charge), Refund.Handle(refund))
}

// newOthers returns payments, and a warehouse that has no stock for its first shipments.
func newOthers(failures int) (others holdfasttest.Option, parcels check.Provider[string]) {
	parcels = check.Provider[string]{}
	refused := map[string]bool{}
	ship := func(ctx *holdfast.WorkflowContext, _ string) (string, error) {
		if len(refused) < failures || refused[ctx.ID()] {
			refused[ctx.ID()] = true
			return "", errNoStock
		}
		parcels[ctx.ID()] = true
		return "parcel", ctx.WithoutCancel().Sleep(5 * time.Millisecond) // the parcel has left
	}
	return holdfasttest.Remotes(newPayments(), holdfast.NewApp("shipping", Shipment.Handle(ship))), parcels
}

func paid(t *testing.T, c *holdfast.ClientContext) int {
	t.Helper()
	cents, _, err := Accounts.Inspect(c, "ann")
	if !errors.Is(err, holdfast.ErrNotFound) {
		check.NoError(t, err)
	}
	return cents
}

func TestDeclinedOrderGetsNoRefund(t *testing.T) {
	others, parcels := newOthers(0)
	holdfasttest.Once(t, App(), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		_, err := Order.Call(c, "7", Purchase{Customer: "ann", Cents: 5000})
		if !errors.Is(err, ErrDeclined) || paid(t, c) != 0 || parcels.Count() != 0 {
			t.Errorf("got %v, %d cents and %d parcels; want a refusal and nothing else", err, paid(t, c), parcels.Count())
		}
	}, others)
}

func TestRestartedOrderIsPaidOnce(t *testing.T) {
	others, parcels := newOthers(1)
	holdfasttest.Once(t, App(), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if _, err := Order.Call(c, "7", annsPurchase); !errors.Is(err, errNoStock) || paid(t, c) != 0 {
			t.Fatalf("got %v and %d cents, want a refund", err, paid(t, c))
		}
		check.NoError(t, Order.RestartWith(c, "7", holdfast.RestartOptions{From: holdfast.FailedStep, Force: true}))
		if _, err := Order.Result(c, "7"); err != nil || paid(t, c) != 500 || parcels.Count() != 1 {
			t.Errorf("got %v, %d cents and %d parcels; want one payment and one parcel", err, paid(t, c), parcels.Count())
		}
	}, others)
}

func TestCancelledOrderIsNeitherPaidNorShipped(t *testing.T) {
	others, parcels := newOthers(0)
	holdfasttest.Once(t, App(), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		completed := check.CancelEverywhere(t, w, c, Order, annsPurchase)
		if completed == check.Runs || paid(t, c) != 500*completed || parcels.Count() != completed {
			t.Errorf("got %d cents and %d parcels for %d of %d orders", paid(t, c), parcels.Count(), completed, check.Runs)
		}
	}, others)
}

func TestSecondAttemptDoesNotChargeAgain(t *testing.T) {
	bill := holdfast.NewActivity[Purchase, holdfast.Void]("bill")
	failsOnce := func(ctx context.Context, p Purchase) (holdfast.Void, error) {
		// Like that of Dial, and unlike that of ClientFrom, this client adds no keys.
		_, err := biller{holdfast.NewClient(client.FromContext(ctx))}.charge(ctx, p)
		if err == nil && holdfast.AttemptFrom(ctx).Number == 1 {
			err = errors.New("the answer is lost")
		}
		return holdfast.None, err
	}
	app := holdfast.NewApp("orders", newPayments(), bill.Handle(failsOnce),
		Order.Handle(func(ctx *holdfast.WorkflowContext, p Purchase) (string, error) {
			_, err := bill.Call(ctx, p)
			return "", err
		}))

	holdfasttest.Once(t, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if _, err := Order.Call(c, "7", annsPurchase); err != nil || paid(t, c) != 500 {
			t.Errorf("got %v and %d cents, want 500", err, paid(t, c))
		}
	})
}

func TestRefusedRefundIsRepeatedWithForce(t *testing.T) {
	refuses := true
	refund := func(ctx *holdfast.UpdateContext[int], cents int) (holdfast.Void, error) {
		if refuses {
			return holdfast.None, ErrDeclined
		}
		return add(-1)(ctx, cents)
	}
	others := holdfasttest.Remotes(holdfast.NewApp("payments", Charge.Handle(add(+1)), Refund.Handle(refund)),
		holdfast.NewApp("shipping", Shipment.Handle(func(*holdfast.WorkflowContext, string) (string, error) { return "", errNoStock })))

	holdfasttest.Once(t, App(), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if _, err := Order.Call(c, "7", annsPurchase); !errors.Is(err, errNoStock) || paid(t, c) != 500 {
			t.Fatalf("got %v and %d cents, want a failed order that is paid", err, paid(t, c))
		}

		refuses = false
		check.NoError(t, Order.RestartWith(c, "7", holdfast.RestartOptions{From: holdfast.FailedStep, Force: true}))
		if _, err := Order.Result(c, "7"); !errors.Is(err, errNoStock) || paid(t, c) != 0 {
			t.Errorf("got %v and %d cents, want only the refund", err, paid(t, c))
		}
	}, others)
}
