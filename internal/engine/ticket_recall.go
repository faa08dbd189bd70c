package engine

import "github.com/holdfast-io/holdfast/internal/msg"

// This file lets an invocation that waits for its service give the permit of its handler to a callee, whose caller
// may hold the service's permit. The invocation keeps its place in both queues. See docs/adr/0191.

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
