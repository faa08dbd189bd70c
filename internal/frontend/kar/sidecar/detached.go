package sidecar

import (
	"context"
	"errors"
	"maps"
	"net"
	"syscall"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/session"
)

// This file serves an application that ends, stays away and returns without its sidecar: see Config.Detached and
// docs/design/sidecar.md#containers-end-alone.

const (
	// absenceMax is the time for which an attempt waits for the application: as long as for a silent sidecar.
	absenceMax = session.LeaseDefault
	// lookEvery is how often the sidecar looks whether the application has returned, or has ended its stale methods.
	lookEvery = 100 * time.Millisecond
	// askTime bounds a request that runs no code of the user.
	askTime = 2 * time.Second
)

var (
	errOutlived = errors.New("the application is older than its sidecar: restart it")
	errOrphaned = errors.New("kar-sdk has not connected to this sidecar: restart the application")
	errSpoiled  = errors.New("the application keeps a stale instance: restart it")
	errCrashed  = errors.New("the application has ended during a request")
	errFenced   = errors.New("the application may be older than its sidecar: wait for its startup probe, or restart it")
)

// endsSession reports whether an error ends a session that another one can follow.
func endsSession(err error) bool {
	return errors.Is(err, ErrStale) || errors.Is(err, session.ErrAway) || errors.Is(err, errCrashed)
}

func (s *Sidecar) isStale() bool { return isClosed(s.stale) }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (s *Sidecar) isShutDown() bool { return isClosed(s.shutdown) }

// retire waits for the callbacks of a session that has ended. Until then their requests must fail, and the next
// session could not tell them from others. It returns false if the process must end.
func (s *Sidecar) retire(ctx context.Context) bool {
	s.staled.Do(func() { close(s.stale) })
	for s.callbacks.Load() > 0 {
		if s.endsWithin(lookEvery) || ctx.Err() != nil {
			return false
		}
	}
	for _, t := range s.Actors(func(uint64) bool { return !s.crashed.Load() }) {
		s.markStale(t)
	}
	return ctx.Err() == nil && !s.client.Dismissed()
}

// tend announces the first connection, and discards the instances of the last session. Then it withdraws a silent
// application, and offers it again after each return.
func (s *Sidecar) tend(ctx context.Context) {
	select {
	case <-s.client.Connected(): // a deactivation may read the state
		s.connects.Do(func() { close(s.connected) })
	case <-ctx.Done():
		return
	}

	go s.discardAll(ctx)
	if s.config.Detached && (s.config.Service != "" || len(s.config.Types) > 0) {
		go s.watchHealth(ctx)
	}

	for s.config.Detached && retry.Sleep(ctx, lookEvery) {
		// Without an SDK, only a closed port shows that the application has restarted.
		if len(s.keptInstances()) > 0 && errors.Is(s.dial(ctx), syscall.ECONNREFUSED) {
			s.noteAbsent()
		}
		s.forgetDeparted(ctx)

		if err := s.countSilence(); err != nil {
			s.withdraw(err)
		} else if s.withdrawn.Load() && !s.startup.isGivingBack() && s.listens(ctx) && s.unfit() == nil {
			s.withdrawn.Store(false)
			s.client.Reintroduce()
			s.config.Logger.Info("the application is back, and gets invocations again")
		}
	}
}

func (s *Sidecar) listens(ctx context.Context) bool { return s.dial(ctx) == nil }

func (s *Sidecar) dial(ctx context.Context) error {
	conn, err := (&net.Dialer{Timeout: askTime}).DialContext(ctx, "tcp", s.config.Application)
	if err != nil {
		return err
	}
	return conn.Close()
}

// noteAbsent notes that nothing listens at the application's port, so its instances get no more callbacks. They may
// still run, so the stale ones stay fenced.
func (s *Sidecar) noteAbsent() {
	s.known.Store(true)
	s.greeted.Store(false)
	s.deployed.Store(false)
	for t, i := range s.leftovers.Range {
		s.departing.Store(t, i)
		s.leftovers.CompareAndDelete(t, i)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.actors {
		a.active = false
	}
}

// forgetDeparted forgets the departing instances if the port is open again. Only a new connection shows that, because
// the old application may still answer on others.
func (s *Sidecar) forgetDeparted(ctx context.Context) {
	before := maps.Collect(s.departing.Range) // the port may close during the dial
	if len(before) == 0 || !s.listens(ctx) {
		return
	}
	for t, i := range before {
		s.departing.CompareAndDelete(t, i)
	}
}

// isDeparting reports whether an application that has closed its port may still run a stale instance of an actor.
func (s *Sidecar) isDeparting(ctx context.Context, t remote.Target) bool {
	if _, found := s.departing.Load(t); !found {
		return false
	}
	s.forgetDeparted(ctx)
	_, found := s.departing.Load(t)
	return found
}

// unfit returns why a detached application must get no invocation, or nil.
func (s *Sidecar) unfit() error {
	if !s.config.Detached {
		return nil
	}
	kind, err := s.identifySparingly()
	switch {
	case s.probed.Load() && !s.started.Load():
		return errOutlived
	case kind == sdkNode && !s.spoken.Load():
		return errOrphaned
	case s.spoiled.Load():
		return errSpoiled
	case s.config.Probes && s.unanswered.Load() > 0:
		return errUnanswered
	case s.isFenced():
		return errFenced
	case err != nil:
		return err
	}
	return s.greet()
}

// awaitFit returns nil when the application can take an attempt, or else the completion of that attempt.
func (s *Sidecar) awaitFit() *remote.Completion {
	for began := time.Now(); ; time.Sleep(refusedFirst) {
		err := s.unfit()
		if err == nil {
			return nil
		}
		if c := s.withdrawAfter(began, err); c != nil {
			return c
		}
	}
}

// withdrawAfter returns nil while an attempt should wait for the application. Then it withdraws the offers of the
// process, and returns a completion that leaves the invocation to the next process.
func (s *Sidecar) withdrawAfter(began time.Time, why error) *remote.Completion {
	if !s.config.Detached || (time.Since(began) < absenceMax && !s.withdrawn.Load()) {
		return nil
	}
	s.withdraw(why)
	return &remote.Completion{Lost: "the application is away: " + why.Error(), Unsent: true}
}

func (s *Sidecar) withdraw(why error) {
	if !s.withdrawn.Swap(true) {
		if errors.Is(why, errNotDeployed) {
			s.startup.withdrawn.Store(new(time.Now()))
		}
		s.config.Logger.Error("the application is away: invocations wait for it, or go to other processes", "error", why)
		s.client.Reintroduce()
	}
}
