package activity

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file lets a stop or a move wait for attempts, and ends those that lose nothing by it
// (docs/design/shutdown.md#the-three-phases-of-a-stop).

// scopeHold is a call of Scope.Hold.
type scopeHold struct {
	covers func(*msg.TaskRun) bool
	wait   time.Duration
}

// Hold drops the covered attempts that have not begun, now and later. The caller then waits up to a time for the
// running ones, as with Config.StopWait.
func (s *Scope) Hold(covers func(*msg.TaskRun) bool, wait time.Duration) {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	s.hold.Store(&scopeHold{covers, wait})
	s.interrupt(func(a *attempt) bool { return a.state == stateWaiting && covers(a.run) })
}

// holds reports whether Hold applies to an attempt.
func (s *Scope) holds(r *msg.TaskRun) bool {
	h := s.hold.Load()
	return h != nil && h.covers(r)
}

// Running returns the chosen attempts that have begun, and whose outcomes are still to be passed on. It leaves out
// those that were interrupted or left behind.
func (s *Scope) Running(chosen func(*msg.TaskRun) bool) (runs []*msg.TaskRun) {
	p := s.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.lines {
		for a := range l.running.All() {
			if a.known && a.scope == s && chosen(a.run) {
				runs = append(runs, a.run)
			}
		}
	}
	return runs
}

// Scope returns the scope of the attempts from Submit.
func (p *Pool) Scope() *Scope { return p.own }

// stopWait returns the time for which a stop or a move waits for the attempt, or 0 if none does.
func (a *attempt) stopWait() time.Duration {
	switch {
	case a.scope.holds(a.run):
		return a.scope.hold.Load().wait
	case a.pool.config.StopWait != nil:
		return a.pool.config.StopWait(a.run)
	}
	return 0
}

// endIfLong cancels a long attempt at a heartbeat, from which the next one resumes. Even a success is dropped then,
// because a function that returns early may report a part of its work as the result. The caller holds the attempt's lock.
func (a *attempt) endIfLong(detail msg.Payload) {
	wait := a.stopWait()
	unrepeatable := a.run.Task.Once != 0 || a.scope.Unrepeatable
	if wait == 0 || unrepeatable {
		return
	}
	// All work of a refused attempt is repeated from here on, so it might as well end.
	if r := &a.ctx.resumption; !r.IsRefused() && !r.IsLong(a.pool.config.Now().Sub(a.called), wait) {
		return
	}

	a.cutoff = &cutoff{at: time.Now(), detail: detail.Body}
	a.silenceLocked(outcomes)
	a.ctx.cancel()
}
