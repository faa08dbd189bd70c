//go:build linux

package main

import (
	"context"
	"errors"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/workflow"

	"github.com/holdfast-io/holdfast/bench/internal/order"
)

// temporalOrder is an entity workflow. The order stays in the worker's memory, and the history has only its changes.
func temporalOrder(ctx workflow.Context, o order.Order) error {
	err := errors.Join(
		workflow.SetUpdateHandler(ctx, "touch", func(_ workflow.Context, now time.Time) (int64, error) { return o.Touch(now), nil }),
		workflow.SetQueryHandler(ctx, "revision", func() (int64, error) { return o.Revision, nil }))
	if err != nil {
		return err
	}
	err = workflow.Await(ctx, func() bool {
		return workflow.GetInfo(ctx).GetContinueAsNewSuggested() && workflow.AllHandlersFinished(ctx)
	})
	if err != nil {
		return err
	}
	return workflow.NewContinueAsNewError(ctx, temporalOrder, o)
}

func temporalFulfil(ctx workflow.Context, o order.Order) (_ order.Order, err error) {
	ctx = workflow.WithStartToCloseTimeout(ctx, time.Minute)
	for i := 0; i < order.Stages && err == nil; i++ {
		err = workflow.ExecuteActivity(ctx, advance, o).Get(ctx, &o)
	}
	return o, err
}

// temporalFulfilLocally stores the results of its activities together at the end, so a crash repeats all of them.
func temporalFulfilLocally(ctx workflow.Context, o order.Order) (_ order.Order, err error) {
	ctx = workflow.WithLocalActivityOptions(ctx, workflow.LocalActivityOptions{StartToCloseTimeout: time.Minute})
	for i := 0; i < order.Stages && err == nil; i++ {
		err = workflow.ExecuteLocalActivity(ctx, advance, o).Get(ctx, &o)
	}
	return o, err
}

func connectTemporalOrders(c client.Client, fulfil any) *orderClient {
	return &orderClient{
		place: func(ctx context.Context, key string, o order.Order) (int64, error) {
			_, err := c.ExecuteWorkflow(ctx, temporalStart(key), temporalOrder, o)
			return o.Revision, err
		},
		revision: func(ctx context.Context, key string) (revision int64, err error) {
			answer, err := c.QueryWorkflow(ctx, key, "", "revision")
			if err == nil {
				err = answer.Get(&revision)
			}
			return revision, err
		},
		touch: func(ctx context.Context, key string, now time.Time) (int64, error) {
			return temporalUpdate(ctx, c, key, "touch", now)
		},
		fulfil: func(ctx context.Context, id string, o order.Order) (order.Order, error) {
			return temporalRun[order.Order](ctx, c, id, fulfil, o)
		},
	}
}
