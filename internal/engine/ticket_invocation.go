package engine

import (
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file gets a permit for an invocation of a service with a limit. Only an attempt can read the limits, so it
// ends with a claim in place of calling the service. The run then waits like any queued run, and its first turn after
// the grant starts the next attempt. See docs/adr/0151.

// hasCommands reports whether the service has answered an invocation. See invoke.AttributeDeployment.
func hasCommands(w *msg.Workflow) bool { return msg.HeaderOf(w.Attributes, "deployment") != "" }

// heldPermit returns a copy of the granted ticket of an invocation, for its attempts, or nil.
func (i *instance) heldPermit() *msg.Ticket {
	if t := i.runTicket(); t != nil && t.Granted && i.kind.isForeign() {
		return new(t.Ticket)
	}
	return nil
}

// stepTaskOrClaim processes the outcome of an attempt, which may be a claim.
func stepTaskOrClaim(p *Partition, c *msg.Command) {
	claim := msg.ClaimIn(c.Task.Output)
	if claim == nil || !p.kinds[c.Task.Target.Kind].isForeign() {
		p.stepAwaitedTask(c)
		return
	}
	if a, ok := p.runningTask(c.Task); ok { // it has run on this node, so its outcome has no waiter
		a.running = false
		p.forgetAttempts(a.fingerprint())
		a.askForInvocation(claim)
	}
}

// askForInvocation ends a task whose attempt has returned a claim, and writes the ticket of its run.
func (a activity) askForInvocation(claim *msg.Claim) {
	p, i := a.p, a.i
	p.queueInbox(i)
	p.stopTurn(i) // its outcome would be taken for a claim
	w := *i.workflow()
	if w.Cancelling && !hasCommands(&w) { // it has nothing to compensate
		p.stopRun(i, stop{status: msg.WorkflowCancelled, err: cancelledError(i.ref), by: w.LineageOrZero().CancelledBy}, nil)
		p.startNext(i)
		return
	}
	r, held := p.recordOf(i), i.runTicket()
	if held != nil { // of the limit that applied before
		p.tickets.writeRelease(r, held)
	}
	note := msg.Note{Since: w.StartedAt, Again: hasCommands(&w) || held != nil || w.GaveWay || w.LineageOrZero().Earlier > 0}
	p.tickets.writeTicket(r, i, msg.Ticket{Claim: *claim, Unconfirmed: !note.Again}, note)
	w.Queued = true
	r.Workflow = &w
	a.endIn(r, nil)
}

// settleInvocation is settleRun for an invocation that continues with a permit. A paused one gives the permit
// back once no attempt runs, and asks again before its next one.
func (k *ticketBook) settleInvocation(r *msg.Record, i *instance, t *ticket) {
	w := i.workflow()
	if r.Workflow != nil {
		w = r.Workflow
	}
	switch {
	case w.Paused && !i.runsAttempt():
		k.writeRelease(r, t)
	case t.TellAfter == 0 || !appendsEntry(r):
	case len(r.Tasks) == 0: // the service has answered
		k.writeBegan(r, t)
	case t.timer == nil: // the attempt begins after this record, and its handler may be silent for long
		t.timer = k.timers.Arm(k.now.Add(t.TellAfter), func(*Partition) {
			if t.timer = nil; t.TellAfter > 0 {
				late := k.ticketRecord(i.ref)
				t.began = k.now
				k.writeBegan(late, t)
				k.log.commit(late)
			}
		})
	}
}

// runsAttempt reports whether an attempt of the instance has no outcome yet.
func (i *instance) runsAttempt() bool {
	for t := range i.owned.tasks.All() {
		if t.running {
			return true
		}
	}
	return false
}
