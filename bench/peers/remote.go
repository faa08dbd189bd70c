//go:build linux

// This file has the order that makes one call and awaits one workflow in a second application.

package main

import (
	"context"
	"fmt"
	"os"
	"strconv"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/bench/internal/order"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/server"
)

const (
	remoteWorkload = "order-remote"

	// calleeVariable has the address of the second application, in the process of the first.
	calleeVariable = "HOLDFAST_PEERS_CALLEE"
	// secondApplication names the database or the namespace of the callee.
	secondApplication = "second"
)

var holdfastRemote = system{
	name: "holdfast-remote", orders: true, cluster: true, remote: true,
	note:    "two applications that are joined by holdfast.Remote, each one node with a database of its own",
	install: installPostgres, start: startHoldfastRemote, connect: dialHoldfastRemote, serve: serveHoldfastRemote,
}

// purchase is the input of the first application's workflow.
type purchase struct {
	Key   string      `json:"key"` // of the stored order that the call changes
	Order order.Order `json:"order"`
}

var (
	buyOrder  = holdfast.NewWorkflow[purchase, order.Order]("buy")
	shipOrder = holdfast.NewWorkflow[order.Order, order.Order]("ship")
)

// callRemote runs one order. Its result has the revision that the call has returned, and one more from the awaited workflow.
func (c *caller) callRemote(ctx context.Context, to *orderClient) error {
	got, err := to.buy(ctx, c.key+"-"+strconv.FormatInt(c.acknowledged, 10), purchase{Key: c.key, Order: c.order})
	if err != nil {
		return err
	}

	c.order.Revision++
	if got.ID != c.order.ID || len(got.Lines) != len(c.order.Lines) || got.Revision != c.order.Revision+1 {
		return fmt.Errorf("%w: got %s with revision %d and %d lines, want %s with revision %d",
			errWrong, got.ID, got.Revision, len(got.Lines), c.order.ID, c.order.Revision+1)
	}
	return nil
}

func serveHoldfastRemote([]string) error {
	callee := os.Getenv(calleeVariable)
	if callee == "" {
		server.Main(holdfast.NewApp(secondApplication, holdfastCounterParts(), holdfastOrderParts(),
			shipOrder.Handle(func(_ *holdfast.WorkflowContext, o order.Order) (order.Order, error) { return o.Advance(), nil })))
	}

	server.Main(holdfast.NewApp("peers", buyOrder.Handle(buy),
		holdfast.Remote(secondApplication, holdfast.Dial("http://"+callee), orders, shipOrder)))
	return nil
}

// buy is the counterpart of temporalBuy.
func buy(ctx *holdfast.WorkflowContext, p purchase) (_ order.Order, err error) {
	if p.Order.Revision, err = touchOrder.Call(ctx, p.Key, ctx.Now()); err != nil {
		return order.Order{}, err
	}
	return shipOrder.Call(ctx, ctx.ID(), p.Order)
}

// startHoldfastRemote starts two clusters of one node. They share a PostgreSQL server, as Temporal's namespaces do.
func startHoldfastRemote(ctx context.Context, s *site) error {
	if err := startPostgres(ctx, s, s.addresses[1]); err != nil {
		return err
	}
	conn, err := pgx.Connect(ctx, postgresURL(s.database))
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	if _, err := conn.Exec(ctx, "CREATE DATABASE "+secondApplication); err != nil {
		return err
	}

	callee := s.addresses[2]
	if err := s.startSelf("serve", "--cluster", postgresURL(s.database)+"&dbname="+secondApplication, "--listen", callee); err != nil {
		return err
	}
	if err := s.awaitPort(ctx, callee); err != nil {
		return err
	}
	return s.launch(launcher.Config{
		Command:     launcher.Self("serve", "--cluster", postgresURL(s.database), "--listen", s.addresses[0]),
		Environment: []string{serveVariable + "=" + s.system.name, calleeVariable + "=" + callee},
	})
}

// dialHoldfastRemote starts runs at the first application. It places and checks the stored orders at the second.
func dialHoldfastRemote(_ context.Context, s *site) (*connection, error) {
	first, second := holdfast.Dial("http://"+s.addresses[0]), holdfast.Dial("http://"+s.addresses[2])
	to := holdfastConnection(second)
	to.orders.buy = func(ctx context.Context, id string, p purchase) (order.Order, error) {
		return buyOrder.Call(first.With(ctx), id, p)
	}
	to.close = func() {
		closeHoldfast(first)
		closeHoldfast(second)
	}
	return to, nil
}
