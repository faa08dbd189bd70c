package orders

import (
	"context"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

func TestCancelledOrderReportsItsConfirmation(t *testing.T) {
	confirmed := map[string]bool{}
	app := holdfast.NewApp("orders", Workflows,
		Check.Handle(func(context.Context, string) (bool, error) { return true, nil }),
		Confirm.Handle(func(ctx context.Context, _ string) (string, error) {
			confirmed[holdfast.AttemptFrom(ctx).ID] = true
			return "confirmed", nil
		}))
	holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		if completed := check.CancelEverywhere(t, w, c, Fulfil, "tea"); completed != len(confirmed) {
			t.Errorf("got %d completed runs for %d confirmations", completed, len(confirmed))
		}
	})
}
