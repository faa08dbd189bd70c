package holdfast_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/holdfast-io/holdfast"
)

func ExampleCarry() {
	bill := holdfast.NewWorkflow[int, string]("bill")
	charge := holdfast.NewActivity[int, string]("charge")
	app := holdfast.NewApp("example", holdfast.Carry("tenant"),
		bill.Handle(func(ctx *holdfast.WorkflowContext, cents int) (string, error) { return charge.Call(ctx, cents) }),
		charge.Handle(func(ctx context.Context, cents int) (string, error) {
			holdfast.LogFrom(ctx).Info("charging") // with the run, the step, the attempt and the tenant
			return fmt.Sprint(holdfast.HeaderFrom(ctx, "tenant"), " pays ", cents), nil
		}))

	serve(app, func(c *holdfast.ClientContext) {
		fmt.Println(bill.Call(c, "1", 500, holdfast.Header("tenant", "acme")))
	})
	// Output: acme pays 500 <nil>
}

func ExampleSignal() {
	expense := holdfast.NewWorkflow[int, bool]("expense")
	approve := holdfast.NewSignal[bool](expense, "approve")
	app := holdfast.NewApp("example", expense.Handle(func(ctx *holdfast.WorkflowContext, _ int) (bool, error) {
		return approve.Receive(ctx).Await(ctx)
	}))

	serve(app, func(c *holdfast.ClientContext) {
		fmt.Println(approve.Submit(c, "1", true, holdfast.IfStarted()))
		fmt.Println(approve.Submit(c, "1", true)) // it waits for its run
		fmt.Println(expense.Call(c, "1", 500))
	})
	// Output:
	// not_found: there is no workflow expense/1
	// <nil>
	// true <nil>
}

// A request has a reply. With Renew, it goes to the open run of its ID, or else to a new one.
func ExampleRequest() {
	chat := holdfast.NewWorkflow[holdfast.Void, int]("chat")
	say := holdfast.NewRequest[string, int](chat, "say")
	app := holdfast.NewApp("example", chat.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (int, error) {
		for count := 1; ; count++ {
			asked, err := say.Receive(ctx).Await(ctx)
			if err != nil {
				return 0, err
			}
			asked.Reply(ctx, count, nil)
			if asked.In == "bye" {
				return count, nil
			}
		}
	}))

	serve(app, func(c *holdfast.ClientContext) {
		for _, text := range []string{"hello", "bye", "hello again"} {
			fmt.Println(say.CallWith(c, "ada", text, chat.OrStart(holdfast.Void{}), holdfast.OnConflict(holdfast.Renew)))
		}
	})
	// Output:
	// 1 <nil>
	// 2 <nil>
	// 1 <nil>
}

// A query shows the ID of a promise here, with which a client completes it.
func ExampleQuery() {
	review := holdfast.NewWorkflow[string, string]("review")
	pending := holdfast.NewQuery[holdfast.Void, holdfast.PromiseRef[string]](review, "pending")
	app := holdfast.NewApp("example", review.Handle(func(ctx *holdfast.WorkflowContext, _ string) (string, error) {
		verdict := holdfast.NewPromise[string](ctx)
		pending.Answer(ctx, func(holdfast.Void) (holdfast.PromiseRef[string], error) { return verdict.Ref(), nil })
		return verdict.Await(ctx)
	}))

	serve(app, func(c *holdfast.ClientContext) {
		run, _ := review.Submit(c, "1", "a draft")
		verdict, _ := pending.Call(c, "1", holdfast.Void{})
		fmt.Println(verdict.Resolve(c, "accepted"))
		fmt.Println(run.Await(c))
	})
	// Output:
	// <nil>
	// accepted <nil>
}

// A saga undoes its steps in reverse order. A compensation also runs if its own step has failed, so the partner
// must ignore the cancellation of a booking that it does not have.
func ExampleWorkflowContext_OnFailure() {
	trip := holdfast.NewWorkflow[[]string, bool]("trip")
	tell := holdfast.NewActivity[string, int]("tell")
	app := holdfast.NewApp("example",
		tell.Handle(func(_ context.Context, order string) (int, error) { return fmt.Println(order) }),
		trip.Handle(func(ctx *holdfast.WorkflowContext, parts []string) (bool, error) {
			for _, part := range parts {
				ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
					_, err := tell.Call(ctx, "cancel the "+part)
					return err
				})
				if _, err := tell.Call(ctx, "book the "+part); err != nil {
					return false, err
				}
			}
			return false, errors.New("no visa")
		}))

	serve(app, func(c *holdfast.ClientContext) { fmt.Println(trip.Call(c, "1", []string{"flight", "hotel"})) })
	// Output:
	// book the flight
	// book the hotel
	// cancel the hotel
	// cancel the flight
	// false failed: no visa
}

func ExampleWorkflowContext_WithTimeout() {
	offer := holdfast.NewWorkflow[time.Duration, string]("offer")
	reply := holdfast.NewSignal[string](offer, "reply")
	app := holdfast.NewApp("example", offer.Handle(func(ctx *holdfast.WorkflowContext, valid time.Duration) (string, error) {
		scope, stop := ctx.WithTimeout(valid)
		defer stop()
		text, err := reply.Receive(scope).Await(scope)
		if errors.Is(err, holdfast.ErrDeadline) {
			return "expired", nil
		}
		return text, err
	}))

	serve(app, func(c *holdfast.ClientContext) { fmt.Println(offer.Call(c, "1", time.Millisecond)) })
	// Output: expired <nil>
}

// A step records a value that may differ when the workflow is executed again.
func ExampleStep() {
	greet := holdfast.NewWorkflow[string, string]("greet")
	app := holdfast.NewApp("example", greet.Handle(func(ctx *holdfast.WorkflowContext, name string) (string, error) {
		greeting, err := holdfast.Step(ctx, "read the setting", func(context.Context) (string, error) {
			return cmp.Or(os.Getenv("EXAMPLE_GREETING"), "Hello"), nil
		})
		return greeting + ", " + name, err
	}))

	serve(app, func(c *holdfast.ClientContext) { fmt.Println(greet.Call(c, "1", "Ada")) })
	// Output: Hello, Ada <nil>
}

// Children run at the same time.
func ExampleAll() {
	square := holdfast.NewWorkflow[int, int]("square")
	table := holdfast.NewWorkflow[int, []int]("table")
	app := holdfast.NewApp("example",
		square.Handle(func(_ *holdfast.WorkflowContext, n int) (int, error) { return n * n, nil }),
		table.Handle(func(ctx *holdfast.WorkflowContext, count int) ([]int, error) {
			var children []*holdfast.Future[int]
			for n := range count {
				children = append(children, square.Start(ctx, "", n))
			}
			return holdfast.All(ctx, children...)
		}))

	serve(app, func(c *holdfast.ClientContext) { fmt.Println(table.Call(c, "1", 4)) })
	// Output: [0 1 4 9] <nil>
}

// Each pass of a loop begins with an empty journal.
func ExampleLoop() {
	poll := holdfast.NewLoop[int]("poll")
	app := holdfast.NewApp("example", poll.Handle(func(ctx *holdfast.WorkflowContext, passes *int) (done bool, err error) {
		*passes++
		return *passes == 3, ctx.Sleep(time.Millisecond)
	}))

	serve(app, func(c *holdfast.ClientContext) { fmt.Println(poll.Call(c, "1", 0)) })
	// Output: 3 <nil>
}

// New runs take edition 2. Those that began in edition 1 keep their function.
func ExampleWorkflowBinding_Edition() {
	price := holdfast.NewWorkflow[int, int]("price")
	net := func(_ *holdfast.WorkflowContext, cents int) (int, error) { return cents, nil }
	gross := func(_ *holdfast.WorkflowContext, cents int) (int, error) { return cents + cents/5, nil }
	app := holdfast.NewApp("example", price.Handle(gross).Edition(2).Earlier(1, net))

	serve(app, func(c *holdfast.ClientContext) { fmt.Println(price.Call(c, "1", 500)) })
	// Output: 600 <nil>
}

// No other update of the two accounts comes between those of a run that locks them.
func ExampleWorkflowBinding_Locks() {
	type Move struct{ From, To string }
	purses := holdfast.NewEntity[int]("purse")
	add := holdfast.NewUpdate[int, int](purses, "add")
	move := holdfast.NewWorkflow[Move, int]("move")
	app := holdfast.NewApp("example",
		add.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) {
			ctx.State += n
			return ctx.State, nil
		}),
		move.Handle(func(ctx *holdfast.WorkflowContext, m Move) (int, error) {
			ctx = ctx.WithoutCancel() // a lock undoes nothing, so the run must not stop between its updates
			if _, err := add.Call(ctx, m.From, -5); err != nil {
				return 0, err
			}
			return add.Call(ctx, m.To, 5)
		}).Locks(func(m Move) []holdfast.Ref { return []holdfast.Ref{purses.Ref(m.From), purses.Ref(m.To)} }))

	serve(app, func(c *holdfast.ClientContext) { fmt.Println(move.Call(c, "1", Move{"ada", "bob"})) })
	// Output: 5 <nil>
}

func ExampleWorkflow_PutSchedule() {
	report := holdfast.NewWorkflow[string, string]("report")
	app := holdfast.NewApp("example", report.Handle(func(_ *holdfast.WorkflowContext, tenant string) (string, error) {
		return "the report of " + tenant, nil
	}))

	serve(app, func(c *holdfast.ClientContext) {
		fmt.Println(report.PutSchedule(c, "acme", holdfast.Cron("0 3 * * *"), "acme"))
		monday := time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)
		fmt.Println(report.Backfill(c, "acme", monday, monday.AddDate(0, 0, 3))) // starts the runs of three past nights
	})
	// Output:
	// <nil>
	// 3 <nil>
}

// Ten exports run at a time, but only one of each tenant.
func ExampleQueue() {
	exports := holdfast.NewQueue("exports")
	export := holdfast.NewWorkflow[string, string]("export")
	app := holdfast.NewApp("example",
		exports.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 10}, PerKey: holdfast.Limits{Concurrency: 1}}),
		export.InQueue(exports, func(tenant string) holdfast.Ticket { return holdfast.Ticket{Key: tenant} }),
		export.Handle(func(_ *holdfast.WorkflowContext, tenant string) (string, error) { return tenant + ".csv", nil }))

	serve(app, func(c *holdfast.ClientContext) { fmt.Println(export.Call(c, "1", "acme")) })
	// Output: acme.csv <nil>
}

func ExampleProgress() {
	upload := holdfast.NewWorkflow[int, int]("upload")
	percent := holdfast.NewProgress[int](upload)
	app := holdfast.NewApp("example", upload.Handle(func(ctx *holdfast.WorkflowContext, parts int) (int, error) {
		for n := range parts {
			percent.Set(ctx, 100*(n+1)/parts)
		}
		return parts, nil
	}))

	serve(app, func(c *holdfast.ClientContext) {
		fmt.Println(upload.Call(c, "1", 4))
		last, err := percent.Get(c, "1") // Watch follows it while the run is open
		fmt.Println(last.Value, err)
	})
	// Output:
	// 4 <nil>
	// 100 <nil>
}

func ExampleView() {
	order := holdfast.NewWorkflow[string, bool]("order")
	byCustomer := holdfast.NewView[string, string]("by-customer")
	app := holdfast.NewApp("example",
		order.Handle(func(*holdfast.WorkflowContext, string) (bool, error) { return true, nil }),
		holdfast.IndexRuns(order, byCustomer, 1, func(run holdfast.RunInfo, customer string, rows *holdfast.Rows[string, string]) {
			rows.Add(customer, run.ID, run.Status)
		}))

	serve(app, func(c *holdfast.ClientContext) {
		for n, customer := range []string{"ada", "bob", "ada"} {
			_, _ = order.Call(c, fmt.Sprint(n+1), customer)
		}
		for row, err := range byCustomer.Find(c, "ada", holdfast.Span[string]{}) {
			fmt.Println(row.Key, row.Value, err)
		}
	})
	// Output:
	// 1 completed <nil>
	// 3 completed <nil>
}

func ExampleFeed() {
	inbox := holdfast.NewFeed[string]("inbox")
	app := holdfast.NewApp("example", inbox.Options(holdfast.FeedOptions{Keep: 100}))

	serve(app, func(c *holdfast.ClientContext) {
		seen, _ := inbox.Submit(c, "ada", "your order is paid")
		_, _ = inbox.Submit(c, "ada", "your order has left")
		for entry, err := range inbox.Follow(c, "ada", seen) { // it resumes after an entry, and then waits for more
			fmt.Println(entry.Value, err)
			break
		}
	})
	// Output: your order has left <nil>
}
