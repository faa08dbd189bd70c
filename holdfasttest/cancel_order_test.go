//go:build integration

package holdfasttest_test

import (
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// A pause makes both inputs wait for the same turn.
func TestSignalDoesNotPassAnEarlierCancellation(t *testing.T) {
	order := holdfast.NewWorkflow[int, int]("order")
	paid := holdfast.NewSignal[int](order, "paid")
	app := holdfast.NewApp("shop", order.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
		return paid.Receive(ctx).Await(ctx)
	}))
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			_, started := order.Submit(c, "a", 0)
			if err := errors.Join(started, order.Pause(c, "a"), order.Cancel(c, "a"), paid.Submit(c, "a", 7), order.Resume(c, "a")); err != nil {
				w.Fatalf("got %v, want no error", err)
			}
			got, err := order.Result(c, "a")
			if !errors.Is(err, holdfast.ErrCancelled) {
				w.Fatalf("got %d and the error %v, want a cancellation", got, err)
			}
		})
	})
}
