package sidecar

import (
	"cmp"
	"context"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// This file keeps the session of a sidecar that stops until its callbacks have ended. The server retries their attempts as
// soon as the session ends, and the application may outlive it (docs/design/sidecar.md#an-unanswered-callback-still-runs).

const (
	// StopTimeDefault is the default of Config.StopTime.
	StopTimeDefault = 10 * time.Second
	// deliveryTime bounds the wait until the server has the last completions.
	deliveryTime = time.Second
	// replyTime lets the response to a request for a shutdown reach the application.
	replyTime = 10 * time.Millisecond
)

// isBusy is called with mu held.
func (s *Sidecar) isBusy() bool { return len(s.attempts) > 0 || s.callbacks.Load() > 0 }

// stopAttempts lets no more attempts start. With mayLinger, a busy session offers nothing from now on, and gives later attempts
// back, so that other processes make them. It is called with mu held, and reports whether the Hello has changed.
func (s *Sidecar) stopAttempts(mayLinger bool) (lingers bool) {
	lingers = mayLinger && !s.dismissed && s.isBusy()
	s.dismissed = true
	if lingers {
		s.lingers.Store(true)
	}
	s.window.Close()
	return lingers
}

// Linger waits until the callbacks of a detached application have ended, or ctx ends. It is the last step of a stop, after
// Dismiss and Drain, and logs what the sidecar leaves behind.
func (s *Sidecar) Linger(ctx context.Context) {
	s = s.current.Load()
	if !s.awaitCallbacks(ctx) {
		s.config.Logger.Error("the sidecar ends while callbacks may still run: their changes are dropped, and their retries can overlap with them; "+
			"stop the application too, or raise -stop_timeout; if they call actors that no other process hosts, set -drain", "callbacks", s.callbacks.Load())
	}
	if s.draining.Load() && s.lingers.Load() && ctx.Err() == nil {
		s.storeIdle(ctx) // a method that ends with a tail call to its own actor leaves it active
	}
	s.logActive()
}

// awaitCallbacks reports false if ctx has ended while a session that lingers still had callbacks.
func (s *Sidecar) awaitCallbacks(ctx context.Context) (ended bool) {
	waits := func() bool { return s.lingers.Load() && !s.isStale() && !s.exited() }
	for waits() {
		s.mu.Lock()
		busy := s.isBusy()
		s.mu.Unlock()
		if !busy {
			break
		}
		if !retry.Sleep(ctx, drainEvery) {
			return s.callbacks.Load() == 0
		}
	}

	ctx, cancel := context.WithTimeout(ctx, deliveryTime)
	defer cancel()
	for waits() && !s.hasDelivered() {
		if !retry.Sleep(ctx, drainEvery) {
			break
		}
	}
	return true
}

// hasDelivered reports whether the server has all completions, and a connection for the Goodbye.
func (s *Sidecar) hasDelivered() bool {
	return len(s.client.Report(func(uint64) bool { return true }).Live) == 0 && s.client.Ready() == nil
}

// shutDown ends the process at the request of its application, whose other callbacks may still run.
func (s *Sidecar) shutDown() {
	if s.client.Dismissed() { // SDKs ask for it at SIGTERM, and that stop is under way
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(s.config.StopTime, StopTimeDefault))
	defer cancel()
	s.mu.Lock()
	lingers := s.stopAttempts(true)
	s.mu.Unlock()
	if lingers {
		s.client.Reintroduce()
	}
	if s.config.Detached {
		s.Linger(ctx)
	} else if !s.awaitCallbacks(ctx) {
		s.outlastCommand(context.Background())
	}
	close(s.shutdown)
}

// outlastCommand comes before the end of a session. If the application is a command that may still run a callback, it
// has that killed, and waits for its end.
func (s *Sidecar) outlastCommand(ctx context.Context) {
	if s.config.Detached || s.config.Exited == nil {
		return
	}
	s.outlasts.Store(true)
	for s.callbacks.Load() > 0 && !s.exited() {
		s.doom.Do(func() { close(s.doomed) })
		if !retry.Sleep(ctx, drainEvery) {
			return
		}
	}
}
