package payments

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/stripe/stripe-go/v82"

	"github.com/holdfast-io/holdfast"
)

// Payment asks to charge a customer's saved payment method.
type Payment struct {
	Customer, Method string
	Cents            int64
	Key              string // names the payment; Pay sets it
}

// Receipt has the parts of Stripe's answer that the workflow needs.
type Receipt struct {
	Intent, Status string
}

// Charge is the activity that Pay calls.
var Charge = holdfast.NewActivity[Payment, Receipt]("charge")

// Pay makes one payment for a workflow.
func Pay(ctx *holdfast.WorkflowContext, p Payment) (Receipt, error) {
	p.Key = ctx.NewID()
	return Charge.Call(ctx.WithoutCancel(), p) // or a cancelled run may have paid
}

type service struct{ stripe *stripe.Client }

func (s service) charge(ctx context.Context, p Payment) (Receipt, error) {
	params := &stripe.PaymentIntentCreateParams{
		Amount:        new(p.Cents),
		Currency:      stripe.String("eur"),
		Customer:      stripe.String(p.Customer),
		PaymentMethod: stripe.String(p.Method),
		Confirm:       new(true),
		OffSession:    new(true),
	}
	params.SetIdempotencyKey(p.Key)

	intent, err := s.stripe.V1PaymentIntents.Create(ctx, params)
	if err != nil {
		return Receipt{}, classify(err)
	}
	return Receipt{Intent: intent.ID, Status: string(intent.Status)}, nil
}

// These errors are final, and a workflow can match them with errors.Is.
var (
	ErrDeclined = holdfast.NewError("declined", holdfast.Denied)
	ErrRejected = holdfast.NewError("rejected", holdfast.InvalidArgument)
)

func classify(err error) error {
	answer, ok := errors.AsType[*stripe.Error](err)
	if !ok {
		return err // a timeout or a broken connection
	}

	switch answer.HTTPStatusCode {
	case http.StatusPaymentRequired:
		return ErrDeclined.Withf("%s", answer.Code)
	case http.StatusBadRequest, http.StatusNotFound:
		return ErrRejected.Withf("%s", answer.Msg)
	}
	return err
}

// Bind returns the activity as a part for holdfast.NewApp.
func Bind(key string, config stripe.BackendConfig) holdfast.Part {
	config.MaxNetworkRetries = stripe.Int64(0) // Holdfast retries
	backends := stripe.NewBackendsWithConfig(&config)
	s := service{stripe.NewClient(key, stripe.WithBackends(backends))}

	return Charge.Handle(s.charge, holdfast.Timeout(30*time.Second), holdfast.Within(time.Hour))
}

// Lookup returns Stripe's own type, and stores whatever encoding/json keeps of it.
var Lookup = holdfast.NewActivity[string, *stripe.Charge]("lookup", holdfast.WithCodec(holdfast.PlainJSON()))
