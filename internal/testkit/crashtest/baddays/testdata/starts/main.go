// Starts is a server whose IDs get several runs.
package main

import (
	"context"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

type (
	flow = *holdfast.WorkflowContext
	void = holdfast.Void
)

var (
	books = holdfast.NewEntity[[]int]("book")
	add   = holdfast.NewUpdate[int, int](books, "add")
	show  = holdfast.NewRead[void, []int](books, "show")

	pay = holdfast.NewWorkflow[int, int]("pay")

	mailbox = holdfast.NewWorkflow[void, void]("mailbox")
	mail    = holdfast.NewSignal[int](mailbox, "mail", holdfast.StartsRun())
	rest    = holdfast.NewActivity[void, void]("rest")
)

func main() {
	server.Main(holdfast.NewApp("starts",
		add.Handle(func(ctx *holdfast.UpdateContext[[]int], n int) (int, error) {
			ctx.State = append(ctx.State, n)
			return len(ctx.State), nil
		}),
		show.Handle(func(ctx *holdfast.ReadContext[[]int], _ void) ([]int, error) { return ctx.State, nil }),
		pay.Handle(func(ctx flow, amount int) (int, error) {
			return add.Call(ctx, ctx.ID(), amount)
		}),
		mailbox.Handle(workOff),
		rest.Handle(func(context.Context, void) (void, error) {
			time.Sleep(2 * time.Millisecond)
			return void{}, nil
		})))
}

// workOff writes each signal into the book of its ID. The IDs that begin with "tidy" have a cleanup.
func workOff(ctx flow, none void) (void, error) {
	if ctx.ID() >= "tidy" {
		ctx.Cleanup(func(ctx flow) error { return ctx.Sleep(5 * time.Millisecond) })
	}
	for next := mail.Receive(ctx); next.Ready(ctx); next = mail.Receive(ctx) {
		n, err := next.Await(ctx)
		if err != nil {
			return none, err
		}
		add.Send(ctx, ctx.ID(), n)
		if _, err := rest.Call(ctx, none); err != nil {
			return none, err
		}
	}
	return none, nil
}
