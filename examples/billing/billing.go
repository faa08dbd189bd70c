package main

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Terms is the input of subscribe.
type Terms struct {
	Tenant string `json:"tenant"`
	Email  string `json:"email"`
	Card   string `json:"card"` // a token of the partner
	Cents  int64  `json:"cents"`
}

// Sub is the state of a subscription. Its key names the customer.
type Sub struct {
	Terms
	Active bool             `json:"active"`
	Billed string           `json:"billed"`        // the month of the last invoice
	Due    map[string]int64 `json:"due,omitempty"` // the cents of the invoices that are past due, by id
}

// Invoice is the input of a run of bill.
type Invoice struct {
	Terms
	ID       string `json:"id"` // also that of the run, as in ada-2027-01
	Customer string `json:"customer"`
}

// Notice tells a customer the status of an invoice.
type Notice struct {
	Invoice
	Status string `json:"status"`
}

// PartnerEvent is a delivery of the partner's webhook.
type PartnerEvent struct {
	Type string `json:"type"`
}

// Partner charges a card once for each Invoice.ID. After an error it is called again.
type Partner func(ctx context.Context, in Invoice) (accepted bool, err error)

const (
	statusPaid       = "paid"
	statusPastDue    = "past-due"
	statusWrittenOff = "written-off"

	noticesMax = 3                  // about an invoice that is past due
	grace      = 3 * 24 * time.Hour // after each of them
)

// The contract of the service.
var (
	Subs      = holdfast.NewEntity[Sub]("sub")
	Subscribe = holdfast.NewUpdate[Terms, holdfast.Void](Subs, "subscribe", holdfast.Doc("Bills now, and on this day of each month. For an active subscription, it only changes the terms."))
	Cancel    = holdfast.NewUpdate[holdfast.Void, holdfast.Void](Subs, "cancel", holdfast.Doc("Bills no further month."))
	Renew     = holdfast.NewUpdate[holdfast.Void, holdfast.Void](Subs, "renew")
	Mark      = holdfast.NewUpdate[Notice, holdfast.Void](Subs, "mark")

	Bill     = holdfast.NewWorkflow[Invoice, string]("bill", holdfast.Doc("Collects an invoice, and returns its status."))
	Paid     = holdfast.NewSignal[holdfast.Void](Bill, "paid")
	Reported = holdfast.NewSignal[PartnerEvent](Bill, "reported")
	Customer = holdfast.NewDerivedAttribute(Bill, "customer", func(in Invoice) string { return in.Customer })
	Charge   = holdfast.NewActivity[Invoice, bool]("charge")

	PastDue = holdfast.NewView[int64, string]("past-due", holdfast.Doc("The addresses of a tenant's customers, by the cents that they owe."))
	Notices = holdfast.NewTopic[Notice]("billing")
)

func subscribe(ctx *holdfast.UpdateContext[Sub], terms Terms) error {
	if terms.Tenant == "" || terms.Cents <= 0 {
		return holdfast.ErrInvalidArgument.Withf("got tenant %q and %d cents, want a tenant and a price", terms.Tenant, terms.Cents)
	}
	ctx.State.Terms = terms
	if ctx.State.Active {
		return nil // it keeps its day, and the next invoice has the new terms
	}
	ctx.State.Active = true
	Renew.Remind(ctx, "month", holdfast.MonthlyIn("UTC", ctx.Now().UTC().Day(), "09:00"), holdfast.None)
	return renew(ctx)
}

func cancel(ctx *holdfast.UpdateContext[Sub]) error {
	ctx.State.Active = false
	ctx.CancelReminder("month")
	return nil
}

// renew bills the present month once, also if the customer has signed up before nine, or twice.
func renew(ctx *holdfast.UpdateContext[Sub]) error {
	if month := ctx.Now().UTC().Format("2006-01"); month > ctx.State.Billed {
		ctx.State.Billed = month
		in := Invoice{ctx.State.Terms, ctx.Key() + "-" + month, ctx.Key()}
		Bill.Send(ctx, in.ID, in)
	}
	return nil
}

func mark(ctx *holdfast.UpdateContext[Sub], n Notice) error {
	switch {
	case ctx.State.Tenant == "": // the call was under way during Forget
		ctx.Delete()
		return nil
	case n.Status != statusPastDue:
		delete(ctx.State.Due, n.ID)
	case ctx.State.Due == nil:
		ctx.State.Due = map[string]int64{n.ID: n.Cents}
	default:
		ctx.State.Due[n.ID] = n.Cents
	}
	Notices.Publish(ctx, ctx.Key(), n)
	Inbox.Append(ctx, ctx.Key(), n)
	return nil
}

func listPastDue(_ string, s Sub, rows *holdfast.Rows[int64, string]) {
	var owed int64
	for _, cents := range s.Due {
		owed += cents
	}
	if owed > 0 {
		rows.Add(s.Tenant, owed, s.Email)
	}
}

// bill can be cancelled only during dunning, so that each payment is marked.
func bill(ctx *holdfast.WorkflowContext, in Invoice) (string, error) {
	paid, err := Charge.Call(ctx.WithoutCancel(), in)
	if err == nil && !paid {
		paid, err = dun(ctx, in)
	}
	if err != nil {
		return "", err
	}
	status := statusWrittenOff
	if paid {
		status = statusPaid
	}
	_, err = Mark.Call(ctx.WithoutCancel(), in.Customer, Notice{in, status})
	return status, err
}

// dun reminds the customer of an invoice, and reports whether a payment has arrived.
func dun(ctx *holdfast.WorkflowContext, in Invoice) (bool, error) {
	for range noticesMax {
		if _, err := Mark.Call(ctx, in.Customer, Notice{in, statusPastDue}); err != nil {
			return false, err
		}
		if paid, err := awaitPayment(ctx); paid || err != nil {
			return paid, err
		}
	}
	return false, nil
}

// awaitPayment reports whether an operator or the partner confirms a payment within the grace period.
func awaitPayment(ctx *holdfast.WorkflowContext) (bool, error) {
	payment := Paid.Receive(ctx)
	late := ctx.Timer(grace)
	for {
		report := Reported.Receive(ctx)
		if first, err := holdfast.Select(ctx, payment, report, late); first != report {
			return first == payment, err
		}
		// The partner also reports payments that have failed.
		if event, err := report.Await(ctx); err != nil || event.Type == "invoice.paid" {
			return err == nil, err
		}
	}
}

// Forget erases a customer. It first cancels the reminder, which could start another run, and then
// erases each part before the one that it writes to. After an error, call it again.
func Forget(c *holdfast.ClientContext, customer string) error {
	if _, err := Cancel.Call(c, customer, holdfast.None); err != nil {
		return err
	}
	var left []holdfast.Leftover
	if _, err := Customer.Erase(c, customer, holdfast.ReportLeftovers(&left)); err != nil {
		return err
	}
	if err := Subs.Erase(c, customer); err != nil {
		return err
	}
	_, err := Notices.Erase(c, customer)
	if err = errors.Join(err, Inbox.Erase(c, customer)); err == nil && len(left) > 0 {
		err = holdfast.ErrConflict.Withf("the customer is erased, except for %v", left)
	}
	return err
}

func app(partner Partner) *holdfast.App {
	charges := holdfast.NewQueue("partner")
	return holdfast.NewApp("billing",
		Subscribe.Handle(holdfast.NoResult(subscribe)), Cancel.Handle(holdfast.Plain(cancel)),
		Renew.Handle(holdfast.Plain(renew)), Mark.Handle(holdfast.NoResult(mark)),
		holdfast.Index(Subs, PastDue, 1, listPastDue),
		Bill.Handle(bill), Charge.Handle(partner), Inbox.Options(holdfast.FeedOptions{}),
		charges.Options(holdfast.QueueOptions{PerKey: holdfast.Limits{Rate: 5, Per: time.Second}}),
		Charge.InQueue(charges, func(in Invoice) holdfast.Ticket { return holdfast.Ticket{Key: in.Tenant} }))
}
