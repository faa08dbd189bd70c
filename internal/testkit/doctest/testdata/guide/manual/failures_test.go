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

var errSoldOut = holdfast.NewError("sold_out", holdfast.Conflict)

// bank is a provider that can decline charges, and refuse refunds.
type bank struct {
	check.Provider[string]
	declines bool
	refusals int // of the next refunds
}

func (b *bank) Void(ctx context.Context, token string) error {
	if b.refusals > 0 {
		b.refusals--
		return ErrDeclined
	}
	_, err := b.Provider.Void(ctx, token)
	return err
}

// inShop runs a test in a shop that has some teas.
func inShop(t *testing.T, teas int, test func(*holdfasttest.World, *holdfast.ClientContext, *bank)) {
	t.Helper()
	b := &bank{Provider: check.Provider[string]{}}
	app := holdfast.NewApp("shop", Orders.Handle(order), refund(b),
		Charge.Handle(func(ctx context.Context, p Payment) (holdfast.Void, error) {
			if b.declines {
				return holdfast.None, ErrDeclined
			}
			return b.Do(ctx, p.Token)
		}),
		Take.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) {
			if n > ctx.State {
				return 0, errSoldOut
			}
			ctx.State -= n
			return ctx.State, nil
		}),
		Restock.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) {
			ctx.State += n
			return ctx.State, nil
		}))

	holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		_, err := Restock.Call(c, "tea", teas)
		check.NoError(t, err)
		test(w, c, b)
	})
}

func wantShop(t *testing.T, c *holdfast.ClientContext, b *bank, teas, payments int) {
	t.Helper()
	if left, _, err := Stocks.Inspect(c, "tea"); left != teas || b.Count() != payments || err != nil {
		t.Errorf("got %d teas and %d payments, %v; want %d and %d", left, b.Count(), err, teas, payments)
	}
}

func TestCancelledOrderKeepsNeitherTeaNorMoney(t *testing.T) {
	inShop(t, check.Runs, func(w *holdfasttest.World, c *holdfast.ClientContext, b *bank) {
		for n := 0; n < check.Runs; n += 2 { // the others still wait for their parcels when they are cancelled
			check.NoError(t, Packed.Submit(c, fmt.Sprint(n), "parcel"))
		}
		completed := check.CancelEverywhere(t, w, c, Orders, Order{"tea", 450})
		wantShop(t, c, b, check.Runs-completed, completed)
	})
}

func TestOrderThatIsCancelledDuringItsChargeIsNotShipped(t *testing.T) {
	shipped := map[string]bool{}
	app := holdfast.NewApp("shop",
		Orders.Handle(func(ctx *holdfast.WorkflowContext, o Order) (string, error) {
			if _, err := Charge.Call(ctx, Payment{Token: ctx.ID()}); err != nil {
				return "", err
			}
			return shipUnlessCancelled(ctx, o)
		}),
		Charge.Handle(func(ctx context.Context, p Payment) (holdfast.Void, error) {
			if p.Token == "kept" {
				return holdfast.None, nil
			}
			return holdfast.None, Orders.Cancel(holdfast.ClientFrom(ctx), p.Token)
		}),
		Ship.Handle(func(_ context.Context, o Order) (string, error) {
			shipped[o.Article] = true
			return "parcel", nil
		}))

	holdfasttest.Once(t, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if _, err := Orders.Call(c, "cancelled", Order{Article: "tea"}); !errors.Is(err, holdfast.ErrCancelled) || shipped["tea"] {
			t.Errorf("got %v, and shipped is %v; want a cancelled order without a parcel", err, shipped["tea"])
		}
		if parcel, err := Orders.Call(c, "kept", Order{Article: "coffee"}); parcel != "parcel" || err != nil {
			t.Errorf("got %q and %v, want a parcel", parcel, err)
		}
	})
}

func TestRefusalMakesNoTea(t *testing.T) {
	inShop(t, 0, func(_ *holdfasttest.World, c *holdfast.ClientContext, b *bank) {
		if _, err := Orders.Call(c, "7", Order{"tea", 450}); !errors.Is(err, errSoldOut) {
			t.Errorf("got %v, want %v", err, errSoldOut)
		}
		wantShop(t, c, b, 0, 0)
	})
}

func TestRefusedRefundIsRepeated(t *testing.T) {
	inShop(t, 1, func(w *holdfasttest.World, c *holdfast.ClientContext, b *bank) {
		b.refusals = 1
		run, err := Orders.Submit(c, "7", Order{"tea", 450})
		check.NoError(t, err)
		w.Sleep(c, time.Minute)
		wantShop(t, c, b, 0, 1)

		check.NoError(t, Orders.Cancel(c, "7"))
		if _, err := run.Await(c); !errors.Is(err, holdfast.ErrCancelled) {
			t.Errorf("got %v, want %v", err, holdfast.ErrCancelled)
		}
		wantShop(t, c, b, 1, 0)
	})
}

func TestUndoneOrderNeedsForceAndIsPaidOnce(t *testing.T) {
	inShop(t, 5, func(_ *holdfasttest.World, c *holdfast.ClientContext, b *bank) {
		b.declines = true
		if _, err := Orders.Call(c, "7", Order{"tea", 450}); !errors.Is(err, ErrDeclined) {
			t.Fatalf("got %v, want %v", err, ErrDeclined)
		}
		wantShop(t, c, b, 5, 0)

		b.declines = false
		if err := Orders.RestartFrom(c, "7", holdfast.FailedStep); !errors.Is(err, holdfast.ErrConflict) {
			t.Fatalf("got %v, want a refusal", err)
		}
		check.NoError(t, Orders.RestartWith(c, "7", holdfast.RestartOptions{From: holdfast.FailedStep, Force: true}))
		check.NoError(t, Packed.Submit(c, "7", "parcel"))
		_, err := Orders.Result(c, "7")
		check.NoError(t, err)
		wantShop(t, c, b, 4, 1)
	})
}
