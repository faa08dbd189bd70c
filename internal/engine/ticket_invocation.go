package engine

import "github.com/holdfast-io/holdfast/internal/msg"

// This file gets the permits for an invocation of a service with a limit. Only an attempt can read the limits, so it
// ends with a claim in place of calling the service. The run then waits like any queued run, and its first turn after
// the grant starts the next attempt. See docs/adr/0151 and 0184.

// hasCommands reports whether the service has answered an invocation. See invoke.AttributeDeployment.
func hasCommands(w *msg.Workflow) bool { return msg.HeaderOf(w.Attributes, "deployment") != "" }

// otherOfRun returns the ticket that a run has beside one, or nil. Only an invocation has two, and it has none for tasks.
func (all *tickets) otherOfRun(t *ticket) *ticket {
	if !msg.IsServiceQueue(t.Queue) {
		return nil
	}
	for other := range all.All() {
		if other != t && other.isOfRun() {
			return other
		}
	}
	return nil
}

// keptTicket returns the ticket of its handler's limit that an invocation has beside its newest one, or nil.
func (i *instance) keptTicket() *ticket {
	if t := i.runTicket(); t != nil {
		return i.owned.tickets.otherOfRun(t)
	}
	return nil
}

// runTickets returns the tickets of a run, the older one first. Each may be nil.
func (i *instance) runTickets() [2]*ticket { return [2]*ticket{i.keptTicket(), i.runTicket()} }

// heldPermits returns the queues that have granted the tickets of an invocation, for its attempts. The instance may be nil.
func (i *instance) heldPermits() (queues []string) {
	for _, t := range i.runTickets() {
		if t != nil && t.Granted && i.kind.isForeign() {
			queues = append(queues, t.Queue)
		}
	}
	return queues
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
func (a activity) askForInvocation(claim *msg.LimitClaim) {
	p, i := a.p, a.i
	p.queueInbox(i)
	p.stopTurn(i) // its outcome would be taken for a claim

	w := *i.workflow()
	if w.Cancelling && !hasCommands(&w) { // it has nothing to compensate
		p.stopRun(i, stop{status: msg.WorkflowCancelled, err: cancelledError(i.ref), by: w.LineageOrZero().CancelledBy}, nil)
		p.startNext(i)
		return
	}

	r := p.recordOf(i)
	accepted := p.tickets.makeWayFor(r, i, claim)
	again := accepted || hasCommands(&w) || w.GaveWay || w.LineageOrZero().Earlier > 0
	t := msg.Ticket{Claim: msg.Claim{Queue: claim.Queue, Key: claim.Tenant}, Unconfirmed: !again}
	switch {
	case claim.Order == msg.ClaimFirst:
		t.First = true
		t.Again = again
	case claim.Order == msg.ClaimSecond && again: // otherwise the offer follows msg.PermitAccept
		p.tickets.offer(r, i, i.runTicket())
	case claim.Order == msg.ClaimCallee:
		t.Priority = msg.PriorityCallee
	}

	note := msg.Note{Since: w.StartedAt, Again: again, Bounded: claim.Bounded, Work: claim.Work, Unique: claim.Unique}
	note.Second = claim.Order == msg.ClaimSecond
	p.tickets.writeTicket(r, i, t, note)

	w.Queued = true
	r.Workflow = &w
	a.endIn(r, nil)
}

// makeWayFor releases the permits that an invocation must not hold while it waits for a claim: all take that of the
// handler first, so that no two wait for each other. It reports whether other limits than the present ones have
// accepted the invocation, which no queue may then refuse.
func (k *ticketBook) makeWayFor(r *msg.Record, i *instance, claim *msg.LimitClaim) (accepted bool) {
	if t := i.runTicket(); t != nil && claim.Order == msg.ClaimSecond {
		k.timers.Disarm(t.timer) // the work has not begun
		t.timer = nil
		return !t.First || t.Again
	}
	for _, t := range i.runTickets() {
		if t != nil {
			k.writeRelease(r, t)
			accepted = true
		}
	}
	return accepted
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
	case t.First && t == i.runTicket(): // the attempt only asks for the second permit
	case t.timer == nil: // the attempt begins after this record, and its handler may be silent for long
		t.timer = k.timers.Arm(k.now.Add(t.TellAfter), func(*Partition) {
			t.timer = nil
			if t.TellAfter > 0 {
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
