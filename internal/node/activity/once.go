package activity

import (
	"context"
	"errors"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// This file gets the engine's consent for the attempt of a task that runs at most once (docs/design/activities.md#at-most-once).

// consentWaiter gets the refusal of a consent, or nil. It has room for that, because its attempt may have ended.
type consentWaiter chan *msg.Error

// Answer implements msg.Waiter.
func (w consentWaiter) Answer(reply msg.Reply) { w <- reply.Err }

// programContext returns the context for the program.
func (a *attempt) programContext() context.Context {
	if a.run.Task.Once == 0 {
		return &a.ctx
	}
	return program.WithConsent(&a.ctx, a.awaitConsent)
}

// awaitConsent implements program.Consent.
func (a *attempt) awaitConsent() *msg.TaskOutcome {
	answered := make(consentWaiter, 1)
	a.tellEngine(a.run.AskToBegin(answered))
	select {
	case refusal := <-answered:
		if refusal != nil {
			return a.run.Failed(refusal)
		}
		if a.ctx.Err() == nil {
			return nil
		}
	case <-a.ctx.Done():
	}

	// The attempt has ended before its function began. Returning the consent keeps its outcome from becoming unknown.
	a.tellEngine(a.run.ReturnConsent())
	if errors.Is(a.ctx.Err(), context.DeadlineExceeded) {
		return a.run.TimedOut("it could not begin before its deadline")
	}
	return a.fault(msg.CodeCancelled, "activity %s was stopped before it began", a.run.Task.Activity)
}

// tellEngine passes on a heartbeat at once, unless the attempt is silenced. Its context then ends.
func (a *attempt) tellEngine(o *msg.TaskOutcome) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.silenced != everything {
		a.scope.heartbeat(a.run.Partition, o)
	}
}

// declinesRepeat ends an attempt that an earlier process has begun, and returns true for such an attempt. It
// would wait for a slot only to be refused. The caller holds the lock.
func (s *Scope) declinesRepeat(r *msg.TaskRun) bool {
	if r.Task.Once != msg.OnceBegun || r.Ticket != nil {
		return false
	}
	s.done(r.Partition, r.Failed(r.Task.Interrupted()))
	return true
}
