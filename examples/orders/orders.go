package main

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Order is the input of an order's run.
type Order struct {
	Tenant    string `json:"tenant"`
	Article   string `json:"article"`
	Important bool   `json:"important"` // of an important customer
	Customer  string `json:"customer"`  // empty: the order is in no list
}

// Line is an order in the list of its customer.
type Line struct {
	Article string `json:"article"`
	Parcel  string `json:"parcel,omitempty"`
}

// Stage is all that a customer sees of an order.
type Stage struct {
	Article string `json:"article"`
	Doing   string `json:"doing"`
	Done    int    `json:"done"`
	Total   int    `json:"total"`
}

// Report is the result of a tenant's night.
type Report struct {
	Shipped  int    `json:"shipped"`
	Document string `json:"document"`
}

// Books is the state of a tenant.
type Books struct {
	Open    bool
	Shipped int // since the last report
}

// Carrier books a parcel once for each key, and returns its label. While it is busy, it names a pause instead.
type Carrier func(ctx context.Context, key string, o Order) (label string, pause time.Duration, err error)

// Renderer makes a document, and returns its address.
type Renderer func(ctx context.Context, title string) (string, error)

var (
	orders   = holdfast.NewWorkflow[Order, []string]("order", holdfast.Doc("Ships an article, and returns its documents."))
	tracking = holdfast.NewProgress[Stage](orders)
	parcel   = holdfast.NewAttribute[string](orders, "parcel")
	reports  = holdfast.NewWorkflow[string, Report]("report", holdfast.Doc("Reports the orders of a tenant since its last report."))

	openOrders = holdfast.NewView[time.Time, Line]("open-orders", holdfast.Doc("The orders of TENANT/CUSTOMER that have not ended, by their start."))

	book   = holdfast.NewActivity[Order, string]("book")
	render = holdfast.NewActivity[string, string]("render")

	tenants  = holdfast.NewEntity[Books]("tenant")
	open     = holdfast.NewUpdate[holdfast.Void, holdfast.Void](tenants, "open")
	isOpen   = holdfast.NewRead[holdfast.Void, bool](tenants, "is-open")
	count    = holdfast.NewUpdate[holdfast.Void, holdfast.Void](tenants, "count")
	closeDay = holdfast.NewUpdate[holdfast.Void, int](tenants, "close-day")

	errBusy = holdfast.NewError("carrier_busy", holdfast.Exhausted)
)

// The limits, the workers and the schedule.

func operations(renderer Renderer) holdfast.Parts {
	parcels := holdfast.NewQueue("carrier")
	return holdfast.Parts{
		parcels.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 20}, PerKey: holdfast.Limits{Rate: 5, Per: time.Second}}),
		book.InQueue(parcels, func(o Order) holdfast.Ticket {
			if o.Important {
				return holdfast.Ticket{Key: o.Tenant, Priority: 1}
			}
			return holdfast.Ticket{Key: o.Tenant}
		}),
		render.Handle(renderer, holdfast.Pool("documents"), holdfast.Timeout(time.Minute)),
	}
}

func nightly(c *holdfast.ClientContext, tenant, zone string) error {
	return reports.PutSchedule(c, tenant, holdfast.Plan{When: holdfast.CronIn(zone, "0 2 * * *"), Overlap: holdfast.WaitOverlap}, tenant)
}

// join adds a tenant, or changes its zone. After an error, call it again.
func join(c *holdfast.ClientContext, tenant, zone string) error {
	if err := nightly(c, tenant, zone); err != nil {
		return err
	}
	_, err := open.Call(c, tenant, holdfast.None)
	return err
}

// The list of a customer.

const pageOrders = 10

// groupOf escapes the tenant, so that no two customers have the same group.
func groupOf(tenant, customer string) string { return url.PathEscape(tenant) + "/" + customer }

// enlist is called whenever a run changes, also when it is terminated.
func enlist(run holdfast.RunInfo, o Order, rows *holdfast.Rows[time.Time, Line]) {
	if !run.Ended && o.Customer != "" && o.check() == nil {
		label, _ := parcel.Get(run)
		rows.Add(groupOf(o.Tenant, o.Customer), run.StartedAt, Line{o.Article, label})
	}
}

// listOpen returns a page of open orders, newest first. After is empty, or Next of the page before.
func listOpen(c *holdfast.ClientContext, tenant, customer, after string) (holdfast.Page[time.Time, Line], error) {
	return openOrders.Page(c, groupOf(tenant, customer), holdfast.Span[time.Time]{Reverse: true, Limit: pageOrders, After: after})
}

const textBytesMax = 200 // the article is in the progress, which has at most 4 KiB, and a group has at most 1 KiB

func (o Order) check() error {
	if o.Article == "" || len(o.Article) > textBytesMax {
		return holdfast.ErrInvalidArgument.Withf("the article has %d bytes, want 1 to %d", len(o.Article), textBytesMax)
	}
	if bytes := max(len(o.Tenant), len(o.Customer)); bytes > textBytesMax {
		return holdfast.ErrInvalidArgument.Withf("a name has %d bytes, want at most %d", bytes, textBytesMax)
	}
	return nil
}

func order(ctx *holdfast.WorkflowContext, o Order) (documents []string, err error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	if known, err := isOpen.Call(ctx, o.Tenant, holdfast.None); err != nil {
		return nil, err
	} else if !known {
		return nil, holdfast.ErrNotFound.Withf("tenant %q has not joined", o.Tenant)
	}

	kinds := []string{"invoice", "delivery note"}
	show := func(done int, doing string) { tracking.Set(ctx, Stage{o.Article, doing, done, 1 + len(kinds)}) }

	// The carrier takes no parcel back, so a cancellation must not leave one without documents, or uncounted.
	ctx = ctx.WithoutCancel()
	show(0, "waiting for the carrier")
	label, err := book.Call(ctx, o)
	if err != nil {
		return nil, err
	}
	parcel.Set(ctx, label)

	for n, kind := range kinds {
		show(1+n, "rendering the "+kind)
		document, err := render.Call(ctx, kind+" for "+label)
		if err != nil {
			return nil, err
		}
		documents = append(documents, document)
	}

	show(1+len(kinds), "shipped as "+label)
	_, err = count.Call(ctx, o.Tenant, holdfast.None)
	return documents, err
}

func report(ctx *holdfast.WorkflowContext, tenant string) (r Report, err error) {
	ctx = ctx.WithoutCancel() // closeDay resets the count, which then exists only in this run
	r.Shipped, err = closeDay.Call(ctx, tenant, holdfast.None)
	if err == nil {
		r.Document, err = render.Call(ctx, fmt.Sprintf("report %s with %d orders", ctx.ID(), r.Shipped))
	}
	return r, err
}

func app(carrier Carrier, renderer Renderer) *holdfast.App {
	type update = holdfast.UpdateContext[Books]
	return holdfast.NewApp("orders", operations(renderer), orders.Handle(order), reports.Handle(report),
		holdfast.IndexRuns(orders, openOrders, 1, enlist),
		book.Handle(func(ctx context.Context, o Order) (string, error) {
			label, pause, err := carrier(ctx, holdfast.AttemptFrom(ctx).ID, o)
			if pause > 0 {
				return "", holdfast.RetryAfter(errBusy.Withf("the carrier asks for a pause of %v", pause), pause)
			}
			return label, err
		}),
		isOpen.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[Books]) (bool, error) { return ctx.State.Open, nil })),
		open.Handle(holdfast.NoInput(func(ctx *update) (holdfast.Void, error) {
			ctx.State.Open = true
			return holdfast.None, nil
		})),
		count.Handle(holdfast.NoInput(func(ctx *update) (holdfast.Void, error) {
			ctx.State.Shipped++
			return holdfast.None, nil
		})),
		closeDay.Handle(holdfast.NoInput(func(ctx *update) (shipped int, _ error) {
			shipped, ctx.State.Shipped = ctx.State.Shipped, 0
			return shipped, nil
		})))
}
