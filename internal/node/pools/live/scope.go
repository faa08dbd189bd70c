package live

import (
	"slices"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/pools"
)

// Scope is the part of a Hub that one log group uses. It is safe for concurrent use. A nil Scope takes no
// attempts.
type Scope struct {
	hub   *Hub
	group *pools.Group
	now   func() msg.Time
}

// Open adds a log group whose engine has a clock. The callbacks are as those of an activity.Config.
func (h *Hub) Open(k remote.Claim, now func() msg.Time, done, heartbeat func(msg.Partition, *msg.TaskOutcome), identity host.Identity) *Scope {
	h.lock()
	defer h.unlock()
	c := pools.GroupConfig{Groups: 1, Done: done, Heartbeat: heartbeat, Waiter: func(durable func(msg.Reply)) msg.Waiter { return &waiter{h, durable} }}
	c.Place = pools.Placing(h.config.Description.Kinds, identity.Partitions, identity.Owns)
	if h.view != nil { // the claim of a single server is empty
		c.Claim, c.Groups = k, int(h.view.Groups)
	}
	s := &Scope{h, h.table.Open(c), now}
	h.opened = true
	h.sendView()
	return s
}

type waiter struct {
	hub     *Hub
	durable func(msg.Reply)
}

// Answer implements msg.Waiter.
func (w *waiter) Answer(reply msg.Reply) {
	w.hub.lock()
	defer w.hub.unlock()
	w.durable(reply)
}

// Submit takes the attempts that run on workers, and returns the others. It changes the slice.
func (s *Scope) Submit(runs []*msg.TaskRun) (others []*msg.TaskRun) {
	if s == nil || !slices.ContainsFunc(runs, s.takes) {
		return runs
	}
	now, others := s.now(), runs[:0]
	s.hub.lock()
	defer s.hub.unlock()
	for _, r := range runs {
		if s.takes(r) {
			s.group.Submit(r, now)
		} else {
			others = append(others, r)
		}
	}
	s.hub.planWarning()
	return others
}

func (s *Scope) takes(r *msg.TaskRun) bool { return s.hub.table.Takes(r) }

// Interrupt cancels the attempt of a task, and reports whether its activity runs on workers.
func (s *Scope) Interrupt(r *msg.TaskRun) bool {
	if s == nil || !s.takes(r) {
		return false
	}
	s.hub.lock()
	defer s.hub.unlock()
	s.group.Stop(r)
	return true
}

// Explain is pools.Group.Explain.
func (s *Scope) Explain(of msg.Ref, run msg.Index, steps []msg.Pending) {
	if s != nil {
		s.hub.lock()
		defer s.hub.unlock()
		s.group.Explain(of, run, steps)
	}
}

// WaitOf implements deadlock.Runner.
func (s *Scope) WaitOf(attempt msg.Party) []msg.Party {
	if s == nil {
		return nil
	}
	s.hub.lock()
	defer s.hub.unlock()
	return s.group.WaitOf(attempt)
}

// RefuseCalls implements deadlock.Runner.
func (s *Scope) RefuseCalls(attempt msg.Party, err *msg.Error) {
	if s != nil {
		s.hub.lock()
		defer s.hub.unlock()
		s.group.RefuseCalls(attempt, err)
	}
}

// Close ends the scope, which calls no callback afterwards. Attempts continue for the next owner.
func (s *Scope) Close() {
	if s == nil {
		return
	}

	h := s.hub
	h.lock()
	s.group.Close()
	h.sendView()
	alone := h.view == nil
	h.unlock()
	if alone {
		h.Close() // a session with a single server renews the lease
	}
}
