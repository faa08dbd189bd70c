//go:build integration

package scenarios

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// Goal: requests with one idempotency key are one request, from any sender. Method: clients, updates
// and workflows make them at the same time, in worlds with all faults.
func TestAKeyJoinsTheRequestsOfClientsUpdatesAndWorkflows(t *testing.T) {
	tills, relays := holdfast.NewEntity[int]("till"), holdfast.NewEntity[int]("relay")
	refund, pass := holdfast.NewUpdate[int, int](tills, "refund"), holdfast.NewUpdate[int, int](tills, "pass")
	total, relay := holdfast.NewRead[void, int](tills, "total"), holdfast.NewUpdate[void, void](relays, "relay")
	ask, count := holdfast.NewWorkflow[int, int]("ask"), holdfast.NewWorkflow[void, int]("count")
	ring, key := holdfast.NewSignal[int](count, "ring"), holdfast.IdempotencyKey("k")
	app := holdfast.NewApp("keys",
		refund.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) { ctx.State += n; return ctx.State, nil }),
		pass.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) { return refund.Tail(ctx, "far", n) }),
		total.Handle(func(ctx *holdfast.ReadContext[int], _ void) (int, error) { return ctx.State, nil }),
		relay.Handle(func(ctx *holdfast.UpdateContext[int], _ void) (void, error) {
			refund.Send(ctx, "main", 5, key)
			pass.Send(ctx, "main", 7, key)
			ring.Send(ctx, "1", 1, key)
			ring.Send(ctx, "1", 1, key)
			return void{}, nil
		}),
		ask.Handle(func(ctx *holdfast.WorkflowContext, n int) (int, error) {
			ring.Send(ctx, "1", 1, key)
			return refund.Call(ctx, "main", n, key)
		}),
		count.Handle(func(ctx *holdfast.WorkflowContext, _ void) (sum int, err error) {
			for end := ctx.Timer(time.Hour); ; {
				next := ring.Receive(ctx)
				if first, err := holdfast.Select(ctx, next, end); first != next {
					return sum, err
				}
				n, _ := next.Await(ctx)
				sum += n
			}
		}))
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		is := func(want int) func(int, error) {
			return func(got int, err error) {
				if got != want || err != nil {
					w.Fatalf("got %d, %v; want %d", got, err, want)
				}
			}
		}
		for n := range 2 {
			w.Do(func(c *holdfast.ClientContext) { is(5)(refund.Call(w.UntilAnswered(c), "main", 5, key)) })
			w.Do(func(c *holdfast.ClientContext) { is(5)(ask.Call(w.UntilAnswered(c), fmt.Sprint(n), 5)) })
			w.Do(func(c *holdfast.ClientContext) {
				is(0)(0, errorOf(relay.Call(w.UntilAnswered(c), fmt.Sprint(n), void{})))
			})
		}
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			is(0)(0, ring.Submit(c, "1", 1, key))
			is(1)(count.Call(c, "1", void{}))
			is(5)(total.Call(c, "main", void{}))
			is(7)(total.Call(c, "far", void{}))
			if _, err := ask.Call(c, "other", 6); !errors.Is(err, holdfast.ErrUnprocessable) {
				w.Fatalf("the key with another input: got %v, want unprocessable", err)
			}
		})
	}, holdfasttest.AllFaults(), holdfasttest.Seeds(30))
}
