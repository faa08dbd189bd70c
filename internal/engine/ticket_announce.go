package engine

import "github.com/holdfast-io/holdfast/internal/msg"

// This file tells the queue of a service about the invocations that the limit of their handler has accepted. Its debounce
// and its backlog would otherwise see them only one at a time. See docs/adr/0184.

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
