package engine

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/channel"
	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/engine/ordered"
	"github.com/holdfast-io/holdfast/internal/engine/timers"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps the tickets with which attempts (ticket_task.go) and runs (ticket_run.go) ask
// queues for permits. See docs/design/queues.md#tickets-and-permits.

// ticket is a ticket of an instance. Its embedded fields are durable.
//
// Invariants:
//
//  1. The record that adds a ticket sends msg.QueueAsk. The record that deletes it sends
//     msg.QueueRelease, or consumes a refusal. So a queue keeps no ticket that no instance has.
//  2. The tickets of a run end in the record that ends the run.
//  3. The ticket of an attempt is wanted by its task, or in use, or has a timer that releases it.
//     Recover restores that from the tasks and tickets alone.
type ticket struct {
	msg.Ticket

	task   *task     // that wants the permit; nil once the ticket is spent, and for a run
	weight int       // of its key, as in the grant. It is not stored: an inherited attempt waits for no slot
	inUse  bool      // a runner has the attempt, and has not reported its end
	began  msg.Time  // the function began no later than this; 0: it has not begun
	hold   msg.Time  // of an inherited attempt, or the pause of a remote outbox: the permit is not released earlier
	endAt  msg.Index // of the record that deletes it, while that is written
	timer  *timer    // of the release; of a run: of its deadline
}

// shown returns a copy of a ticket that waits, or nil. The ticket may be nil.
func (t *ticket) shown() *msg.Ticket {
	if t == nil || t.Granted {
		return nil
	}
	return new(t.Ticket)
}

func (t *ticket) isOfRun() bool { return t.Task == msg.TaskName{} }

// tickets holds the tickets of an instance.
type tickets struct {
	ordered.Table[msg.TicketName, *ticket]
	run    *ticket        // the newest one of the run; may be nil. An invocation may hold an older one
	starts []waitingStart // volatile: submitted starts whose replies wait for the queue
}

// ensureTickets returns the tickets of the instance, which it creates if there are none.
func (i *instance) ensureTickets() *tickets {
	o := i.ensureOwned()
	if o.tickets == nil {
		o.tickets = new(tickets)
	}
	return o.tickets
}

// hasTickets reports whether the instance, which may be nil, has a ticket.
func (i *instance) hasTickets() bool {
	return i != nil && i.owned != nil && i.owned.tickets != nil && i.owned.tickets.Len() > 0
}

// ticket returns a ticket of the instance, or nil. The instance may be nil.
func (i *instance) ticket(name msg.TicketName) *ticket {
	if !i.hasTickets() {
		return nil
	}
	return i.owned.tickets.Get(name)
}

// hasWaitingStarts reports whether a submitted start waits for the queue of the instance.
func (i *instance) hasWaitingStarts() bool {
	return i.owned != nil && i.owned.tickets != nil && len(i.owned.tickets.starts) > 0
}

// disarmTickets stops the timers of the tickets of an instance that leaves memory.
func (i *instance) disarmTickets(set *timers.Set[*Partition]) {
	for _, t := range i.allTickets() {
		set.Disarm(t.timer)
	}
}

// allTickets returns the tickets of the instance, oldest first.
func (i *instance) allTickets() []*ticket {
	if !i.hasTickets() {
		return nil
	}
	return slices.Collect(i.owned.tickets.All())
}

// ticketBook writes the asks and releases of tickets into records, and so keeps invariant 1 of ticket. It decides
// nothing about runs and attempts, and sees only these fields of the partition.
type ticketBook struct {
	*present
	count    *int // of all tickets, also outside of memory
	channels *channel.Table
	locks    *lock.Table // for the partition of a queue
	timers   *timers.Set[*Partition]
	log      interface {
		record(msg.RecordKind) *msg.Record
		commit(*msg.Record)
	}
}

// permits is an instance with its partition. It lets the run and the attempts of the instance begin, wait or end by
// the answers of queues, and so keeps invariants 2 and 3 of ticket.
type permits struct {
	p *Partition
	i *instance // nil if a message or report names one that does not exist
}

// setTicket stores a ticket, or its new value.
func (k *ticketBook) setTicket(i *instance, value msg.Ticket) {
	all := i.ensureTickets()
	t := all.Get(value.Name)
	if t == nil {
		t = new(ticket)
		all.Put(value.Name, t)
		*k.count++
	}
	t.Ticket = value
	if t.isOfRun() && (all.run == nil || all.run.Name.Run < t.Name.Run) {
		all.run = t
	}
}

// endTicket deletes a ticket.
func (f folding) endTicket(name msg.TicketName) {
	t := f.i.ticket(name)
	if t == nil {
		return
	}

	all := f.i.owned.tickets
	all.Remove(name)
	*f.p.tickets.count--
	f.p.timers.Disarm(t.timer)
	t.task = nil
	if all.run == t {
		all.run = all.otherOfRun(t)
	}
	if all.Len() == 0 && len(all.starts) == 0 {
		f.i.owned.tickets = nil
	}
}

// settleTickets adds to a record the tickets of the attempts that it makes due, and the releases of those
// whose work it ends. Commit calls it for each record that may need it, so no way to end work can forget.
func (q permits) settleTickets(r *msg.Record) {
	p, i := q.p, q.i
	if i.hasTickets() {
		p.tickets.settleRun(r, i)
		for _, name := range r.TasksEnded {
			p.tickets.releaseEnded(r, i, i.task(name))
		}
	}

	for n := range r.Tasks {
		next := activity{&task{Task: r.Tasks[n]}, i, p}
		if known := i.task(next.Name()); next.Claim != nil && (known == nil || known.Attempt != next.Attempt) {
			p.tickets.releaseEnded(r, i, known)
			if next.isReady() {
				next.writeAsk(r)
			}
		}
	}
}

// concernsTickets reports whether a record may need settleTickets.
func (k *ticketBook) concernsTickets(r *msg.Record) bool {
	return (*k.count > 0 && changesInstance(r)) || slices.ContainsFunc(r.Tasks, func(t msg.Task) bool { return t.Claim != nil })
}

// writeTicket writes a new ticket and its message into a record. The record has to be the next one.
func (k *ticketBook) writeTicket(r *msg.Record, i *instance, t msg.Ticket, note msg.Note) {
	t.Name = msg.TicketName{Run: k.index + 1, Step: msg.StepNumber(len(r.Tickets))}
	note.Affinity = k.affinityOf(i)
	note.Key = t.Key
	note.Priority = t.Priority
	note.Activity = t.Activity
	note.Confirm = t.Unconfirmed
	r.Tickets = append(r.Tickets, t)
	k.tellQueue(r, &t, msg.QueueAsk, note, i.askMarks(&note))
}

// affinityOf returns msg.Note.Affinity for an instance.
func (k *ticketBook) affinityOf(i *instance) string { return k.locks.Affinity(i.ref.Kind) }

// writeEnd writes into a record that a ticket is deleted. It reports false if the record says so already.
func (k *ticketBook) writeEnd(r *msg.Record, t *ticket) bool {
	if t.endAt > k.index {
		return false
	}
	t.endAt = k.index + 1
	r.Released = append(r.Released, t.Name)
	k.retract(r, t)
	return true
}

// writeRelease writes the end of a ticket and its message into a record.
func (k *ticketBook) writeRelease(r *msg.Record, t *ticket) {
	if !k.writeEnd(r, t) || (!t.Granted && invariant.Mutated(invariant.KeepWaitingTicket)) {
		return
	}
	k.tellQueue(r, &t.Ticket, msg.QueueRelease, k.useOf(t), msg.Marks{})
}

// useOf returns a note that says when the work of a ticket began.
func (k *ticketBook) useOf(t *ticket) msg.Note {
	if t.began == 0 || invariant.Mutated(invariant.ForgetStart) {
		return msg.Note{}
	}
	return msg.Note{Began: true, Ago: time.Duration(max(k.now-t.began, 0))}
}

// tellQueue writes a message about a ticket of the record's instance into the record.
func (k *ticketBook) tellQueue(r *msg.Record, t *msg.Ticket, handler string, note msg.Note, marks msg.Marks) {
	queue := msg.Ref{Namespace: r.Instance.Namespace, Kind: msg.QueueKind, Key: t.Queue}
	note.Name = t.Name
	k.channels.Send(r, &msg.Message{Kind: msg.MessageSend, Sender: r.Instance, Target: queue, Handler: handler, Payload: note.Payload(), Marks: marks},
		k.locks.Place(queue, ""))
}

// ticketRecord returns a record about the tickets of an instance. It is no turn, and does not count for the TTL.
func (k *ticketBook) ticketRecord(ref msg.Ref) *msg.Record {
	r := k.log.record(msg.RecordAttempt)
	r.Instance = ref
	return r
}

// receivePermit processes the answer of a queue at once, also at a parked instance. It ignores one for a
// ticket that was released.
func (q permits) receivePermit(m *msg.Message) {
	p, i := q.p, q.i
	note, err := msg.DecodeNote(m.Payload.Body)
	invariant.Check(err == nil, "message of %s to %s: %v", m.Sender, m.Target, err)

	switch t := i.ticket(note.Name); {
	case t != nil && m.Handler == msg.PermitRecall:
		q.answerRecall(t, m)
	case t != nil && m.Handler == msg.PermitGrant && t == i.keptTicket():
		q.regain(t, m, &note)
	case t == nil, t.First && t.Granted, t == i.keptTicket(): // the queue of the service repeats its refusal for the second ticket
		p.commit(q.consuming(m))
	case t == i.owned.tickets.run:
		q.answerRun(t, m, &note)
	default:
		q.answerAttempt(t, m, &note)
	}
}

// recoverTickets gives each task its newest ticket, and finds an end for all others.
func (q permits) recoverTickets() {
	p, i := q.p, q.i
	list := i.allTickets()
	for _, t := range slices.Backward(list) {
		if x := i.task(t.Task); x != nil && x.ticket == nil && x.Attempt == t.Attempt {
			x.ticket, t.task = t, x
		}
	}

	for _, t := range list {
		switch {
		case t.isOfRun():
			q.armRunDeadline(t)
		case t.Granted && t.task == nil && invariant.Mutated(invariant.ForgetPermits):
			t.inUse = true
		case t.Granted:
			q.inherit(t)
		case t.task == nil:
			p.tickets.releaseAt(i, t, atOnce)
		}
	}
}

// verifyTickets checks and counts the tickets of an instance: something has to release each.
func (v *verifier) verifyTickets(i *instance) {
	for _, t := range i.allTickets() {
		v.tickets++
		if w := i.workflow(); t.isOfRun() {
			invariant.Check(w != nil && w.Status == msg.WorkflowRunning && w.Queued != i.runTicket().Granted, "%s has a ticket of no run", i.ref)
			invariant.Check(t == i.runTicket() || (t == i.keptTicket() && (t.Granted || w.Queued)), "the run of %s has a ticket too many", i.ref)
			continue
		}
		invariant.Check(t.task != nil || t.inUse || t.timer != nil, "nothing releases the ticket of %s for %s", i.ref, t.Activity)
	}
}
