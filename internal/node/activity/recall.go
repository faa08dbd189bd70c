package activity

import "github.com/holdfast-io/holdfast/internal/msg"

// Recall ends the context of a task's attempt, which still has its outcome when it returns. An attempt that
// waits is dropped, and has its outcome at once. Without such an attempt, Recall does nothing.
func (p *Pool) Recall(task msg.TaskID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.attempts[task].noteCancelRequest()
	p.recall(task)
}

// RecallWaiting is Recall, but leaves an attempt alone that has begun.
func (p *Pool) RecallWaiting(task msg.TaskID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if a := p.attempts[task]; a != nil && a.state == stateWaiting {
		p.recall(task)
	}
}

// recall is Recall for a caller that holds the lock.
func (p *Pool) recall(task msg.TaskID) {
	switch a := p.attempts[task]; {
	case a == nil:
	case a.state == stateWaiting:
		p.interrupt(a)
		a.scope.done(a.run.Partition, a.run.Stopped(msg.ImpactNone))
	case a.state == stateRunning:
		a.interrupted = true
		a.ctx.cancel()
	}
}

// Recall is Pool.Recall.
func (s *Scope) Recall(task msg.TaskID) { s.pool.Recall(task) }

// RecallWaiting is Pool.RecallWaiting.
func (s *Scope) RecallWaiting(task msg.TaskID) { s.pool.RecallWaiting(task) }
