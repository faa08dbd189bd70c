package shop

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

func TestCancelledOrderIsNeitherPaidNorShipped(t *testing.T) {
	bank := check.Provider[string]{}
	parcels := check.Provider[string]{}
	app := holdfast.NewApp("shop", part, Refund.Handle(bank.Void),
		Charge.Handle(func(ctx context.Context, p Payment) (string, error) {
			_, err := bank.Do(ctx, p.Token)
			return "receipt", err
		}),
		Ship.Handle(func(ctx *holdfast.WorkflowContext, _ Payment) (string, error) {
			parcels[ctx.ID()] = true
			return "parcel", ctx.WithoutCancel().Sleep(5 * time.Millisecond) // the parcel has left
		}))

	holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		for n := range check.Runs {
			check.NoError(t, Approve.Submit(c, fmt.Sprint(n), true))
		}
		completed := check.CancelEverywhere(t, w, c, Fulfil, Order{"alice", 500})
		if bank.Count() != completed || parcels.Count() != completed {
			t.Errorf("got %d payments and %d parcels for %d completed orders", bank.Count(), parcels.Count(), completed)
		}
	})
}

// refuseAll runs a function of the page, while each withdrawal and each shipment is refused.
func refuseAll[Out any](t *testing.T, function func(*holdfast.WorkflowContext, Order) (Out, error)) {
	workflow := holdfast.NewWorkflow[Order, Out]("tested")
	app := holdfast.NewApp("shop", workflow.Handle(function),
		Ship.Handle(func(*holdfast.WorkflowContext, Payment) (string, error) { return "", ErrDeclined }),
		Withdraw.Handle(func(*holdfast.UpdateContext[int64], int64) (int64, error) { return 0, ErrDeclined }),
		Deposit.Handle(func(ctx *holdfast.UpdateContext[int64], cents int64) (int64, error) {
			t.Errorf("%s got %d cents that nobody has paid", ctx.Key(), cents)
			return cents, nil
		}))

	holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		if _, err := workflow.Call(c, "", Order{"alice", 500}); !errors.Is(err, ErrDeclined) {
			t.Errorf("got %v, want %v", err, ErrDeclined)
		}
		w.Sleep(c, time.Minute)
	})
}

func TestRefusalMakesNoMoney(t *testing.T) {
	refuseAll(t, func(ctx *holdfast.WorkflowContext, o Order) ([]string, error) {
		return both(ctx, Payment{Token: "books", Order: o}, Payment{Token: "toys", Order: o})
	})
	refuseAll(t, pay)
}

// reluctantPartner refuses its first request.
type reluctantPartner struct{ requests int }

func (p *reluctantPartner) Void(context.Context, string) error {
	if p.requests++; p.requests == 1 {
		return ErrDeclined
	}
	return nil
}

func TestRefusedRefundIsRepeated(t *testing.T) {
	partner := new(reluctantPartner)
	app := holdfast.NewApp("shop", part, refund(partner),
		Charge.Handle(func(context.Context, Payment) (string, error) { return "receipt", nil }))
	holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		run, err := Fulfil.Submit(c, "7", Order{"alice", 500})
		check.NoError(t, err)
		w.Sleep(c, time.Minute)

		check.NoError(t, Fulfil.Cancel(c, "7"))
		if _, err := run.Await(c); !errors.Is(err, holdfast.ErrCancelled) || partner.requests != 2 {
			t.Errorf("got %v after %d requests for the refund, want a second one", err, partner.requests)
		}
	})
}
