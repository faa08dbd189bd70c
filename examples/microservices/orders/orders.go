// Package orders is the application that takes orders. Its workflow is the same whether payments and shipping run in its
// process or in their own.
//
// Invariant 1: an order that completes is paid and shipped once, and one that fails or is cancelled is neither.
package orders

import (
	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/examples/microservices/payments"
	"github.com/holdfast-io/holdfast/examples/microservices/shipping"
)

// Order charges a customer and sends a parcel. It returns the tracking number.
var Order = holdfast.NewWorkflow[Purchase, string]("order")

// Purchase is the input of an order.
type Purchase struct {
	Customer string `json:"customer"`
	Cents    int64  `json:"cents"`
	Address  string `json:"address"`
}

// App returns the application that reaches payments and shipping through clients.
func App(toPayments, toShipping *holdfast.Client) *holdfast.App {
	return holdfast.NewApp("orders", Order.Handle(order),
		holdfast.Remote("payments", toPayments, payments.Accounts),
		holdfast.Remote("shipping", toShipping, shipping.Shipment))
}

// Monolith returns one application with the work of all three.
func Monolith() *holdfast.App {
	return holdfast.NewApp("shop", Order.Handle(order),
		payments.App(),
		shipping.App())
}

func order(ctx *holdfast.WorkflowContext, p Purchase) (tracking string, err error) {
	if _, err := payments.Charge.Call(ctx, p.Customer, p.Cents); err != nil {
		return "", err
	}
	ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
		_, err := payments.Refund.Call(ctx, p.Customer, p.Cents)
		return err
	})
	return shipping.Shipment.Call(ctx, "", shipping.Parcel{Customer: p.Customer, Address: p.Address})
}
