package holdfast_test

import (
	"context"
	"fmt"

	"github.com/holdfast-io/holdfast"
)

// An order charges an account that another application serves. Between processes, the client comes from Dial.
func ExampleRemote() {
	accounts := holdfast.NewEntity[int]("account")
	charge := holdfast.NewUpdate[int, int](accounts, "charge")
	payments := holdfast.NewApp("payments", charge.Handle(func(ctx *holdfast.UpdateContext[int], cents int) (int, error) {
		ctx.State += cents
		return ctx.State, nil
	}))

	order := holdfast.NewWorkflow[int, int]("order")
	placeOrder := func(ctx *holdfast.WorkflowContext, cents int) (int, error) {
		return charge.Call(ctx, "ada", cents)
	}

	serveClient(payments, func(_ context.Context, toPayments *holdfast.Client) {
		orders := holdfast.NewApp("orders", order.Handle(placeOrder), holdfast.Remote("payments", toPayments, accounts))
		serve(orders, func(c *holdfast.ClientContext) {
			fmt.Println(order.Call(c, "1", 500))
			fmt.Println(order.Call(c, "2", 250))
		})
	})
	// Output:
	// 500 <nil>
	// 750 <nil>
}
