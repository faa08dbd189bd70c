// Package runner runs a sidecar or a proxy with its application, and optionally with its server.
//
// Invariants:
//
//  1. The application starts when there is a connection to the server.
//  2. If one of the three ends, the others end: the application first, the server last.
package runner

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/internal/remote/launcher"
)

// Worker is the sidecar of KAR or the proxy for Cloudstate.
type Worker interface {
	Run(context.Context) error // returns nil without the end of its context if the application asks for that
	Connected() <-chan struct{}
	Failure() error
}

// Config configures Run. Its functions may be nil.
type Config struct {
	Worker      Worker
	Server      string          // its address
	Application launcher.Config // without a command, the application runs elsewhere

	Ready  func()                // the worker has connected
	Drain  func(context.Context) // finishes calls before the application is stopped
	Exited func()                // the application has ended
	Fenced func(error) bool      // reports whether an error of the worker must end the application at once
}

// ConnectWait bounds the wait for the first connection to the server.
const ConnectWait = 5 * time.Second

const (
	stopGrace    = 500 * time.Millisecond // between SIGTERM and SIGKILL for the application
	shutdownWait = 10 * time.Second       // for Drain, and for an application that has requested the shutdown
)

// NoServer returns the error for a server that does not answer.
func NoServer(address string, cause error) error {
	return fmt.Errorf("no server answers at %s: start one with 'holdfast serve --data DIR --listen %[1]s', or set --server or HOLDFAST_SERVER: %w", address, cause)
}

// Run runs until ctx, the worker or the application ends. It returns the application's exit code.
func Run(ctx context.Context, c Config) (code int, err error) {
	worker := begin(ctx, c.Worker.Run)
	defer func() { err = cmp.Or(err, worker.stop()) }()
	select {
	case <-c.Worker.Connected():
	case <-worker.ended:
		return 0, nil
	case <-ctx.Done():
		return 0, nil
	case <-time.After(ConnectWait):
		return 0, NoServer(c.Server, cmp.Or(c.Worker.Failure(), context.DeadlineExceeded))
	}
	if c.Ready != nil {
		c.Ready()
	}
	if len(c.Application.Command) > 0 {
		return c.runApplication(ctx, worker)
	}
	select {
	case <-ctx.Done():
		c.drain(ctx)
	case <-worker.ended:
	}
	return 0, nil
}

func (c *Config) runApplication(ctx context.Context, worker *task) (code int, err error) {
	child, err := launcher.Start(c.Application)
	if err != nil {
		return 0, fmt.Errorf("start the application: %w", err)
	}
	select {
	case <-child.Exited():
	case <-ctx.Done():
		c.drain(ctx)
	case <-worker.ended:
		if worker.err == nil {
			select {
			case <-child.Exited():
			case <-time.After(shutdownWait):
			}
		} else if c.Fenced != nil && c.Fenced(worker.err) {
			child.Kill()
		}
	}
	if child.Stop(stopGrace); c.Exited != nil {
		c.Exited()
	}
	return child.Code(), nil
}

func (c *Config) drain(ctx context.Context) {
	if c.Drain != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownWait)
		defer cancel()
		c.Drain(ctx)
	}
}

// task is a function in a goroutine.
type task struct {
	cancel context.CancelFunc
	ended  chan struct{} // closed when err is set
	err    error
}

// begin starts a task that outlives ctx.
func begin(ctx context.Context, run func(context.Context) error) *task {
	t := &task{ended: make(chan struct{})}
	ctx, t.cancel = context.WithCancel(context.WithoutCancel(ctx))
	go func() {
		defer close(t.ended)
		t.err = run(ctx)
	}()
	return t
}

func (t *task) stop() error {
	t.cancel()
	<-t.ended
	return t.err
}
