package shop

import (
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/tally"
)

// An order reserves an item, charges the customer and ships. Some orders are sold out after the charge, and undo it all.

type purchase struct{ SoldOut bool }

var (
	order  = holdfast.NewWorkflow[purchase, holdfast.Void]("order")
	charge = holdfast.NewActivity[string, holdfast.Void]("charge")
	refund = holdfast.NewActivity[string, holdfast.Void]("refund")
	ship   = holdfast.NewActivity[string, holdfast.Void]("ship")

	errSoldOut = holdfast.NewError("sold_out", holdfast.Conflict)
)

const ordersPerSecond = 20

func sagaParts(p *process) []holdfast.Part {
	return []holdfast.Part{
		holdfast.Expected(errSoldOut),
		order.Handle(holdfast.NoResult(runOrder)).Retain(p.retention),
		charge.Handle(p.calling("charge", 800*time.Millisecond), p.options()...),
		refund.Handle(p.calling("refund", 200*time.Millisecond), p.options()...),
		ship.Handle(p.calling("ship", 200*time.Millisecond), p.options()...),
	}
}

func runOrder(ctx *holdfast.WorkflowContext, in purchase) error {
	if err := depositOne(ctx, ctx.ID()); err != nil {
		return err
	}
	ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
		_, refundErr := refund.Call(ctx, ctx.ID())
		_, releaseErr := deposit.Call(ctx, ctx.ID(), -1)
		return errors.Join(refundErr, releaseErr)
	})
	if _, err := charge.Call(ctx, ctx.ID()); err != nil {
		return err
	}
	if in.SoldOut {
		return errSoldOut
	}
	_, err := ship.Call(ctx, ctx.ID())
	return err
}

// orderBooks is the trace of one order, in the shop and at the partner.
type orderBooks struct {
	reserved                   int64
	charged, shipped, refunded bool
}

func sagaTraffic(d *Day) {
	d.every(d.perSecond(ordersPerSecond), func(number int) {
		id := fmt.Sprint("order-", number)
		if number%5 == 0 {
			d.placeOrder(id, purchase{SoldOut: true}, errSoldOut, orderBooks{charged: true, refunded: true})
		} else {
			d.placeOrder(id, purchase{}, nil, orderBooks{reserved: 1, charged: true, shipped: true})
		}
	})
}

func (d *Day) placeOrder(id string, in purchase, wantErr error, want orderBooks) {
	began := time.Now()
	if !start(d, order, id, in) {
		return
	}
	if _, ok := finish(d, order, id, began, wantErr); !ok {
		return
	}
	d.Tally.Measure("run: order", began)
	reserved, ok := d.balance(id)
	got := orderBooks{reserved, d.Partner.has("charge", id), d.Partner.has("ship", id), d.Partner.has("refund", id)}
	if ok && got != want {
		d.Tally.Add(tally.WrongBooks, began, "%s: got %+v, want %+v", id, got, want)
	}
}
