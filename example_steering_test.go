package holdfast_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast"
)

// A button "Sync now" starts one run, however often the customer presses it.
func ExampleWorkflow_RunScheduleIfIdle() {
	sync := holdfast.NewWorkflow[string, holdfast.Void]("sync")
	app := holdfast.NewApp("example", sync.Handle(func(ctx *holdfast.WorkflowContext, _ string) (holdfast.Void, error) {
		return holdfast.None, ctx.Sleep(time.Hour)
	}))

	serve(app, func(c *holdfast.ClientContext) {
		daily := holdfast.Plan{When: holdfast.Every(24 * time.Hour), Overlap: holdfast.SkipOverlap}
		fmt.Println(sync.PutSchedule(c, "acme", daily, "acme"))
		fmt.Println(sync.RunScheduleIfIdle(c, "acme"))
		fmt.Println(errors.Is(sync.RunScheduleIfIdle(c, "acme"), holdfast.ErrConflict))
	})
	// Output:
	// <nil>
	// <nil>
	// true
}

// To change one part of a schedule, put the rest of its status back.
func ExampleWorkflow_ScheduleStatus() {
	sync := holdfast.NewWorkflow[string, string]("sync")
	app := holdfast.NewApp("example", sync.Handle(func(_ *holdfast.WorkflowContext, table string) (string, error) { return table, nil }))

	serve(app, func(c *holdfast.ClientContext) {
		fmt.Println(sync.PutSchedule(c, "acme", holdfast.Every(24*time.Hour), "orders"), sync.PauseSchedule(c, "acme"))

		status, err := sync.ScheduleStatus(c, "acme")
		if err != nil {
			fmt.Println(err)
			return
		}
		status.Plan.Jitter = time.Minute
		fmt.Println(sync.PutSchedule(c, "acme", status.Plan, status.Input))

		status, err = sync.ScheduleStatus(c, "acme")
		fmt.Println(status.Input, status.Plan.Jitter, status.Paused, err)
	})
	// Output:
	// <nil> <nil>
	// <nil>
	// orders 1m0s true <nil>
}

// The loop ends the open runs of a connector that was deleted.
func ExampleWorkflow_FindRuns() {
	sync := holdfast.NewWorkflow[string, holdfast.Void]("sync")
	holdfast.NewDerivedAttribute(sync, "connector", func(connector string) string { return connector })
	app := holdfast.NewApp("example", sync.Handle(func(ctx *holdfast.WorkflowContext, _ string) (holdfast.Void, error) {
		return holdfast.None, ctx.Sleep(time.Hour)
	}))

	serve(app, func(c *holdfast.ClientContext) {
		for n, connector := range []string{"bank", "shop", "bank"} {
			if _, err := sync.Submit(c, fmt.Sprint("run-", n), connector); err != nil {
				fmt.Println(err)
			}
		}

		for run, err := range sync.FindRuns(c, holdfast.RunFilter{Open: true, Attribute: "connector", Value: "bank"}) {
			if err != nil {
				fmt.Println(err)
				return
			}
			fmt.Println(run.ID, run.Status, sync.Terminate(c, run.ID))
		}
	})
	// Output:
	// run-2 running <nil>
	// run-0 running <nil>
}

// The query replays the run that has ended, and counts nothing.
func ExampleWorkflowContext_UnlessReplaying() {
	order := holdfast.NewWorkflow[string, holdfast.Void]("order")
	article := holdfast.NewQuery[holdfast.Void, string](order, "article")
	app := holdfast.NewApp("example", order.Handle(func(ctx *holdfast.WorkflowContext, name string) (holdfast.Void, error) {
		article.Answer(ctx, func(holdfast.Void) (string, error) { return name, nil })
		ctx.UnlessReplaying(func() { fmt.Println("counted an order of", name) })
		return holdfast.None, nil
	}))

	serve(app, func(c *holdfast.ClientContext) {
		if _, err := order.Call(c, "1", "tea"); err != nil {
			fmt.Println(err)
		}
		fmt.Println(article.Call(c, "1", holdfast.None))
	})
	// Output:
	// counted an order of tea
	// tea <nil>
}

func ExampleCancelRequested() {
	export := holdfast.NewWorkflow[string, holdfast.Void]("export")
	write := holdfast.NewActivity[string, holdfast.Void]("write")
	news := make(chan string, 2)
	app := holdfast.NewApp("example",
		export.Handle(func(ctx *holdfast.WorkflowContext, file string) (holdfast.Void, error) { return write.Call(ctx, file) }),
		write.Handle(func(ctx context.Context, file string) (holdfast.Void, error) {
			attempt := holdfast.AttemptFrom(ctx)
			news <- attempt.Activity + " has begun for " + attempt.StartedBy.Kind + "/" + attempt.StartedBy.Key

			<-ctx.Done()
			if holdfast.CancelRequested(ctx) {
				news <- "deleting " + file
			} else {
				news <- "keeping " + file + " for the next attempt"
			}
			return holdfast.None, ctx.Err()
		}, holdfast.HeartbeatTimeout(time.Minute))) // without heartbeats, the context would end ten seconds later

	serve(app, func(c *holdfast.ClientContext) {
		if _, err := export.Submit(c, "1", "orders.csv"); err != nil {
			fmt.Println(err)
			return
		}
		fmt.Println(<-news)
		fmt.Println(export.Cancel(c, "1"))
		fmt.Println(<-news)
	})
	// Output:
	// write has begun for export/1
	// <nil>
	// deleting orders.csv
}
