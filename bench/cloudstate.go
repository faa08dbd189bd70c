package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/heap"
	"github.com/holdfast-io/holdfast/internal/cli/runner"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/baseline"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/gateway"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/spec"
)

// In the workload cloudstate, each caller sends commands to its own event-sourced entity. The proxy
// with its server, the user function and the callers are three processes. For comparison, the same
// commands go through a null proxy, which has the same port and stores nothing. With one caller,
// they also go through a null proxy that syncs a file before each reply, which is the yardstick.
const (
	workloadCloudstate = "cloudstate"
	workloadProxy      = "cloudstate-proxy"
	workloadNullProxy  = "cloudstate-null"
	workloadSyncProxy  = "cloudstate-syncing"
	workloadFunction   = "cloudstate-function"

	functionPort = "USER_FUNCTION_PORT"
	ownPort      = "HOLDFAST_BENCH_PORT" // of a user function
)

// cloudstateResult is the line of the workload cloudstate.
type cloudstateResult struct {
	nullComparison
	ShareOfNull float64 `json:"share_of_null"` // of its operations per second
}

func runCloudstate(ctx context.Context, b *bench, callers int) error {
	function, port, err := b.startListener(ctx, workloadFunction, "")
	if err != nil {
		return err
	}
	defer function.Kill()
	workloads := []string{workloadProxy, workloadNullProxy}
	if callers == 1 {
		workloads = append(workloads, workloadSyncProxy)
	}
	c, err := b.compareWithNull(workloadCloudstate, callers, workloads, func(workload, directory string) (*contender, error) {
		return b.startProxy(ctx, workload, directory, port, callers)
	})
	if err != nil {
		return err
	}
	r := &cloudstateResult{*c, round(c.OpsPerSecond/c.NullOps, 3)}
	r.Keys, r.App, r.P50Limit = callers, "go", r.SyncingP50
	return b.print(r, func() error { return b.printComparison(c, "proxy") })
}

func (b *bench) startProxy(ctx context.Context, workload, directory string, function, callers int) (*contender, error) {
	process, port, err := b.startListener(ctx, workload, directory, fmt.Sprintf("%s=%d", functionPort, function))
	if err != nil {
		return nil, err
	}
	conn, err := proxy.DialOnce(fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		process.Kill()
		return nil, err
	}
	operations := make([]operation, callers)
	for i := range operations {
		operations[i] = baseline.Emitter(ctx, conn, strconv.Itoa(i))
	}
	return &contender{
		slice: func(howLong time.Duration) (*measured, error) { return process.measure(ctx, operations, howLong, nil) },
		close: func() {
			_ = conn.Close()
			process.Kill()
		},
	}, nil
}

// listen opens a port and announces it. An empty one means any.
func (b *bench) listen(port string) (net.Listener, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:"+port)
	if err != nil {
		return nil, err
	}
	return listener, b.announce(listener.Addr().(*net.TCPAddr).Port)
}

// runFunction is the process of the user function.
func runFunction(ctx context.Context, b *bench, _ int) error {
	listener, err := b.listen(os.Getenv(ownPort))
	if err != nil {
		return err
	}
	s := model.NewServer()
	defer context.AfterFunc(ctx, s.Stop)()
	return s.Serve(listener)
}

// runProxy is the process with the server and the proxy.
func runProxy(ctx context.Context, b *bench, _ int) error {
	own := runner.Server{Address: "127.0.0.1:0", Data: filepath.Join(b.options.Data, "cloudstate"), Logger: warnings(b.stderr)}
	_, err := own.With(ctx, func(ctx context.Context, to runner.Access) (int, error) {
		p, ended := proxy.New(proxy.Config{Server: to.Address, Local: to.Proxies, UserFunction: "127.0.0.1:" + os.Getenv(functionPort), Logger: own.Logger}), make(chan error, 2)
		go func() { ended <- p.Run(ctx) }()
		go func() { ended <- b.servePort(p) }()
		return 0, <-ended
	})
	return err
}

// runNullProxy is the process of the null proxy.
func runNullProxy(_ context.Context, b *bench, _ int) error { return b.serveNull(nil) }

// runSyncingProxy is the process of the null proxy that syncs, for one caller. Its parent removes the
// directory.
func runSyncingProxy(_ context.Context, b *bench, _ int) error {
	directory, err := makeDirectory(b.options.Data)
	if err != nil {
		return err
	}
	file, err := newProbe(directory)
	if err != nil {
		return err
	}
	defer file.close()
	entry := bytes.Repeat([]byte{1}, frameBytesSome+probeHeader)
	return b.serveNull(func() error { return file.append(entry) })
}

func (b *bench) serveNull(sync func() error) error {
	heap.Keep() // as the proxy does
	conn, err := proxy.DialOnce("127.0.0.1:" + os.Getenv(functionPort))
	if err != nil {
		return err
	}
	return b.servePort(&baseline.Proxy{Function: conn, Sync: sync})
}

func (b *bench) servePort(backend gateway.Backend) error {
	services, invalid := spec.New(model.Spec())
	listener, err := b.listen("")
	if err = errors.Join(err, invalid); err != nil {
		return err
	}
	port := gateway.New(gateway.Config{Backend: backend, Listener: listener})
	port.SetSpec(services)
	return port.Serve()
}
