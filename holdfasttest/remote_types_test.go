package holdfasttest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// Goal: a simulation treats the different types of two applications as their servers do.

type (
	priceInCents   struct{ Cents int }
	priceInAmounts struct{ Amount int }
	priceInText    struct{ Cents string }
	priceInYen     struct {
		Cents    int
		Currency string
	}
)

// pricing returns an app whose workflow has a result, and accepts an input of some type.
func pricing[In, Out any](result Out, opts ...holdfast.HandleOption) holdfasttest.Option {
	return holdfasttest.Remotes(holdfast.NewApp("pricing",
		holdfast.NewWorkflow[In, Out]("price", opts...).Handle(func(*holdfast.WorkflowContext, In) (Out, error) { return result, nil })))
}

var pricedOrder = holdfast.NewWorkflow[holdfast.Void, string]("priced-order")

// pricedShop returns an app whose order prints the result of that workflow.
func pricedShop[Out, In any](input In) *holdfast.App {
	price := holdfast.NewWorkflow[In, Out]("price")
	return holdfast.NewApp("shop", holdfast.Remote("pricing", holdfast.Dial("http://pricing.invalid"), price),
		pricedOrder.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
			got, err := price.Call(ctx, "1", input)
			return fmt.Sprint(got), err
		}))
}

// orderFor500 polls its order, so that faults and upgrades go on while that is parked.
func orderFor500(w *holdfasttest.World) {
	w.Do(func(c *holdfast.ClientContext) {
		c = w.UntilAnswered(c)
		if _, err := pricedOrder.Submit(c, "1", holdfast.None); err != nil {
			w.Fatalf("submit: %v", err)
		}
		for range 10_000 {
			if status, _ := pricedOrder.Status(c, "1"); !status.EndedAt.IsZero() {
				break
			}
			w.Sleep(c, time.Second)
		}
		if got, err := pricedOrder.Result(c, "1"); got != "{500}" || err != nil {
			w.Fatalf("got %q and %v, want 500", got, err)
		}
	})
}

func TestUnreadableRemoteResultWaitsForAnUpgrade(t *testing.T) {
	t.Run("another type", func(t *testing.T) { checkUnreadablePrice(t, priceInText{"500"}) })
	t.Run("a renamed field", func(t *testing.T) { checkUnreadablePrice(t, priceInAmounts{500}) })
}

func checkUnreadablePrice[Out any](t *testing.T, result Out) {
	old, other := pricedShop[priceInCents](holdfast.None), pricing[holdfast.Void](result)
	got := recorded(t, old, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) { _, _ = pricedOrder.Submit(c, "1", holdfast.None) })
	}, other, holdfasttest.Seeds(1))
	if want := "cannot read the result of price from application pricing"; !strings.Contains(got.failure, want) {
		t.Errorf("got the failure %q, want %q", got.failure, want)
	}

	holdfasttest.Run(t, old, orderFor500, other, holdfasttest.Upgrades(pricedShop[Out](holdfast.None)), holdfasttest.Seeds(5))
}

func TestRemoteRequestWaitsUnlessItsUnknownFieldIsDropped(t *testing.T) {
	shop, result := pricedShop[priceInCents](priceInYen{5000, "JPY"}), priceInCents{500}
	holdfasttest.Run(t, shop, orderFor500, pricing[priceInCents](result, holdfast.Drops("Currency")), holdfasttest.Seeds(1))

	got := recorded(t, shop, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			_, _ = pricedOrder.Submit(c, "1", holdfast.None)
			w.Sleep(c, time.Minute)
			status, _ := pricedOrder.Status(c, "1")
			w.Fatalf("%s: %s", status.Status, status.Pending[0].LastError.Message)
		})
	}, pricing[priceInCents](result), holdfasttest.Seeds(1))
	if text := got.failure; !strings.Contains(text, "running: ") || !strings.Contains(text, `has no field "Currency"`) {
		t.Errorf("got %s, want an order that waits for the field", text)
	}
}
