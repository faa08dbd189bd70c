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
	name: "restate", peer: true, note: "one node, and the service in a process of its own",
	modules: []string{"github.com/restatedev/sdk-go"},
	install: installRestate, start: startRestate, connect: connectRestate, serve: serveRestate,
}

// installRestate takes the package with the binary. Its wrapper, @restatedev/restate-server, reports each installation.
func installRestate(ctx context.Context, cache string) (string, error) {
	name := "@restatedev/restate-server-linux-" + strings.Replace(runtime.GOARCH, "amd64", "x64", 1)
	directory := filepath.Join(cache, "restate-"+restateVersion)
	err := installOnce(ctx, directory, "npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", "--no-update-notifier",
		"--prefix", directory, name+"@"+restateVersion)
	return filepath.Join(directory, "node_modules", name, "bin", "restate-server"), err
}

const restateConfig = `base-dir = %q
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
	if err := os.WriteFile(config, fmt.Appendf(nil, restateConfig, filepath.Join(s.directory, "data"), port(fabric), admin, front), 0o644); err != nil {
		return err
	}
	if err := s.startSelf(service); err != nil {
		return err
	}
	if err := s.launch(launcher.Config{Command: []string{s.program, "--no-logo", "--config-file", config}}); err != nil || s.restarted {
		return err
	}
	c := newHTTPClient(s)
	defer c.CloseIdleConnections()
	return s.await(ctx, func() error {
		_, err := post[any](ctx, c, "http://"+admin+"/deployments", map[string]string{"uri": "http://" + service})
		return err
	})
}

func serveRestate(arguments []string) error {
	// Holdfast keeps the history of a workflow, but not that of an update.
	counter := restate.NewObject("counter", restate.WithJournalRetention(0)).
		Handler("add", restate.NewObjectHandler(restateAdd)).Handler("pass", restate.NewObjectHandler(restatePass))
	workflow := restate.NewWorkflow("five").Handler("run", restate.NewWorkflowHandler(restateFive))
	return server.NewRestate().WithLogger(warnings().Handler(), true).Bind(counter).Bind(workflow).Start(context.Background(), arguments[0])
}

func restateAdd(ctx restate.ObjectContext, n int64) (int64, error) {
	value, err := restate.Get[int64](ctx, "n")
	if err != nil {
		return 0, err
	}
	restate.Set(ctx, "n", value+n)
	return value + n, nil
}

func restatePass(ctx restate.ObjectContext, at hop) (int64, error) {
	value, err := restateAdd(ctx, 1)
	if next, ok := at.next(); ok && err == nil {
		return restate.Object[int64](ctx, "counter", next.key(), "pass").Request(next)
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
	h := newHTTPClient(s)
	c := ingress.NewClient("http://"+s.addresses[0], ingress.WithHttpClient(h))
	return &connection{
		add: func(ctx context.Context, key string, n int64) (int64, error) {
			return ingress.Object[int64, int64](c, "counter", key, "add").Request(ctx, n)
		},
		workflow: func(ctx context.Context, id string, n int64) (int64, error) {
			return ingress.Workflow[int64, int64](c, "five", id, "run").Request(ctx, n)
		},
		chain: func(ctx context.Context, name string) (int64, error) {
			first := hop{Chain: name}
			return ingress.Object[hop, int64](c, "counter", first.key(), "pass").Request(ctx, first)
		},
		close: h.CloseIdleConnections,
	}, nil
}
