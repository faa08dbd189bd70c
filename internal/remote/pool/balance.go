package pool

import (
	"cmp"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/remote"
	"github.com/holdfast-io/holdfast/internal/remote/session"
)

// This file moves actors from processes that have many to those that have few. An actor moves
// between two flows, so idle actors cost nothing. Pool.mu guards all of it.

// placement is the process of an active actor.
type placement struct {
	kind     string // the type of the actor
	at       *Session
	to       *Session // gets the actor when at has deactivated it; nil: the actor stays
	attempts int      // in progress
	checked  msg.Time // when the actor was placed, or balance has looked at it
}

// count adds to the load of the process that has the actor, or will have it.
func (m *placement) count(by int) { cmp.Or(m.to, m.at).load[m.kind] += by }

// moveTo sets the next process of the actor; nil: it stays.
func (m *placement) moveTo(s *Session) {
	m.count(-1)
	m.to = s
	m.count(1)
}

// place places an actor at a process.
func (g *group) place(t remote.Target, s *Session) *placement {
	key := t.Key()
	if m := g.placed[key]; m != nil && m.at == s {
		return m
	}
	g.unplace(key)
	m := &placement{kind: t.Type, at: s, checked: s.pool.now()}
	m.count(1)
	g.placed[key] = m
	return m
}

func (g *group) unplace(key string) {
	if m := g.placed[key]; m != nil {
		m.count(-1)
		delete(g.placed, key)
	}
}

const (
	// balanceEvery is the least time between two moves of an actor. A move costs a deactivation,
	// an activation and a read of the state.
	balanceEvery = msg.Time(time.Second)
	// slackPart is the part by which a process may have more actors than another one: a quarter.
	// Actors come and go, and equal numbers would keep some moving all the time.
	slackPart = 4
)

// balance asks the process of an actor to deactivate it before an attempt, if another process has
// far fewer actors of the type. A tail call stays with the instance of its caller.
func (p *Pool) balance(a *attempt, m *placement) {
	i := &a.Invocation
	if !m.at.balances || m.to != nil || m.attempts > 0 || i.Sequence > 0 || i.Kind == remote.InvocationDelete || p.now()-m.checked < balanceEvery {
		return
	}
	m.checked = p.now()
	least := m.at
	for _, s := range p.candidates(a) {
		if s.balances && s.load[m.kind] < least.load[m.kind] {
			least = s
		}
	}
	if few := least.load[m.kind]; m.at.load[m.kind] > few+1+few/slackPart && p.isComplete(a.group) {
		m.moveTo(least)
		m.at.send(session.FrameEviction, &remote.Eviction{Actor: i.Target, Token: a.Token})
	}
}

// handleInactive frees an actor that a process has deactivated, or completes its move.
func (s *Session) handleInactive(i *remote.Inactive) {
	g := s.pool.groupOf(i.Token)
	if g == nil {
		return
	}
	m := g.placed[i.Actor.Key()]
	if m == nil || m.at != s {
		return
	}
	if m.to != nil {
		defer s.pool.wake()
	}
	switch {
	case i.Busy || m.attempts > 0:
		m.moveTo(nil)
	case m.to != nil && m.to.conn != nil:
		g.place(i.Actor, m.to)
	default:
		g.unplace(i.Actor.Key())
	}
}
