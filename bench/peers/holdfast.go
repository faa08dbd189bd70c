//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

var (
	holdfastDial = system{name: "holdfast", orders: true, note: "this checkout, through holdfast.Dial", start: startHoldfast, connect: dialHoldfast, serve: serveHoldfast}
	holdfastHTTP = system{name: "holdfast-http", orders: true, note: "this checkout, through net/http and JSON", start: startHoldfast, connect: postHoldfast, serve: serveHoldfast}

	holdfastCluster = system{name: "holdfast-cluster", orders: true, cluster: true, note: "this checkout as one node on PostgreSQL, through holdfast.Dial",
		install: installPostgres, start: startHoldfastCluster, connect: dialHoldfast, serve: serveHoldfast}
	holdfastClusterHTTP = system{name: "holdfast-cluster-http", orders: true, cluster: true, note: "holdfast-cluster through net/http and JSON; its ratios are to holdfast-cluster",
		install: installPostgres, start: startHoldfastCluster, connect: postHoldfast, serve: serveHoldfast}

	counters  = holdfast.NewEntity[int64]("counter")
	add       = holdfast.NewUpdate[int64, int64](counters, "add")
	pass      = holdfast.NewUpdate[hop, int64](counters, "pass")
	increment = holdfast.NewActivity[int64, int64]("increment")
	five      = holdfast.NewWorkflow[int64, int64]("five")
)

// plusOne is the activity of all systems.
func plusOne(_ context.Context, n int64) (int64, error) { return n + 1, nil }

func holdfastCounterParts() holdfast.Parts {
	return holdfast.Parts{
		add.Handle(func(ctx *holdfast.UpdateContext[int64], n int64) (int64, error) {
			ctx.State += n
			return ctx.State, nil
		}),
		pass.Handle(func(ctx *holdfast.UpdateContext[int64], at hop) (int64, error) {
			ctx.State++
			if next, ok := at.next(); ok {
				return pass.Tail(ctx, next.key(), next)
			}
			return ctx.State, nil
		}),
	}
}

func serveHoldfast([]string) error {
	server.Main(holdfast.NewApp("peers",
		holdfastCounterParts(),
		holdfastOrderParts(),
		counterpartParts(),
		increment.Handle(plusOne),
		five.Handle(func(ctx *holdfast.WorkflowContext, n int64) (_ int64, err error) {
			for i := 0; i < activities && err == nil; i++ {
				n, err = increment.Call(ctx, n)
			}
			return n, err
		})))

	return nil
}

func startHoldfast(_ context.Context, s *site) error {
	return s.startSelf("serve", "--data", filepath.Join(s.directory, "data"), "--listen", s.addresses[0])
}

func startHoldfastCluster(ctx context.Context, s *site) error {
	if err := startPostgres(ctx, s, s.addresses[1]); err != nil {
		return err
	}
	return s.startSelf("serve", "--cluster", postgresURL(s.databaseRoute()), "--listen", s.addresses[0])
}

func dialHoldfast(_ context.Context, s *site) (*connection, error) {
	return holdfastConnection(holdfast.Dial("http://" + s.addresses[0])), nil
}

func holdfastConnection(c *holdfast.Client) *connection {
	return &connection{
		add:      func(ctx context.Context, key string, n int64) (int64, error) { return add.Call(c.With(ctx), key, n) },
		workflow: func(ctx context.Context, id string, n int64) (int64, error) { return five.Call(c.With(ctx), id, n) },
		chain: func(ctx context.Context, name string) (int64, error) {
			first := hop{Chain: name}
			return pass.Call(c.With(ctx), first.key(), first)
		},
		orders: dialHoldfastOrders(c),
		close:  func() { closeHoldfast(c) },
	}
}

func closeHoldfast(c *holdfast.Client) {
	if closer, ok := c.Conn().(io.Closer); ok {
		closer.Close()
	}
}

func postHoldfast(_ context.Context, s *site) (*connection, error) {
	return holdfastHTTPConnection(newHTTPClient(), "http://"+s.addresses[0]+"/v1/"), nil
}

func holdfastHTTPConnection(c *http.Client, base string) *connection {
	return &connection{
		add: func(ctx context.Context, key string, n int64) (int64, error) {
			return post[int64](ctx, c, base+"entities/counter/"+key+"/add", n)
		},
		workflow: func(ctx context.Context, id string, n int64) (int64, error) {
			return postRun(ctx, c, base+"workflows/five/"+id, n)
		},
		chain: func(ctx context.Context, name string) (int64, error) {
			first := hop{Chain: name}
			return post[int64](ctx, c, base+"entities/counter/"+first.key()+"/pass", first)
		},
		orders: postHoldfastOrders(c, base),
		close:  c.CloseIdleConnections,
	}
}

// postRun starts a workflow, and waits for its result.
func postRun[T any](ctx context.Context, c *http.Client, url string, in T) (T, error) {
	run, err := post[struct {
		Status string
		Result T
	}](ctx, c, url+"?wait=5m", in)
	if err == nil && run.Status != "completed" {
		err = fmt.Errorf("workflow %s is %s", url, run.Status)
	}
	return run.Result, err
}
