package shop

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast"
)

// An export sends numbered items all day, and resumes from its last heartbeat. It has a single attempt, because a stop
// must use no retry. The partner must get each item once.

var (
	export    = holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("export")
	sendItems = holdfast.NewActivity[holdfast.Void, holdfast.Void]("send-items")
)

const (
	exportID = "export-1"
	itemTime = 100 * time.Millisecond
)

// failsFast shows an attempt that counts as failed, and lets an interrupted one run again.
var failsFast = holdfast.Retry{Never: []*holdfast.Error{holdfast.ErrFailed, holdfast.ErrDeadline, holdfast.ErrUnavailable, holdfast.ErrCancelled}}

func endlessParts(p *process) []holdfast.Part {
	return []holdfast.Part{
		export.Handle(func(ctx *holdfast.WorkflowContext, in holdfast.Void) (holdfast.Void, error) {
			return sendItems.Call(ctx, in)
		}).Retain(p.retention),
		sendItems.Handle(holdfast.Plain(p.sendItems), p.options(failsFast)...),
	}
}

func itemKey(number int) string { return fmt.Sprint(number, " of ", exportID) }

func (p *process) sendItems(ctx context.Context) error {
	next, _ := holdfast.HeartbeatDetail[int](ctx)
	for {
		if err := p.call(ctx, "item", itemKey(next), itemTime); err != nil {
			return err
		}
		next++
		if err := holdfast.Heartbeat(ctx, next); err != nil {
			return err
		}
	}
}

func endlessTraffic(d *Day) {
	began := time.Now()
	if !start(d, export, exportID, holdfast.Void{}) {
		return
	}
	for number, more := 0, true; more; number++ {
		since := time.Now()
		more = d.isOpen() // One item after the close shows that the export has outlived the last deployment.
		if !d.await("item "+itemKey(number), func() bool { return d.Partner.has("item", itemKey(number)) }) {
			break
		}
		d.Tally.Measure("between: exported items", since)
	}
	if d.ctx.Err() == nil {
		d.request("cancel", exportID, func() error { return export.Cancel(d.client, exportID) })
	}
	finish(d, export, exportID, began, holdfast.ErrCancelled)
}
