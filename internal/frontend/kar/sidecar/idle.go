package sidecar

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// This file lets the application be stopped on purpose: while it is idle, and for good (docs/design/workers.md#demand-and-scaling-to-zero).

const (
	// listenPauseMin and listenPausePart give the pause between two checks whether a new application listens: a
	// twentieth of the time that it has taken so far, which the first call loses at most.
	listenPauseMin  = 2 * time.Millisecond
	listenPausePart = 20
	// lastWords is the time after an idle stop in which requests of the stopped application may still be read.
	lastWords = time.Second
	// drainEvery is how often Dismiss looks for attempts in progress.
	drainEvery = 5 * time.Millisecond
	// deactivationsMax bounds the deactivations in progress before a stop. Each may wait for a sync, which they share.
	deactivationsMax = 32
)

// rest is the state of a sidecar whose application is stopped while it is idle.
type rest struct {
	starting sync.Mutex // held while one attempt waits for the application, on behalf of all

	listens  bool      // the application has accepted a connection since its start; guarded by Sidecar.mu, as the next two
	stopping bool      // between Stopping and Stopped
	stopped  time.Time // of the last Stopped
}

// wake keeps the application running until leave is called. It returns when the application listens, or has ended.
func (s *Sidecar) wake(ctx context.Context) (leave func()) {
	leave, err := s.config.Gate.Enter(ctx)
	if err != nil {
		return func() {}
	}
	if s.config.Gate != nil {
		s.awaitListening(ctx)
	}
	return leave
}

func (s *Sidecar) awaitListening(ctx context.Context) {
	s.rest.starting.Lock()
	defer s.rest.starting.Unlock()
	s.mu.Lock()
	listens := s.rest.listens
	s.mu.Unlock()
	for began, d := time.Now(), (net.Dialer{Timeout: dialTime}); !listens; {
		conn, err := d.DialContext(ctx, "tcp", s.config.Application)
		listens = err == nil
		if listens {
			_ = conn.Close() // nothing was sent
		} else if ctx.Err() != nil || s.endsWithin(min(max(time.Since(began)/listenPausePart, listenPauseMin), refusedMax)) {
			return
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rest.listens = true
}

// Stopping deactivates all actors, until ctx ends. Call it when Config.Gate has closed, and end ctx before Stopped.
func (s *Sidecar) Stopping(ctx context.Context) {
	s.mu.Lock()
	s.rest.stopping = true
	s.mu.Unlock()
	s.deactivateAll(ctx)
}

// Drain deactivates all actors, until ctx ends, and later each actor after each method. So an application that
// stores state in deactivations can end at any moment.
func (s *Sidecar) Drain(ctx context.Context) {
	s.draining.Store(true)
	s.current.Load().storeIdle(ctx)
}

// storeIdle deactivates the actors that run no method as soon as a server can store their state, unless ctx or the session
// ends before. The connection is often missing for a moment, because each change of the offers replaces it.
func (s *Sidecar) storeIdle(ctx context.Context) {
	for s.client.Ready() != nil {
		if idle, _ := s.countActive(); idle == 0 || s.isStale() || s.exited() || !retry.Sleep(ctx, drainEvery) {
			return
		}
	}
	s.deactivateAll(ctx)
}

// countActive counts the instances that run no method, and those that do.
func (s *Sidecar) countActive() (idle, busy int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.actors {
		switch {
		case !a.active:
		case a.methods.Load() == 0:
			idle++
		default:
			busy++
		}
	}
	return idle, busy
}

// logActive logs an error if the sidecar is about to leave instances behind.
func (s *Sidecar) logActive() {
	idle, busy := s.countActive()
	if idle+busy == 0 {
		return
	}
	facts := []any{"idle", idle, "busy", busy}
	if err := s.client.Ready(); err != nil {
		facts = append(facts, "error", err)
	}
	s.config.Logger.Error("the sidecar ends with active actors: state that only their deactivation stores is lost", facts...)
}

// deactivateAll deactivates the actors that run no method, until ctx ends.
func (s *Sidecar) deactivateAll(ctx context.Context) {
	s.mu.Lock()
	actors := slices.Collect(maps.Values(s.actors))
	s.mu.Unlock()
	var running sync.WaitGroup
	for part := range slices.Chunk(actors, len(actors)/deactivationsMax+1) {
		running.Go(func() { // a callback that hangs ends with the application
			for _, a := range part {
				s.deactivateIdle(ctx, a)
			}
		})
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		running.Wait()
	}()
	select {
	case <-done:
	case <-ctx.Done():
		s.errorf("the application has not deactivated its actors in time")
	}
}

func (s *Sidecar) deactivateIdle(ctx context.Context, a *actor) {
	if a.methods.Load() > 0 { // its activation may hold the lock for long, while other actors wait
		return
	}
	a.activation.Lock()
	defer a.activation.Unlock()
	if ctx.Err() == nil && s.isActive(a) && a.methods.Load() == 0 {
		s.deactivate(a)
	}
}

// Stopped forgets the instances and connections of an idle application that has ended, and gives its actors back
// to the server.
func (s *Sidecar) Stopped() {
	s.closeIdle()
	s.stops.Add(1)
	s.responds.Store(false)
	s.opened.Store(false)
	s.deployed.Store(false)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rest.listens, s.rest.stopping, s.rest.stopped = false, false, time.Now()
	for key, a := range s.actors {
		a.active = false
		if a.running == 0 && a.activation.TryLock() { // a late deactivation must precede the next activation
			delete(s.actors, key)
			s.client.Inactive(remote.Inactive{Actor: a.target, Token: a.token})
			a.activation.Unlock()
		}
	}
}

// isStopping reports whether a request may come from an idle application that is being stopped.
func (s *Sidecar) isStopping() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rest.stopping || time.Since(s.rest.stopped) < lastWords
}

// Dismiss notes that the process was asked to end, so that no invocation is blamed for its end. It waits until no
// attempt is in progress, or ctx ends. Later attempts do not start here, except for re-entrant ones during Linger.
func (s *Sidecar) Dismiss(ctx context.Context) {
	s = s.current.Load()
	s.client.Dismiss()
	for {
		s.mu.Lock()
		done := len(s.attempts) == 0 || ctx.Err() != nil
		lingers := done && s.stopAttempts(s.config.Detached)
		s.mu.Unlock()
		if lingers {
			s.client.Reintroduce()
		}
		if done {
			return
		}
		time.Sleep(drainEvery)
	}
}
