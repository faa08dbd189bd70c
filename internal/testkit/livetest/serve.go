package livetest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

// Server has the methods of a server.Server that run it. The type cannot be named here, because the tests of its
// package import this one.
type Server interface {
	Run(context.Context) error
	Ready() <-chan struct{}
}

// Serve runs a server, and returns when it is ready. A start that fails ends the test at once, with its reason.
//
// The server runs until stop is called, or else until the cleanups that were registered after Serve have run.
// Each call of stop returns the result of Run. Only the caller judges that, since a test may have crashed the store.
func Serve(t testing.TB, s Server) (stop func() error) {
	t.Helper()
	running := Start(s)
	t.Cleanup(func() { _ = running.Stop() })
	if err := running.AwaitReady(); err != nil {
		t.Fatalf("start the server: %v", err)
	}
	return running.Stop
}

// Running is a server in its goroutine. It is safe for concurrent use.
type Running struct {
	cancel context.CancelFunc
	ready  <-chan struct{}
	ended  chan struct{}
	err    error // the result of Run, once ended is closed
}

// Start is for tests that cannot use Serve, because they act during a start or handle its failure.
// The caller has to stop the server.
func Start(s Server) *Running {
	ctx, cancel := context.WithCancel(context.Background())
	r := &Running{cancel: cancel, ready: s.Ready(), ended: make(chan struct{})}
	go func() {
		defer close(r.ended)
		r.err = s.Run(ctx)
	}()
	return r
}

// AwaitReady waits for up to two minutes until the server is ready. If Run fails first, it returns that error.
func (r *Running) AwaitReady() error {
	select {
	case <-r.ready:
		return nil
	case <-r.ended:
		if r.err == nil {
			return errors.New("the server has stopped without an error")
		}
		return r.err
	case <-time.After(patience):
		return fmt.Errorf("the server is not ready within %v", patience)
	}
}

// Cancel asks the server to stop, and does not wait.
func (r *Running) Cancel() { r.cancel() }

// Wait waits for the result of Run.
func (r *Running) Wait() error {
	<-r.ended
	return r.err
}

// Stop stops the server, and returns the result of Run.
func (r *Running) Stop() error {
	r.Cancel()
	return r.Wait()
}
