package seats

import (
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

func TestRepeatedReservationGetsItsSeat(t *testing.T) {
	holdfasttest.Once(t, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		for range 2 {
			_, err := reserve(c, Booking{"7A", "ada"}, "click-1")
			check.NoError(t, err)
		}
		if _, err := reserve(c, Booking{"7A", "bob"}, "click-2"); !errors.Is(err, ErrTaken) {
			t.Errorf("got %v for Bob, want %v", err, ErrTaken)
		}
	})
}

func TestCancelledReservationHoldsNoStock(t *testing.T) {
	reserving := Reserve.Handle(func(ctx *holdfast.UpdateContext[[]string], order string) (int, error) {
		ctx.State = append(ctx.State, order)
		return len(ctx.State), nil
	})
	orders := holdfast.NewWorkflow[string, int]("order")
	ordering := orders.Handle(func(ctx *holdfast.WorkflowContext, _ string) (int, error) { return reserveOnce(ctx, ctx.ID()) })
	holdfasttest.Once(t, holdfast.NewApp("stock", reserving, ordering), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		completed := check.CancelEverywhere(t, w, c, orders, "")
		if count, err := Reserve.Call(c, "main", "last"); count != completed+1 {
			t.Errorf("got %d reservations, %v; want one for each of %d completed runs, and this one", count, err, completed)
		}
	})
}
