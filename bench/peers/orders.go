//go:build linux

package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/bench/internal/order"
)

// orderClient is the part of a connection for the workloads of orders.
type orderClient struct {
	place func(ctx context.Context, key string, o order.Order) (revision int64, err error)
	// revision reads one field of an order.
	revision func(ctx context.Context, key string) (int64, error)
	// touch changes two fields of an order.
	touch func(ctx context.Context, key string, now time.Time) (revision int64, err error)
	// fulfil passes an order through five activities, under a new id.
	fulfil func(ctx context.Context, id string, o order.Order) (order.Order, error)
	// buy touches a stored order and awaits a workflow, both in a second application. It is nil unless the system has two.
	buy func(ctx context.Context, id string, p purchase) (order.Order, error)
}

// placedRevision is not zero, so that a missing order gives a wrong answer.
const placedRevision = 1

func hasOrders(workload string) bool { return strings.HasPrefix(workload, "order-") }

// advance is the activity of all systems.
func advance(_ context.Context, o order.Order) (order.Order, error) { return o.Advance(), nil }

// placeOrders gives each caller an order, and stores it unless it is the input of workflows.
func (l *load) placeOrders(ctx context.Context, to *orderClient) error {
	lines := order.Lines
	if l.workload == "order-large" {
		lines = order.LinesMany
	}
	for number, c := range l.callers {
		c.order = order.New(number, lines)
		c.order.Revision = placedRevision
	}
	if l.workload == "order-workflow5" {
		return nil
	}
	return l.each(ctx, patience, func(ctx context.Context, c *caller) error {
		_, err := to.place(ctx, c.key, c.order)
		return err
	})
}

// callOrder makes one request, and checks its answer.
func (l *load) callOrder(ctx context.Context, to *orderClient, c *caller) error {
	switch l.workload {
	case "order-read":
		return c.checkRevision(to.revision(ctx, c.key))
	case "order-workflow5":
		return to.ship(ctx, c.key+"-"+strconv.FormatInt(c.acknowledged, 10), &c.order)
	case remoteWorkload:
		return c.callRemote(ctx, to)
	}
	c.order.Revision++
	return c.checkRevision(to.touch(ctx, c.key, time.Now()))
}

// ship runs the workflow of an order, and checks its result.
func (c *orderClient) ship(ctx context.Context, id string, placed *order.Order) error {
	shipped, err := c.fulfil(ctx, id, *placed)
	if err != nil {
		return err
	}
	if err := shipped.CheckShipped(placed); err != nil {
		return fmt.Errorf("%w: %w", errWrong, err)
	}
	return nil
}

func (c *caller) checkRevision(got int64, err error) error {
	if err == nil && got != c.order.Revision {
		return fmt.Errorf("%w: %s has revision %d, want %d", errWrong, c.key, got, c.order.Revision)
	}
	return err
}

// checkOrders compares each stored order with its acknowledged updates.
func (l *load) checkOrders(ctx context.Context, to *orderClient) error {
	if l.workload == "order-workflow5" {
		return nil
	}
	return l.each(ctx, patience, func(ctx context.Context, c *caller) error { return c.checkRevision(to.revision(ctx, c.key)) })
}
