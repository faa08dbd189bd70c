// Package shipping is the application that sends parcels.
//
// Invariant 1: a shipment that completes has sent one parcel, and one that fails by itself has sent none.
package shipping

import (
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Shipment packs and sends a parcel, and returns its tracking number.
var Shipment = holdfast.NewWorkflow[Parcel, string]("shipment")

// A recipient has the key of its customer, and its state is the number of parcels that were sent.
var (
	Recipients = holdfast.NewEntity[int]("recipient")
	Sent       = holdfast.NewRead[holdfast.Void, int](Recipients, "sent")

	dispatch = holdfast.NewUpdate[holdfast.Void, int](Recipients, "dispatch")
)

// ErrNoAddress is the error of a shipment that has nowhere to go.
var ErrNoAddress = holdfast.NewError("no_address", holdfast.InvalidArgument)

// packingTime stands for hours of work in a warehouse.
const packingTime = 50 * time.Millisecond

// Parcel is the input of a shipment.
type Parcel struct {
	Customer string `json:"customer"`
	Address  string `json:"address"`
}

// App returns the application.
func App() *holdfast.App {
	return holdfast.NewApp("shipping",
		Shipment.Handle(ship),
		dispatch.Handle(func(ctx *holdfast.UpdateContext[int], _ holdfast.Void) (int, error) {
			ctx.State++
			return ctx.State, nil
		}),
		Sent.Handle(func(ctx *holdfast.ReadContext[int], _ holdfast.Void) (int, error) { return ctx.State, nil }))
}

func ship(ctx *holdfast.WorkflowContext, p Parcel) (tracking string, err error) {
	if p.Address == "" {
		return "", ErrNoAddress.Withf("the parcel for %s has no address", p.Customer)
	}
	if err := ctx.Sleep(packingTime); err != nil {
		return "", err
	}
	number, err := dispatch.Call(ctx, p.Customer, holdfast.None)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s-%d", p.Customer, number), nil
}
