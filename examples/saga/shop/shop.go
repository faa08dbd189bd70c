// Package shop fulfils orders with a saga: if a step fails, the steps before it are
// undone.
//
// Invariants:
//
//  1. A completed order was paid once and shipped once.
//  2. For a failed or cancelled order, the payment was refunded and the parcel recalled.
//  3. The price of an order does not change after its start.
//
// The workflow registers a compensation before the step that it undoes: if the reply to
// an attempt is lost, the step may be done. The package does not count its stock.
package shop

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Order is the input of the workflow.
type Order struct {
	Article string `json:"article"`
	Count   int64  `json:"count"`
	Address string `json:"address"`
}

// Payment is the input of Charge.
type Payment struct {
	Token string
	Order string
	Cents int64
}

// Question is a question to a human, who resolves the promise.
type Question struct {
	Order string
	Cents int64
	Reply holdfast.PromiseRef[bool]
}

// Parcel is the input of Ship.
type Parcel struct {
	Token   string `json:"token"`
	Order   string `json:"order"`
	Article string `json:"article"`
	Count   int64  `json:"count"`
	Address string `json:"address"`
}

// World has the services outside. A request may arrive more than once: a token names one
// payment or parcel. A request with a token that was undone must do nothing. An
// *holdfast.Error is final, except from Refund and Recall; after any other error the activity is retried.
type World interface {
	Charge(ctx context.Context, p Payment) error
	Refund(ctx context.Context, token string) error // if it was charged
	Ask(ctx context.Context, q Question) error
	Ship(ctx context.Context, p Parcel) error
	Recall(ctx context.Context, token string) error // if it was shipped
}

// The handles.
var (
	Fulfil  = holdfast.NewWorkflow[Order, Parcel]("order", holdfast.Doc("Fulfils an order, and returns the parcel."))
	Stage   = holdfast.NewQuery[holdfast.Void, string](Fulfil, "stage", holdfast.Doc("Returns the stage of the order."))
	Address = holdfast.NewSignal[string](Fulfil, "address", holdfast.Doc("Changes the address of the parcel, until its shipment begins."))

	Charge = holdfast.NewActivity[Payment, holdfast.Void]("charge", holdfast.Doc("Charges a card."))
	Refund = holdfast.NewActivity[string, holdfast.Void]("refund", holdfast.Doc("Refunds the payment of a token."))
	Ask    = holdfast.NewActivity[Question, holdfast.Void]("ask", holdfast.Doc("Sends a question to a human."))
	Ship   = holdfast.NewActivity[Parcel, holdfast.Void]("ship", holdfast.Doc("Ships a parcel."))
	Recall = holdfast.NewActivity[string, holdfast.Void]("recall", holdfast.Doc("Recalls the parcel of a token."))

	// ErrArticle means that the article or its count is invalid.
	ErrArticle = holdfast.NewError("bad_article", holdfast.InvalidArgument)
	// ErrDeclined means that the card company or a human has declined, or that no human has
	// answered in time.
	ErrDeclined = holdfast.NewError("declined", holdfast.Denied)
	// ErrSoldOut means that the warehouse has none left.
	ErrSoldOut = holdfast.NewError("sold_out", holdfast.Conflict)
)

const (
	// PatienceDefault is the time in which a human has to answer.
	PatienceDefault = 24 * time.Hour
	// approvalCents is the sum from which a human has to approve.
	approvalCents = 50_000
	// countMax keeps sums far below the maximum of int64.
	countMax = 1_000
)

// Shop has the dependencies of the workflow and the activities.
type Shop struct {
	World    World
	Prices   map[string]int64 // cents
	Patience time.Duration
}

// order has the variables of one run.
type order struct {
	*Shop
	Order
	id      string
	stage   string
	address *holdfast.Future[string] // the next change
}

func (s *Shop) fulfil(ctx *holdfast.WorkflowContext, in Order) (Parcel, error) {
	o := &order{Shop: s, Order: in, id: ctx.ID(), stage: "pricing", address: Address.Receive(ctx)}
	Stage.Answer(ctx, func(holdfast.Void) (string, error) { return o.stage, nil })
	cents, err := holdfast.Step(ctx, "price", func(context.Context) (int64, error) { return s.price(in) })
	if err != nil {
		return Parcel{}, err
	}
	if err := o.charge(ctx, cents); err != nil {
		return Parcel{}, err
	}
	if cents >= approvalCents {
		if err := o.approve(ctx, cents); err != nil {
			return Parcel{}, err
		}
	}
	return o.ship(ctx)
}

// price reads the price list in a step, which records the result: another version of the
// program may have other prices.
func (s *Shop) price(o Order) (int64, error) {
	cents, ok := s.Prices[o.Article]
	if !ok || o.Count < 1 || o.Count > countMax {
		return 0, ErrArticle.Withf("cannot order %d of %q", o.Count, o.Article)
	}
	return cents * o.Count, nil
}

func (o *order) charge(ctx *holdfast.WorkflowContext, cents int64) error {
	o.stage = "charging"
	payment := Payment{Token: ctx.NewID(), Order: o.id, Cents: cents}
	o.onFailure(ctx, Refund, payment.Token)
	_, err := Charge.Call(ctx, payment)
	return err
}

// onFailure registers an activity that undoes the request with a token.
func (o *order) onFailure(ctx *holdfast.WorkflowContext, undo holdfast.Activity[string, holdfast.Void], token string) {
	ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
		o.stage = "undoing"
		_, err := undo.Call(ctx, token)
		return err
	})
}

// approve sends a question to a human and waits for the answer. Meanwhile the customer may
// change the address.
func (o *order) approve(ctx *holdfast.WorkflowContext, cents int64) error {
	o.stage = "waiting for approval"
	approval, late := holdfast.NewPromise[bool](ctx), ctx.Timer(o.Patience)
	Ask.Send(ctx, Question{Order: o.id, Cents: cents, Reply: approval.Ref()})
	for {
		first, err := holdfast.Select(ctx, approval, o.address, late)
		if err != nil {
			return err
		}
		switch first {
		case o.address:
			if err := o.move(ctx); err != nil {
				return err
			}
		case late:
			return ErrDeclined.Withf("no answer within %v", o.Patience)
		default:
			approved, err := approval.Await(ctx)
			if err == nil && !approved {
				err = ErrDeclined.Withf("by a human")
			}
			return err
		}
	}
}

// move sets the address of a signal.
func (o *order) move(ctx *holdfast.WorkflowContext) (err error) {
	o.Address, err = o.address.Await(ctx)
	o.address = Address.Receive(ctx)
	return err
}

func (o *order) ship(ctx *holdfast.WorkflowContext) (Parcel, error) {
	// A new address may have arrived during the charge, or together with the approval.
	if ctx.Patch("latest-address") {
		for o.address.Ready(ctx) {
			if err := o.move(ctx); err != nil {
				return Parcel{}, err
			}
		}
	}

	o.stage = "shipping to " + o.Address
	parcel := Parcel{Token: ctx.NewID(), Order: o.id, Article: o.Article, Count: o.Count, Address: o.Address}
	o.onFailure(ctx, Recall, parcel.Token)
	if _, err := Ship.Call(ctx, parcel); err != nil {
		return Parcel{}, err
	}
	o.stage = "shipped"
	return parcel, nil
}

// App returns the application. Compensations are retried until they succeed.
func (s *Shop) App() *holdfast.App {
	retry := holdfast.Retry{First: 50 * time.Millisecond, Max: 10 * time.Second}
	attempt, forAnHour := holdfast.Timeout(10*time.Second), holdfast.Within(time.Hour)
	return holdfast.NewApp("shop",
		Fulfil.Handle(s.fulfil),
		Charge.Handle(holdfast.NoResult(s.World.Charge), retry, attempt, forAnHour),
		Refund.Handle(insist(s.World.Refund), retry, attempt),
		Ask.Handle(holdfast.NoResult(s.World.Ask), retry, attempt, forAnHour),
		Ship.Handle(holdfast.NoResult(s.World.Ship), retry, attempt, forAnHour, holdfast.Concurrency(20)),
		Recall.Handle(insist(s.World.Recall), retry, attempt))
}

// insist makes each error of an undo a plain one, which is retried. If a refusal were final, the run would go on to
// refund a parcel that was not recalled, or end without its refund.
func insist(undo func(context.Context, string) error) func(context.Context, string) (holdfast.Void, error) {
	return func(ctx context.Context, token string) (holdfast.Void, error) {
		if err := undo(ctx, token); err != nil {
			return holdfast.None, errors.New(err.Error())
		}
		return holdfast.None, nil
	}
}
