//go:build integration && unix

package teams

import (
	"time"

	"github.com/holdfast-io/holdfast"
)

// This file has the two applications of the benchmarks with many waiting requests. Their kinds have names that the
// token of a caller allows.

var (
	tills      = holdfast.NewEntity[int]("account")
	chargeTill = holdfast.NewUpdate[int, int](tills, "charge")
	countTill  = holdfast.NewRead[holdfast.Void, int](tills, "count")
	auditTill  = holdfast.NewWorkflow[string, holdfast.Void]("audit")

	tillOrder   = holdfast.NewWorkflow[string, int]("order")
	counters    = holdfast.NewEntity[int]("counter")
	raiseCount  = holdfast.NewUpdate[holdfast.Void, int](counters, "raise")
	sendCharges = holdfast.NewUpdate[int, holdfast.Void](counters, "bill")
)

// backlogApp returns the shop, or payments. An order charges the account of its input, and an audit locks it.
func (r role) backlogApp() *holdfast.App {
	if r.App != orders {
		return holdfast.NewApp("payments",
			chargeTill.Handle(func(ctx *holdfast.UpdateContext[int], cents int) (int, error) {
				ctx.State += cents
				return ctx.State, nil
			}),
			countTill.Handle(func(ctx *holdfast.ReadContext[int], _ holdfast.Void) (int, error) { return ctx.State, nil }),
			auditTill.Handle(func(ctx flow, _ string) (holdfast.Void, error) {
				return holdfast.None, ctx.Sleep(time.Hour)
			}).Locks(func(key string) []holdfast.Ref { return []holdfast.Ref{tills.Ref(key)} }))
	}

	return holdfast.NewApp("shop", holdfast.Remote("payments", r.dial(payments), tills),
		tillOrder.Handle(func(ctx flow, key string) (int, error) { return chargeTill.Call(ctx, key, 1) }),
		raiseCount.Handle(func(ctx *holdfast.UpdateContext[int], _ holdfast.Void) (int, error) {
			ctx.State++
			return ctx.State, nil
		}),
		sendCharges.Handle(func(ctx *holdfast.UpdateContext[int], count int) (holdfast.Void, error) {
			for range count {
				chargeTill.Send(ctx, ctx.Key(), 1)
			}
			return holdfast.None, nil
		}))
}
