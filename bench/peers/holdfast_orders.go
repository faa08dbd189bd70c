//go:build linux

package main

import (
	"context"
	"net/http"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/bench/internal/order"
)

var (
	orders        = holdfast.NewEntity[order.Order]("order")
	placeOrder    = holdfast.NewUpdate[order.Order, int64](orders, "place")
	touchOrder    = holdfast.NewUpdate[time.Time, int64](orders, "touch")
	orderRevision = holdfast.NewRead[holdfast.Void, int64](orders, "revision")
	advanceOrder  = holdfast.NewActivity[order.Order, order.Order]("advance")
	fulfilOrder   = holdfast.NewWorkflow[order.Order, order.Order]("fulfil")
)

func holdfastOrderParts() holdfast.Parts {
	return holdfast.Parts{
		placeOrder.Handle(func(ctx *holdfast.UpdateContext[order.Order], o order.Order) (int64, error) {
			ctx.State = o
			return o.Revision, nil
		}),
		touchOrder.Handle(func(ctx *holdfast.UpdateContext[order.Order], now time.Time) (int64, error) {
			return ctx.State.Touch(now), nil
		}),
		orderRevision.Handle(func(ctx *holdfast.ReadContext[order.Order], _ holdfast.Void) (int64, error) {
			return ctx.State.Revision, nil
		}),
		advanceOrder.Handle(advance),
		fulfilOrder.Handle(func(ctx *holdfast.WorkflowContext, o order.Order) (_ order.Order, err error) {
			for i := 0; i < order.Stages && err == nil; i++ {
				o, err = advanceOrder.Call(ctx, o)
			}
			return o, err
		}),
	}
}

func dialHoldfastOrders(c *holdfast.Client) *orderClient {
	return &orderClient{
		place: func(ctx context.Context, key string, o order.Order) (int64, error) {
			return placeOrder.Call(c.With(ctx), key, o)
		},
		revision: func(ctx context.Context, key string) (int64, error) {
			return orderRevision.Call(c.With(ctx), key, holdfast.None)
		},
		touch: func(ctx context.Context, key string, now time.Time) (int64, error) {
			return touchOrder.Call(c.With(ctx), key, now)
		},
		fulfil: func(ctx context.Context, id string, o order.Order) (order.Order, error) {
			if deadline, ok := ctx.Deadline(); ok {
				return fulfilOrder.Call(c.With(ctx), id, o, holdfast.Deadline(deadline))
			}
			return fulfilOrder.Call(c.With(ctx), id, o)
		},
	}
}

func postHoldfastOrders(c *http.Client, base string) *orderClient {
	return &orderClient{
		place: func(ctx context.Context, key string, o order.Order) (int64, error) {
			return post[int64](ctx, c, base+"entities/order/"+key+"/place", o)
		},
		revision: func(ctx context.Context, key string) (int64, error) {
			return post[int64](ctx, c, base+"entities/order/"+key+"/revision", nil)
		},
		touch: func(ctx context.Context, key string, now time.Time) (int64, error) {
			return post[int64](ctx, c, base+"entities/order/"+key+"/touch", now)
		},
		fulfil: func(ctx context.Context, id string, o order.Order) (order.Order, error) {
			return postRun(ctx, c, base+"workflows/fulfil/"+id, o)
		},
	}
}
