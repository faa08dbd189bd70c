package pool

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/remote"
	"github.com/holdfast-io/holdfast/internal/remote/session"
)

// place assigns an attempt to a process. It returns a completion if no process offers to run the
// invocation in time.
func (p *Pool) place(ctx context.Context, a *attempt) (*completion, error) {
	i := &a.Invocation
	var until time.Time
	if i.StartBy > 0 && i.IsAwaited() {
		until = i.StartBy.Std()
	}
	var unneeded bool
	assigned := func() bool {
		if a.group.stopped {
			return false
		}
		if i.Kind == remote.InvocationDelete && a.group.placed[i.Target.Key()] == nil {
			unneeded = true // the actor is active in no process
			return true
		}
		return p.assign(a)
	}
	late, err := p.waitFor(ctx, until, assigned)
	for late && err == nil && p.isHeld(a) {
		late, err = p.waitFor(ctx, time.Now().Add(heldAgain), assigned)
	}
	switch {
	case err != nil:
		return nil, err
	case unneeded:
		return &completion{Completion: remote.Completion{Result: remote.Result{Status: 200}}}, nil
	case late:
		return p.notOffered(i), nil
	}
	return nil, nil
}

// notOffered returns the completion of an invocation that no process took in time.
func (p *Pool) notOffered(i *remote.Invocation) *completion {
	p.mu.Lock()
	defer p.mu.Unlock()
	offer := remote.Target{App: i.Target.App, Type: i.Target.Type}
	if !i.Target.IsService() {
		offer.ID = "*"
	}
	if _, ever := p.offered[offer]; ever {
		return refused(408, "no component that offers %s was there for %v", i.Target, i.StartWithin)
	}
	return refused(404, "no component offers %s: none did for %v", i.Target, i.StartWithin)
}

// adopt accepts an attempt that a process has reported. It is called with mu held.
func (p *Pool) adopt(a *attempt) bool {
	for _, s := range p.sessions {
		if u := s.live[a.Token]; u != nil && u.attempt == a.Attempt {
			p.assignTo(a, s)
			return true
		}
	}
	return false
}

// assign assigns an attempt if there is a process for it, whose gate admits it. It
// is called with mu held.
func (p *Pool) assign(a *attempt) bool {
	s := cmp.Or(a.gate, a.asked)
	if s == nil || s.dead || s.goodbye || !a.Invocation.Target.IsService() {
		s = p.choose(a)
	}
	if s == nil || s.expired || !s.admits(a) || !s.allowsTrial(a) {
		return false
	}
	p.assignTo(a, s)
	return true
}

// assignTo assigns an attempt to a process. If the connection is broken, the process
// gets the assignment when it has connected again. It is called with mu held.
func (p *Pool) assignTo(a *attempt, s *Session) {
	a.at = s
	p.attempts[a.Token] = a
	if t := a.Invocation.Target; !t.IsService() {
		a.placement = a.group.place(t, s)
		a.placement.attempts++
	}
	s.sendAssignment(a)
	for _, other := range p.sessions {
		if other.live[a.Token] != nil && other != s {
			other.send(session.FrameStale, a.name())
		}
		other.stopWaiting(a.Token)
	}
}

// choose returns the process for an attempt, or nil if there is none now. It is called with mu
// held.
func (p *Pool) choose(a *attempt) *Session {
	t := a.Invocation.Target
	if m := a.group.placed[t.Key()]; m != nil {
		if p.balance(a, m); m.to != nil {
			a.forgetState() // the deactivation may write it
			return nil
		}
		return m.at
	}
	candidates := p.candidates(a)
	if len(candidates) == 0 {
		return nil
	}
	s := candidates[rand.IntN(len(candidates))]
	if !t.IsService() {
		a.group.place(t, s)
	}
	return s
}

// candidates returns the processes that could make an attempt now. It is called with mu held.
func (p *Pool) candidates(a *attempt) (found []*Session) {
	for _, s := range p.sessions {
		if s.conn != nil && !s.goodbye && !s.expired && s.offers(a.Invocation.Target) && a.group.hasReport(s) {
			found = append(found, s)
		}
	}
	return found
}

// offers reports whether a process can run an invocation of a target.
func (s *Session) offers(t remote.Target) bool {
	if s.dead || s.hello.App != t.App {
		return false
	}
	if t.IsService() {
		return slices.Contains(s.hello.Services, t.Type)
	}
	return slices.Contains(s.hello.Types, t.Type)
}

// Processes returns the last Hello of each process of an application, by session.
func (p *Pool) Processes(app string) map[string]*remote.Hello {
	p.mu.Lock()
	defer p.mu.Unlock()
	found := map[string]*remote.Hello{}
	for name, s := range p.sessions {
		if s.hello.App == app {
			found[name] = s.hello
		}
	}
	return found
}

// Placed returns the keys of the actors that are active in a process, in the log group of a token.
func (p *Pool) Placed(token uint64) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if g := p.groupOf(token); g != nil {
		return slices.Collect(maps.Keys(g.placed))
	}
	return nil
}
