// Package shop is a small shop that has a bad day: its printer has no paper, one of its carriers
// does not answer, and a large order waits for approval.
//
// Invariants:
//
//  1. An order is paid once, also if it is restarted from the step that has failed.
//  2. Each failure can be mended in the console, and its error says how.
//
// The shop refunds nothing, so a cancelled order stays paid. See examples/saga for refunds.
package shop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Order is the input of the workflow.
type Order struct {
	Article string `json:"article"`
	Cents   int    `json:"cents"`
	Abroad  bool   `json:"abroad"`
}

// Till has the money of the shop.
type Till struct{ Cents, Payments int }

// Printer prints the labels of parcels.
type Printer struct{ Sheets, Printed int }

// Paper is the input of Refill.
type Paper struct {
	Sheets int `json:"sheets"` // 0 means a ream
}

// The handles.
var (
	Orders = holdfast.NewWorkflow[Order, string]("order", holdfast.Doc("Takes the money, packs a parcel and ships it."))
	Stage  = holdfast.NewQuery[holdfast.Void, string](Orders, "stage", holdfast.Doc("Returns the stage of the order."))
	Pack   = holdfast.NewActivity[string, holdfast.Void]("pack")
	Book   = holdfast.NewActivity[holdfast.Void, string]("book-flight")
	Report = holdfast.NewWorkflow[holdfast.Void, Till]("report", holdfast.Doc("Counts the money."))

	Tills = holdfast.NewEntity[Till]("till", holdfast.Doc("The money of the shop."))
	Pay   = holdfast.NewUpdate[int, holdfast.Void](Tills, "pay", holdfast.Doc("Adds a payment, in cents."))
	Count = holdfast.NewRead[holdfast.Void, Till](Tills, "count", holdfast.Doc("Returns the sums."))

	Printers = holdfast.NewEntity[Printer]("printer", holdfast.Doc("Prints the labels of parcels."))
	Print    = holdfast.NewUpdate[string, int](Printers, "print", holdfast.Doc("Prints the label of an order."))
	Refill   = holdfast.NewUpdate[Paper, int](Printers, "refill", holdfast.Doc("Adds sheets of paper, by default 500."))

	// ErrNoPaper means that the printer needs Refill.
	ErrNoPaper = holdfast.NewError("no_paper", holdfast.Conflict)
	// ErrDeclined means that a person has not approved the order.
	ErrDeclined = holdfast.NewError("declined", holdfast.Denied)
)

const (
	approvalCents = 50_000
	reamSheets    = 500
	packingTime   = 150 * time.Millisecond
	retention     = 30 * 24 * time.Hour
)

// App returns the application, with further parts.
func App(parts ...holdfast.Part) *holdfast.App {
	return holdfast.NewApp("shop", holdfast.Parts(parts), holdfast.Expected(ErrDeclined),
		Orders.Handle(fulfil).Retain(retention),
		Pack.Handle(holdfast.NoResult(pack)),
		Book.Handle(holdfast.NoInput(book), holdfast.Retry{First: 500 * time.Millisecond, Max: 30 * time.Second}),
		Report.Handle(holdfast.NoInput(report)).Schedule("hourly", holdfast.Every(time.Hour), holdfast.None),
		Pay.Handle(holdfast.NoResult(pay)), Count.Handle(holdfast.NoInput(count)),
		Print.Handle(printLabel), Refill.Handle(refill))
}

func fulfil(ctx *holdfast.WorkflowContext, o Order) (string, error) {
	stage := "approval"
	Stage.Answer(ctx, func(holdfast.Void) (string, error) { return stage, nil })
	if o.Cents >= approvalCents {
		if approved, err := holdfast.NewPromise[bool](ctx).Await(ctx); err != nil {
			return "", err
		} else if !approved {
			return "", ErrDeclined
		}
	}
	stage = "packing"
	if _, err := Pay.Call(ctx, "front", o.Cents); err != nil {
		return "", err
	}
	if _, err := Pack.Call(ctx, o.Article); err != nil {
		return "", err
	}
	stage = "shipping"
	if o.Abroad {
		return Book.Call(ctx, holdfast.None)
	}
	label, err := Print.Call(ctx, "labels", ctx.ID())
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("shipped with label %d", label), ctx.Sleep(packingTime)
}

func pack(context.Context, string) error {
	time.Sleep(packingTime)
	return nil
}

func book(context.Context) (string, error) {
	return "", errors.New("the airline does not answer: in this example it never will, so let the activity fail")
}

func report(ctx *holdfast.WorkflowContext) (Till, error) {
	return Count.Call(ctx, "front", holdfast.None)
}

func pay(ctx *holdfast.UpdateContext[Till], cents int) error {
	ctx.State.Cents += cents
	ctx.State.Payments++
	return nil
}

func count(ctx *holdfast.ReadContext[Till]) (Till, error) { return ctx.State, nil }

func printLabel(ctx *holdfast.UpdateContext[Printer], _ string) (int, error) {
	if ctx.State.Sheets <= 0 {
		return 0, ErrNoPaper.Withf("the printer has no paper: open it, call refill, and restart the order from this step")
	}
	ctx.State.Sheets--
	ctx.State.Printed++
	return ctx.State.Printed, nil
}

func refill(ctx *holdfast.UpdateContext[Printer], p Paper) (int, error) {
	ctx.State.Sheets += cmp.Or(p.Sheets, reamSheets)
	return ctx.State.Sheets, nil
}

// Open places the first orders, unless the shop has had a payment. The paper is enough for one.
func Open(c *holdfast.ClientContext) error {
	if till, err := Count.Call(c, "front", holdfast.None); err != nil || till.Payments > 0 {
		return err
	}
	_, refilled := Refill.Call(c, "labels", Paper{Sheets: 1})
	_, shipped := Orders.Call(c, "o-1", Order{Article: "rope", Cents: 900})
	_, failing := Orders.Submit(c, "o-2", Order{Article: "anvil", Cents: 25_000})
	_, retrying := Orders.Submit(c, "o-3", Order{Article: "compass", Cents: 4_000, Abroad: true})
	_, awaiting := Orders.Submit(c, "o-4", Order{Article: "sextant", Cents: 90_000})
	return errors.Join(refilled, shipped, failing, retrying, awaiting)
}
