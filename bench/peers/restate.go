//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	restate "github.com/restatedev/sdk-go"
	"github.com/restatedev/sdk-go/ingress"
	"github.com/restatedev/sdk-go/server"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
)

const restateVersion = "1.8.1"

var restateSystem = system{
	name: "restate", peer: true, orders: true, callsOut: true, note: "one node, and the service in a process of its own",
	modules: []string{"github.com/restatedev/sdk-go"},
	install: installRestate, start: startRestate, connect: connectRestate, serve: serveRestate,
}

// installRestate takes the package with the binary. Its wrapper, @restatedev/restate-server, reports each installation.
func installRestate(ctx context.Context, cache string) (string, error) {
	name := "@restatedev/restate-server-linux-" + strings.Replace(runtime.GOARCH, "amd64", "x64", 1)
	directory := filepath.Join(cache, "restate-"+restateVersion)
	err := fromNPM(ctx, directory, name+"@"+restateVersion)
	return filepath.Join(directory, "node_modules", name, "bin", "restate-server"), err
}

const restateConfig = `base-dir = %q
default-num-partitions = %d
node-name = "peers"
disable-telemetry = true
log-filter = "warn"
listen-mode = "tcp"
bind-ip = "127.0.0.1"
advertised-host = "127.0.0.1"
bind-port = %s
[admin]
bind-address = %q
disable-web-ui = true
[ingress]
bind-address = %q
[log-server]
rocksdb-disable-wal-fsync = false
`

func startRestate(ctx context.Context, s *site) error {
	front, admin, service, fabric := s.addresses[0], s.addresses[1], s.addresses[2], s.addresses[3]
	config := filepath.Join(s.directory, "restate.toml")
	partitions := max(1, runtime.NumCPU()/2) // on two cores, the default of 24 doubles the CPU of an update
	text := fmt.Appendf(nil, restateConfig, filepath.Join(s.directory, "data"), partitions, port(fabric), admin, front)
	if err := os.WriteFile(config, text, 0o644); err != nil {
		return err
	}
	if err := s.startService(service); err != nil {
		return err
	}
	if err := s.launch(launcher.Config{Command: []string{s.program, "--no-logo", "--config-file", config}}); err != nil || s.restarted {
		return err
	}
	return s.register(ctx, admin, service)
}

// register posts the deployment of a service, as soon as both processes answer.
func (s *site) register(ctx context.Context, admin, service string) error {
	c := newHTTPClient()
	defer c.CloseIdleConnections()
	return s.await(ctx, func() error {
		_, err := post[any](ctx, c, "http://"+admin+"/deployments", map[string]string{"uri": "http://" + service})
		return err
	})
}

func serveRestate(arguments []string) error {
	// Holdfast keeps the history of a workflow, but not that of an update.
	counter := restate.NewObject("counter", restate.WithJournalRetention(0)).Handler("add", restate.NewObjectHandler(restateAdd))
	chain := restate.NewService("chain", restate.WithJournalRetention(0)).Handler("run", restate.NewServiceHandler(restateChain))
	workflow := restate.NewWorkflow("five").Handler("run", restate.NewWorkflowHandler(restateFive))
	fulfil := restate.NewWorkflow("fulfil").Handler("run", restate.NewWorkflowHandler(restateFulfil))
	return server.NewRestate().WithLogger(warnings().Handler(), true).Bind(counter).Bind(chain).Bind(workflow).
		Bind(restateOrders()).Bind(fulfil).Start(context.Background(), arguments[0])
}

func restateAdd(ctx restate.ObjectContext, n int64) (int64, error) {
	value, err := restate.Get[int64](ctx, "n")
	if err != nil {
		return 0, err
	}
	restate.Set(ctx, "n", value+n)
	return value + n, nil
}

// restateChain calls the counters from a service. Without tail calls, nested calls would keep ten invocations open.
func restateChain(ctx restate.Context, name string) (value int64, err error) {
	for at, ok := (hop{Chain: name}), true; ok && err == nil; at, ok = at.next() {
		value, err = restate.Object[int64](ctx, "counter", at.key(), "add").Request(1)
	}
	return value, err
}

func restateFive(ctx restate.WorkflowContext, n int64) (_ int64, err error) {
	for i := 0; i < activities && err == nil; i++ {
		n, err = restate.Run(ctx, func(ctx restate.RunContext) (int64, error) { return plusOne(ctx, n) })
	}
	return n, err
}

func connectRestate(_ context.Context, s *site) (*connection, error) {
	h := newHTTPClient()
	c := ingress.NewClient("http://"+s.addresses[0], ingress.WithHttpClient(h))
	return &connection{
		add: func(ctx context.Context, key string, n int64) (int64, error) {
			return ingress.Object[int64, int64](c, "counter", key, "add").Request(ctx, n)
		},
		workflow: func(ctx context.Context, id string, n int64) (int64, error) {
			return ingress.Workflow[int64, int64](c, "five", id, "run").Request(ctx, n)
		},
		chain: func(ctx context.Context, name string) (int64, error) {
			return ingress.Service[string, int64](c, "chain", "run").Request(ctx, name)
		},
		orders: connectRestateOrders(c),
		close:  h.CloseIdleConnections,
	}, nil
}
