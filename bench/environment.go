package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/server"
)

// environment is a running server with the data that callers need.
type environment struct {
	app    *application
	host   *watchedHost // nil in a cluster
	log    meter
	server *server.Server
	typed  *holdfast.Client
	dialed *holdfast.Client // nil: no caller needs it
	base   string           // of URLs
	keys   []string         // of the entities
	web    *http.Client
	option server.Option // changes the configuration; may be nil

	memory int64 // see server.Config; 0: the default

	stopWorker func() // nil: it has no worker
	stop       context.CancelFunc
	ended      chan error
}

// partitions is the number of partitions of each measured server.
const partitions = server.PartitionsDefault

// warnings returns a logger for warnings and errors.
func warnings(to io.Writer) *slog.Logger {
	return slog.New(slog.NewTextHandler(to, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// startEnvironment starts a server on the directory and waits until it serves.
func (b *bench) startEnvironment(ctx context.Context, directory string, keys, chains, callers int, logger *slog.Logger) (*environment, error) {
	e := b.newEnvironment(newApplication(chains, partitions), keys, callers)
	return e, e.startIn(ctx, directory, logger)
}

// startIn is start with a data directory.
func (e *environment) startIn(ctx context.Context, directory string, logger *slog.Logger) error {
	data, err := embedded.Open(embedded.Config{
		Dir: filepath.Join(directory, "data"), Identity: host.Identity{Partitions: partitions},
	})
	if err != nil {
		return fmt.Errorf("open the data directory: %w", err)
	}
	if e.host, err = watch(data); err != nil {
		return errors.Join(err, data.Close())
	}
	e.log = e.host.log
	return e.start(ctx, server.Config{Host: e.host, Memory: e.memory, Logger: logger})
}

// newEnvironment returns an environment for a data directory, with the memory of the options.
func (b *bench) newEnvironment(app *application, keys, callers int) *environment {
	e := newEnvironment(app, keys, callers)
	e.memory = b.options.Memory
	return e
}

func newEnvironment(app *application, keys, callers int) *environment {
	e := &environment{
		app: app, keys: make([]string, keys), ended: make(chan error, 1),
		web: &http.Client{Transport: &http.Transport{
			DialContext:         (&net.Dialer{}).DialContext,
			MaxIdleConnsPerHost: callers,
			DisableCompression:  true,
		}},
	}
	for i := range e.keys {
		e.keys[i] = "key-" + strconv.Itoa(i)
	}
	return e
}

// start starts a server with some storage and waits until it serves.
func (e *environment) start(ctx context.Context, c server.Config) (err error) {
	c.App, c.Partitions, c.Listen = e.app.app, partitions, "127.0.0.1:0"
	if e.option != nil {
		e.option(&c)
	}
	if e.server, err = server.New(c); err != nil {
		return fmt.Errorf("make the server: %w", err)
	}
	e.typed = e.server.Client()
	// Only stop ends the server, so that an interrupted run shuts it down in order.
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	e.stop = stop
	go func() { e.ended <- e.server.Run(running) }()
	select {
	case <-e.server.Ready():
		e.base = "http://" + e.server.Addr()
		return nil
	case err := <-e.ended:
		stop()
		return fmt.Errorf("start the server: %w", err)
	}
}

// close shuts the server down.
func (e *environment) close() error {
	e.web.CloseIdleConnections()
	if e.stopWorker != nil {
		e.stopWorker()
	}
	e.stop()
	if err := <-e.ended; err != nil {
		return fmt.Errorf("stop the server: %w", err)
	}
	return nil
}

// fillers is the number of callers that create the entities.
const fillers = 256

// fill calls do with each number below n. It stops at the first error.
func fill(ctx context.Context, n int, do func(i int) error) error {
	var next atomic.Int64
	var failure atomic.Pointer[error]
	var working sync.WaitGroup
	for range min(n, fillers) {
		working.Go(func() {
			for i := next.Add(1) - 1; i < int64(n) && failure.Load() == nil; i = next.Add(1) - 1 {
				err := ctx.Err()
				if err == nil {
					err = do(int(i))
				}
				if err != nil {
					failure.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	working.Wait()
	err := failure.Load()
	switch cause := context.Cause(ctx); {
	case err == nil:
		return nil
	case cause != nil:
		return fmt.Errorf("fill the entities: %w", cause) // the errors of the callers follow from it
	default:
		return fmt.Errorf("fill the entities: %w", *err)
	}
}

// drainTimeMax bounds the wait for one-way work.
const drainTimeMax = time.Minute

// drain waits until the application has done a number of additions.
func (e *environment) drain(until uint64) error {
	for deadline := time.Now().Add(drainTimeMax); e.app.done.Load() < until; {
		if time.Now().After(deadline) {
			return fmt.Errorf("%d of %d accepted requests are not done after %v",
				until-e.app.done.Load(), until, drainTimeMax)
		}
		time.Sleep(50 * time.Microsecond)
	}
	return nil
}
