package holdfast_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/holdfast-io/holdfast"
)

// A payment is tried again only after a failure, so a caller may always retry it.
func ExampleOnConflict_renewIfFailed() {
	pay := holdfast.NewWorkflow[string, string]("pay")
	app := holdfast.NewApp("example", pay.Handle(func(_ *holdfast.WorkflowContext, card string) (string, error) {
		if card == "expired" {
			return "", holdfast.ErrDenied.Withf("the card has expired")
		}
		return "paid by " + card, nil
	}))

	serve(app, func(c *holdfast.ClientContext) {
		for _, card := range []string{"expired", "visa", "visa", "amex"} {
			receipt, err := pay.Call(c, "invoice-7", card, holdfast.OnConflict(holdfast.RenewIfFailed))
			fmt.Printf("%q, conflict: %v\n", receipt, errors.Is(err, holdfast.ErrConflict))
		}
		runs, _ := pay.Runs(c, "invoice-7")
		fmt.Println(len(runs), "runs")
	})
	// Output:
	// "", conflict: false
	// "paid by visa", conflict: false
	// "paid by visa", conflict: false
	// "", conflict: true
	// 2 runs
}

// An import may run often, but not twice at a time.
func ExampleOnConflict_rejectIfOpen() {
	load := holdfast.NewWorkflow[string, string]("import")
	approve := holdfast.NewSignal[holdfast.Void](load, "approve")
	app := holdfast.NewApp("example", load.Handle(func(ctx *holdfast.WorkflowContext, file string) (string, error) {
		_, err := approve.Receive(ctx).Await(ctx)
		return "imported " + file, err
	}))

	serve(app, func(c *holdfast.ClientContext) {
		oneAtATime := holdfast.OnConflict(holdfast.RejectIfOpen)
		for _, file := range []string{"may.csv", "june.csv"} {
			run, _ := load.Submit(c, "acme", file, oneAtATime)
			_, err := load.Submit(c, "acme", file, oneAtATime)
			fmt.Println(err)

			_ = approve.Submit(c, "acme", holdfast.None)
			fmt.Println(run.Await(c))
		}
	})
	// Output:
	// conflict: import/acme already exists and is running
	// imported may.csv <nil>
	// conflict: import/acme already exists and is running
	// imported june.csv <nil>
}

// Each change finds a run, whether the last one is still at work, is ending, or has ended.
func ExampleStartsRun() {
	reconcile := holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("reconcile")
	changed := holdfast.NewSignal[int](reconcile, "changed", holdfast.StartsRun())
	apply := holdfast.NewActivity[string, int]("apply")
	app := holdfast.NewApp("example",
		apply.Handle(func(_ context.Context, order string) (int, error) { return fmt.Println(order) }),
		reconcile.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (holdfast.Void, error) {
			nodes, err := changed.Receive(ctx).Await(ctx)
			if err == nil {
				_, err = apply.Call(ctx, fmt.Sprint("resize ", ctx.ID(), " to ", nodes))
			}
			return holdfast.None, err // after a success, the next signal gets another pass
		}))

	serve(app, func(c *holdfast.ClientContext) {
		for _, burst := range [][]int{{3, 5}, {4}} {
			for _, nodes := range burst {
				_ = changed.Submit(c, "east", nodes)
			}
			_, _ = reconcile.Result(c, "east")
		}
	})
	// Output:
	// resize east to 3
	// resize east to 5
	// resize east to 4
}
