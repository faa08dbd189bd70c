package sidecar

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/remote/worker"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// recent has the recent changes of an actor through this sidecar, which the server or the
// state in the next assignment may not have yet. The sidecar deletes it when the next flow
// enters the actor, because the server has them then, or in forgetRecent. Sidecar.mu
// guards it.
type recent struct {
	ended   []remote.Invocation // whose completions may not be durable: Target, Request and Sequence
	changed bool                // state or reminders, outside of an attempt
	at      time.Time           // of the last change of this struct
}

// recentOf returns the recent of an actor. It is called with mu held.
func (s *Sidecar) recentOf(t remote.Target) *recent {
	r := s.recent[t.Key()]
	if r == nil {
		r = &recent{}
		s.recent[t.Key()] = r
	}
	r.at = time.Now()
	return r
}

// forgetRecent forgets old changes, unless an attempt with an older state may still wait for the application.
func (s *Sidecar) forgetRecent(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, r := range s.recent {
		if a := s.actors[key]; r.changed && a != nil && a.running > 0 {
			continue
		}
		if now.Sub(r.at) > worker.KeptFor {
			delete(s.recent, key)
		}
	}
}

// noteChanged notes that the server has changed state or reminders of an actor outside of
// an attempt. An attempt in progress reads everything again. The next attempt does not use the
// state in its assignment.
func (s *Sidecar) noteChanged(t remote.Target) {
	if a := s.actorOf(t); a != nil {
		a.state.Lock()
		defer a.state.Unlock()
		a.state.Refresh()
		if a.state.IsHeld() {
			return
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recentOf(t).changed = true
}

// noteEntered notes that an attempt has entered its actor. It reports whether the state
// in its assignment is the newest: the attempt is the first of its flow to enter, and
// the state was not changed outside of an attempt.
func (s *Sidecar) noteEntered(a *attempt) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	first := a.first && a.actor.entered == a.before
	a.actor.entered++
	if !first {
		return false
	}
	key := a.actor.target.Key()
	r := s.recent[key]
	delete(s.recent, key)
	return r == nil || !r.changed
}

// waitDurable waits until the completions of all attempts of an actor are durable that
// have ended here.
func (s *Sidecar) waitDurable(ctx context.Context, t remote.Target) error {
	for {
		i, ok := s.firstEnded(t)
		if !ok {
			return nil
		}
		if _, err := (direct{s, t}).request(ctx, &remote.Request{Kind: remote.RequestEnded, Invocation: &i}); err != nil {
			return err
		}
		s.Durable(&i)
	}
}

// firstEnded returns the first invocation of an actor whose completion may not be
// durable.
func (s *Sidecar) firstEnded(t remote.Target) (remote.Invocation, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.recent[t.Key()]
	if r == nil || len(r.ended) == 0 {
		return remote.Invocation{}, false
	}
	return r.ended[0], true
}

// forgetEnded forgets an invocation whose completion is durable. It is called with mu
// held.
func (s *Sidecar) forgetEnded(i *remote.Invocation) {
	r := s.recent[i.Target.Key()]
	if r == nil {
		return
	}
	r.ended = slices.DeleteFunc(r.ended, func(e remote.Invocation) bool { return e.Request == i.Request && e.Sequence == i.Sequence })
	if len(r.ended) == 0 && !r.changed {
		delete(s.recent, i.Target.Key())
	}
}
