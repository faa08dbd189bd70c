package engine

import "github.com/holdfast-io/holdfast/internal/msg"

// This file gets and gives up the permits for an invocation of a service with a limit. Only an attempt can read the limits, so it ends
// with a claim in place of calling the service. The run then waits like any queued run, and its first turn after the grant starts the
// next attempt. See docs/design/service-limits.md#limits-are-queues and docs/design/service-limits.md#two-limits.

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

// The functions below tell the queue of a service about the invocations that the limit of their handler has accepted. Its debounce and
// its backlog would otherwise see them only one at a time. See docs/design/service-limits.md#two-limits.

// atService returns the ticket of a handler's limit, addressed to the queue of the service.
func (t *ticket) atService() *msg.Ticket {
	service, _, _ := msg.ParseServiceQueue(t.Queue)
	return &msg.Ticket{Name: t.Name, Claim: msg.Claim{Queue: msg.ServiceQueue(service, "")}}
}

// announce adds the announcement to the record that confirms the first of two tickets. Any earlier, an invocation
// could supersede another one and then be refused itself.
func (k *ticketBook) announce(r *msg.Record, i *instance, t *ticket, answer *msg.Note) {
	if !t.First || !t.Unconfirmed {
		return
	}
	note := msg.Note{Key: t.Key, Affinity: k.affinityOf(i), Since: i.workflow().StartedAt,
		Bounded: answer.Bounded, Work: answer.Work, Unique: answer.Unique || answer.Work == ""}
	k.tellQueue(r, t.atService(), msg.QueueAnnounce, note, i.askMarks(&note))
}

// retract ends the announcement of a ticket that a record deletes, if it has one.
func (k *ticketBook) retract(r *msg.Record, t *ticket) {
	if t.First && !t.Again && !t.Unconfirmed {
		k.tellQueue(r, t.atService(), msg.QueueRetract, msg.Note{}, msg.Marks{})
	}
}

// writeRefused writes the end of a refused ticket. Its own queue still has it if the refusal is of its announcement.
func (k *ticketBook) writeRefused(r *msg.Record, t *ticket, by msg.Ref) {
	if t.First && by.Key != t.Queue {
		k.writeRelease(r, t)
	} else {
		k.writeEnd(r, t)
	}
}

// The functions below let an invocation that waits for its service give the permit of its handler to a callee, whose caller may hold
// the service's permit. The invocation keeps its place in both queues. See docs/design/service-limits.md#callees.

// canSpare reports whether an invocation has done no work under a permit of its handler, which may be nil.
// It has if the service got its limit later.
func (i *instance) canSpare(t *ticket) bool {
	return t != nil && (!hasCommands(i.workflow()) || t.Again || t.TellAfter > 0)
}

// offers reports whether an invocation would give a permit back now.
func (i *instance) offers(t *ticket) bool {
	return t == i.keptTicket() && t.Granted && i.workflow().Queued && i.canSpare(t)
}

// recalledTicket returns the ticket whose permit an invocation has given back while it waits for its service, or nil.
func (i *instance) recalledTicket() *ticket {
	if t := i.keptTicket(); t != nil && !t.Granted {
		return t
	}
	return nil
}

// recalls reports whether the queue of a run recalls permits for it.
func (i *instance) recalls() bool {
	t := i.runTicket()
	return t != nil && t.isOfCallee()
}

func (t *ticket) isOfCallee() bool {
	return t.Priority == msg.PriorityCallee && msg.IsServiceQueue(t.Queue)
}

// offer writes into a record that the holder of a permit waits for its service. The ticket may be nil.
func (k *ticketBook) offer(r *msg.Record, i *instance, t *ticket) {
	if i.canSpare(t) {
		k.tellQueue(r, &t.Ticket, msg.QueueOffer, msg.Note{Key: t.Key, Affinity: k.affinityOf(i)}, msg.Marks{})
	}
}

// consuming returns a record that consumes the message of a queue.
func (q permits) consuming(m *msg.Message) *msg.Record {
	r := q.p.tickets.ticketRecord(m.Target)
	r.Consumed = append(r.Consumed, m.ID)
	return r
}

// answerRecall gives a permit back and asks for it again, unless the invocation has got that of its service meanwhile.
func (q permits) answerRecall(t *ticket, recall *msg.Message) {
	k, r := &q.p.tickets, q.consuming(recall)
	if !q.i.offers(t) {
		k.tellQueue(r, &t.Ticket, msg.QueueInUse, msg.Note{Key: t.Key}, msg.Marks{})
		q.p.commit(r)
		return
	}
	r.Tickets = append(r.Tickets, msg.Ticket{Name: t.Name, Claim: t.Claim, First: true, Again: true})
	k.tellQueue(r, &t.Ticket, msg.QueueRelease, msg.Note{}, msg.Marks{})
	k.tellQueue(r, &t.Ticket, msg.QueueAsk, msg.Note{Key: t.Key, Affinity: k.affinityOf(q.i), Since: q.i.workflow().StartedAt, Again: true}, msg.Marks{})
	q.p.commit(r)
}

// regain takes the grant of a recalled ticket, whose invocation still waits for its service.
func (q permits) regain(t *ticket, grant *msg.Message, note *msg.Note) {
	if q.i.workflow().Paused {
		q.decline(t, grant)
		return
	}
	next := t.Ticket
	next.Granted, next.TellAfter = true, note.TellAfter
	r := q.consuming(grant)
	r.Tickets = append(r.Tickets, next)
	q.p.tickets.offer(r, q.i, t)
	q.p.commit(r)
}

// decline releases one of two tickets as soon as it is granted. The invocation goes on waiting for the other one.
func (q permits) decline(t *ticket, grant *msg.Message) {
	r := q.consuming(grant)
	t.began = 0
	q.p.tickets.writeRelease(r, t)
	q.p.commit(r)
}
