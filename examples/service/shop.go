package main

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Purchase is the input of an order.
type Purchase struct {
	Item  string `json:"item"`
	Cents int    `json:"cents"`
}

// Payment names the money of one order.
type Payment struct {
	Token string `json:"token"` // names one charge, since a restarted order pays again after its refund
	Order string `json:"order"`
	Cents int    `json:"cents"`
}

// The workflows and activities of the shop, with their errors.
var (
	Order   = holdfast.NewWorkflow[Purchase, string]("order")
	Confirm = holdfast.NewSignal[holdfast.Void](Order, "confirm")
	Ship    = holdfast.NewWorkflow[string, string]("ship")
	Charge  = holdfast.NewActivity[Payment, holdfast.Void]("charge")
	Refund  = holdfast.NewActivity[Payment, holdfast.Void]("refund")

	ErrDeclined = holdfast.NewError("declined", holdfast.Denied)
)

// confirmWithin is the time for which a paid order waits for its confirmation.
const confirmWithin = 48 * time.Hour

// Payments moves money, once for each key. A refund returns the charge with its token, if there is one, and
// makes the provider refuse that token from then on.
type Payments interface {
	Charge(ctx context.Context, key string, p Payment) error
	Refund(ctx context.Context, key string, p Payment) error
}

// Shop has the dependencies of the activities, which are its methods.
type Shop struct{ Payments Payments }

// App returns the application.
func (s *Shop) App() *holdfast.App {
	return holdfast.NewApp("service",
		holdfast.Carry("tenant", "request-id"),
		holdfast.Expected(ErrDeclined),
		Order.Handle(order),
		Ship.Handle(ship),
		Charge.Handle(s.charge, holdfast.Timeout(5*time.Second), holdfast.Retry{Attempts: 3}),
		Refund.Handle(s.refund, holdfast.Timeout(5*time.Second)))
}

// order is a saga: if any step fails, the customer gets the money back.
func order(ctx *holdfast.WorkflowContext, p Purchase) (parcel string, err error) {
	if p.Cents <= 0 {
		return "", holdfast.ErrInvalidArgument.Withf("the price is %d cents, want a positive one", p.Cents)
	}

	payment := Payment{Token: ctx.NewID(), Order: ctx.ID(), Cents: p.Cents}
	ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error { // first, since a charge that timed out may have worked
		_, err := Refund.Call(ctx, payment)
		return err
	})
	if _, err := Charge.Call(ctx, payment); err != nil {
		return "", err
	}
	waiting, stop := ctx.WithTimeout(confirmWithin)
	defer stop()
	if _, err := Confirm.Receive(waiting).Await(waiting); err != nil {
		return "", err
	}
	return Ship.Call(ctx, "", p.Item) // a generated ID gives each run its own shipment
}

func ship(ctx *holdfast.WorkflowContext, item string) (parcel string, err error) {
	ctx.Log().Info("shipping", "item", item)
	return "parcel-" + ctx.NewID()[:8], nil
}

func (s *Shop) charge(ctx context.Context, p Payment) (holdfast.Void, error) {
	holdfast.LogFrom(ctx).Info("charging", "cents", p.Cents)
	return holdfast.Void{}, s.Payments.Charge(ctx, holdfast.AttemptFrom(ctx).ID, p)
}

func (s *Shop) refund(ctx context.Context, p Payment) (holdfast.Void, error) {
	holdfast.LogFrom(ctx).Info("refunding", "cents", p.Cents)
	if err := s.Payments.Refund(ctx, holdfast.AttemptFrom(ctx).ID, p); err != nil {
		return holdfast.Void{}, errors.New(err.Error()) // a plain error, so that even a refusal is retried
	}
	return holdfast.Void{}, nil
}
