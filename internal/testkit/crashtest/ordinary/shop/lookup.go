package shop

import (
	"context"
	"fmt"

	"github.com/holdfast-io/holdfast"
)

// A lookup waits for the partner in a Step, even while a survey keeps its server busy.

var lookup = holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("lookup")

const (
	lookupsPerSecond = 3
	lookupAction     = "lookup"
)

func lookupParts(p *process) []holdfast.Part {
	return []holdfast.Part{lookup.Handle(holdfast.NoInput(func(ctx *holdfast.WorkflowContext) (holdfast.Void, error) {
		id := ctx.ID()
		return holdfast.Step(ctx, "fetch", func(ctx context.Context) (holdfast.Void, error) {
			return holdfast.None, p.call(ctx, lookupAction, id, fetchTime)
		})
	})).Retain(p.retention)}
}

func lookupTraffic(d *Day) {
	d.every(d.perSecond(lookupsPerSecond), func(number int) {
		id := fmt.Sprint("lookup-", number)
		runAndCheck(d, lookup, id, holdfast.None, lookupAction, id)
	})
}
