package shop

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Now and then many runs each render a statement, with more attempts at once than a small machine has processors.
// The orders beside them only wait for the partner.

var (
	statement = holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("statement")
	render    = holdfast.NewActivity[string, holdfast.Void]("render")
)

const (
	statementPeriod = 19 * time.Second
	statementRuns   = 20 // at the full rate
	renderTime      = 200 * time.Millisecond
)

func statementParts(p *process) []holdfast.Part {
	return []holdfast.Part{
		statement.Handle(holdfast.NoInput(func(ctx *holdfast.WorkflowContext) (holdfast.Void, error) { return render.Call(ctx, ctx.ID()) })).
			Retain(p.retention),
		render.Handle(holdfast.NoResult(p.render), p.options(holdfast.Concurrency(4))...),
	}
}

func (p *process) render(ctx context.Context, id string) error {
	if err := p.call(ctx, "render", id, 0); err != nil {
		return err
	}
	computeUntil(time.Now().Add(renderTime))
	return nil
}

func statementTraffic(d *Day) {
	d.every(statementPeriod, func(number int) {
		var runs sync.WaitGroup
		for i := range max(1, int(statementRuns*d.Rate)) {
			id := fmt.Sprint("statement-", number, "-", i)
			runs.Go(func() { runAndCheck(d, statement, id, holdfast.None, "render", id) })
		}
		runs.Wait()
	})
}
