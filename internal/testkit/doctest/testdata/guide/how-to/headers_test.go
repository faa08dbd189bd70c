package shop

import (
	"context"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

func TestCancelledOrderReportsItsCharge(t *testing.T) {
	charged := map[string]bool{}
	app := holdfast.NewApp("shop", Order.Handle(order), Charge.Handle(func(ctx context.Context, cents int) (string, error) {
		charged[holdfast.AttemptFrom(ctx).ID] = true
		return charge(ctx, cents)
	}))
	holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		if completed := check.CancelEverywhere(t, w, c, Order, 500); completed != len(charged) {
			t.Errorf("got %d completed runs for %d charges", completed, len(charged))
		}
	})
}
