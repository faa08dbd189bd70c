package sidecar

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/remote/hold"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// actor is an actor that is placed at this process.
type actor struct {
	target  remote.Target
	token   uint64 // of its first attempt here, which names its log group
	active  bool   // the application has an instance; guarded by Sidecar.mu, as the next three
	running int    // attempts
	entered int    // attempts that have entered the hold
	used    time.Time

	methods    atomic.Int32 // attempts that have begun to run a method; others wait at the gate, or never start
	activation sync.Mutex   // held while the application creates or forgets the instance
	state      hold.Hold
}

// actorOf returns an actor, or nil if it is not placed here.
func (s *Sidecar) actorOf(t remote.Target) *actor {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.actors[t.Key()]
}

func (s *Sidecar) isActive(a *actor) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return a.active
}

func (s *Sidecar) setActive(a *actor, active bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a.active = active
}

// enterHold makes an attempt a holder of its actor, just before the application gets
// the first request of the attempt. Until then, changes from outside go to the server:
// a change that belongs to an attempt is lost with it. The hold starts with the state
// in the assignment, if that is complete and fresh.
func (s *Sidecar) enterHold(a *attempt) {
	h := &a.actor.state
	h.Lock()
	defer h.Unlock()
	if a.holds {
		return
	}
	a.holds = true
	h.Enter(a)
	if s.noteEntered(a) && a.Whole {
		h.Start(a.State)
	}
}

// suspendHold undoes enterHold for an attempt whose request has not reached the application. The changes in the
// hold came from outside and are acknowledged, so they go to the server: the attempt may yet be given back.
func (s *Sidecar) suspendHold(a *attempt) {
	h := &a.actor.state
	h.Lock()
	defer h.Unlock()
	if a.actor.methods.Load() > 1 {
		return // The changes may be those of an outer method.
	}

	a.holds = false
	changes := h.Leave(a, false)
	h.Forget()

	a.flush()
	for _, c := range changes { // Each has fitted into a request, which all together may not.
		if _, err := (direct{s, a.actor.target}).change(context.Background(), c); err != nil {
			s.config.Logger.Error("a change that came during an activation is dropped", "target", a.actor.target.String(), "key", c.Key, "error", err)
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.recentOf(a.actor.target).changed = true // The state in the assignment of a retry may be older.
}

// leaveHold ends an attempt and adds the changes of the hold to its completion.
func (s *Sidecar) leaveHold(a *attempt, c *remote.Completion) {
	h := &a.actor.state
	h.Lock()
	defer h.Unlock()
	a.end(c)

	// The completion of a nested call also carries the changes of the outer method. If it is refused for
	// its size, those must stay in the hold, and its own must leave the cache.
	c.Changes = h.Pending()
	refused := s.refuseExcess(a, c)
	c.Changes = h.Leave(a, refused || c.Lost != "")

	s.mu.Lock()
	defer s.mu.Unlock()
	a.actor.running--
	a.actor.used = time.Now()
	if len(c.Changes)+len(c.Sends) > 0 {
		r := s.recentOf(a.actor.target)
		r.ended = append(r.ended, remote.Invocation{Target: a.Invocation.Target, Request: a.Invocation.Request, Sequence: a.Invocation.Sequence})
	}
	if a.actor.running == 0 {
		h.Forget()
	}
	if a.Invocation.Kind == remote.InvocationDelete && a.actor.running == 0 {
		delete(s.actors, a.actor.target.Key())
	}
}

// deactivate makes the application forget an instance, and reports whether it has answered. An instance that it
// keeps stays active, or it could become stale. It is called with actor.activation held.
func (s *Sidecar) deactivate(a *actor) (answered bool) {
	began := time.Now()
	stopped := func() bool { return !s.isActive(a) } // the instance has ended with an idle application
	c := s.callBack(callback{method: http.MethodDelete, path: actorPath(a.target), obsolete: stopped, instance: &a.target})
	s.metrics.observe(a.target.Type+":deactivate", time.Since(began))
	kept := c != nil && keepsInstance(&c.Result)
	if c != nil && (kept || c.Lost != "" || c.Result.Status >= 400) && !lacksInstance(&c.Result, a.target) {
		s.errorf("the application failed to deactivate %s: status %d %s%.300s", a.target, c.Result.Status, c.Lost, c.Result.Body)
	}
	if !kept {
		s.setActive(a, false)
	}
	return c != nil && c.Lost == ""
}

// collectActors deactivates actors that no attempt has used since a time.
func (s *Sidecar) collectActors(ctx context.Context, since time.Time) {
	s.mu.Lock()
	var idle []*actor
	for _, a := range s.actors {
		if a.running == 0 && a.used.Before(since) {
			idle = append(idle, a)
		}
	}
	s.mu.Unlock()
	slices.SortFunc(idle, func(a, b *actor) int { return strings.Compare(a.target.Key(), b.target.Key()) })
	for _, a := range idle {
		if ctx.Err() != nil {
			return
		}
		s.collectActor(a, false)
	}
}

// Evict implements worker.Application.
func (s *Sidecar) Evict(e remote.Eviction) {
	switch a := s.actorOf(e.Actor); {
	case a == nil:
		s.client.Inactive(remote.Inactive{Actor: e.Actor, Token: e.Token})
	case e.Stale:
		s.evictStale(a)
	default:
		go s.collectActor(a, true)
	}
}

// collectActor deactivates an actor and gives it back to the server, unless an attempt of it is in
// progress. An eviction gets an answer in any case.
func (s *Sidecar) collectActor(a *actor, evicted bool) {
	a.activation.Lock()
	defer a.activation.Unlock()
	s.mu.Lock()
	idle := a.running == 0 && a.active
	s.mu.Unlock()
	if idle {
		s.deactivate(a)
	}
	if s.isStale() {
		return // the next session discards the instance
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	key := a.target.Key()
	if s.actors[key] == a && a.running == 0 && !a.active {
		delete(s.actors, key)
	}
	if busy := s.actors[key] != nil; !busy || evicted {
		s.client.Inactive(remote.Inactive{Actor: a.target, Token: a.token, Busy: busy})
	}
}
