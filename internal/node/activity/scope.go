package activity

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// Scope is the part of a pool that one log group uses. All scopes share the limits of their
// pool. It is safe for concurrent use.
type Scope struct {
	// Unrepeatable keeps a stop from ending attempts at a heartbeat, although their tasks lack msg.Once. Set it before Submit.
	Unrepeatable bool

	pool            *Pool
	done, heartbeat func(msg.Partition, *msg.TaskOutcome)
	empty           chan struct{} // closed when the scope is closed and has no attempts
	hold            atomic.Pointer[scopeHold]

	// Under the pool's lock.
	attempts int // in Pool.attempts
	closed   bool
}

// NewScope returns a scope with its own Config.Done and Config.Heartbeat.
func (p *Pool) NewScope(done, heartbeat func(msg.Partition, *msg.TaskOutcome)) *Scope {
	return &Scope{pool: p, done: done, heartbeat: heartbeat, empty: make(chan struct{})}
}

// Submit is Pool.Submit for attempts of the scope.
func (s *Scope) Submit(runs []*msg.TaskRun) {
	p := s.pool
	if len(runs) == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || s.closed {
		return
	}
	for _, r := range runs {
		if s.declines(r) || s.declinesRepeat(r) || s.holds(r) {
			continue
		}
		p.interrupt(p.attempts[r.ID()])
		p.queue(s, r)
		if r.Recalled { // it was held back until now, and must not begin
			p.recall(r.ID())
		}
	}
	p.wake()
}

// Interrupt is Pool.Interrupt.
func (s *Scope) Interrupt(task msg.TaskID) { s.pool.Interrupt(task) }

// LacksRoom is Pool.LacksRoom.
func (s *Scope) LacksRoom(task msg.TaskID) bool { return s.pool.LacksRoom(task) }

// RunningFor is Pool.RunningFor.
func (s *Scope) RunningFor(task msg.TaskID) (time.Duration, bool) { return s.pool.RunningFor(task) }

// Idle reports whether no attempt of the scope waits or runs.
func (s *Scope) Idle() bool {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	return s.attempts == 0
}

// Close drops waiting and endless attempts, and lets others run until ctx ends. Then it interrupts them, and
// returns an error if there were any. Call it once.
func (s *Scope) Close(ctx context.Context) error {
	p := s.pool
	p.mu.Lock()
	s.closed = true
	s.noteEmpty()
	s.interrupt(func(a *attempt) bool { return a.state == stateWaiting || a.isEndless() })
	p.mu.Unlock()
	select {
	case <-s.empty:
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	left := s.attempts
	if left == 0 {
		return nil
	}
	s.interruptAll()
	return fmt.Errorf("stop with %d unfinished activities: the next owner repeats those that may run twice, and fails the others", left)
}

// isEndless reports whether an attempt is the read of a source, the stream to a service, or a request to another
// application. These stay open while they are idle, and the next attempt continues from the log, so no Close waits for them.
func (a *attempt) isEndless() bool {
	name := a.run.Task.Activity
	return a.run.Target.Kind == msg.SourceKind || a.line.remote && (name == invoke.Activity || a.pool.passesOn(a.run))
}

// interrupt interrupts some attempts of the scope. The caller holds the lock.
func (s *Scope) interrupt(chosen func(*attempt) bool) {
	for _, a := range s.pool.attempts {
		if a.scope == s && chosen(a) {
			s.pool.interrupt(a)
		}
	}
}

// noteEmpty closes empty if the scope is closed and has no attempts. The caller holds the lock.
func (s *Scope) noteEmpty() {
	if s.closed && s.attempts == 0 {
		close(s.empty)
	}
}
