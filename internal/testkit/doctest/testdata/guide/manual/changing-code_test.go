package orders

import (
	"context"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

func TestCancelledOrderReportsItsCharge(t *testing.T) {
	charged := map[string]bool{}
	app := holdfast.NewApp("orders", Workflows,
		Check.Handle(func(context.Context, string) (bool, error) { return true, nil }),
		Charge.Handle(func(ctx context.Context, _ string) (string, error) {
			charged[holdfast.AttemptFrom(ctx).ID] = true
			return "receipt", nil
		}))
	holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		if completed := check.CancelEverywhere(t, w, c, Fulfil, "tea"); completed != len(charged) {
			t.Errorf("got %d completed runs for %d charges", completed, len(charged))
		}
	})
}
