package main

import (
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

func TestOnlyTheApprovedRefundIsMadeDespiteCrashes(t *testing.T) {
	var refunds map[string]string // orders by idempotency key
	holdfasttest.Run(t, app(fakeModel, func(key, order string) { refunds[key] = order }), func(w *holdfasttest.World) {
		refunds = map[string]string{}
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			for order, want := range []string{"Order 0: not approved.", "Order 1: refunded."} {
				id := fmt.Sprint(order)
				_, _ = chats.Submit(c, id, Question{"ann", "Refund order " + id})
				for seen := range chats.Watch(c, id) {
					if pending := seen.State.Pending; len(pending) > 0 && pending[0].Promise != "" {
						_ = holdfast.PromiseRef[bool]{ID: pending[0].Promise}.Resolve(c, order == 1)
						break
					}
				}
				if got, err := chats.Result(c, id); got != want || len(refunds) != order {
					w.Fatalf("got %q, %v and the refunds %v; want %q", got, err, refunds, want)
				}
			}
			got, _ := chats.Call(c, "again", Question{"ann", "Pardon?"})
			if memory, _ := recall.Call(c, "ann", holdfast.None); got != "As I said: Order 1: refunded." || len(memory) != 6 {
				w.Fatalf("got %q with the memory %v", got, memory)
			}
		})
	}, holdfasttest.AllFaults(), holdfasttest.Seeds(10))
}
