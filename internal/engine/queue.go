package engine

import (
	"encoding/binary"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/chain"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/attempts"
	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file queues inputs at their instances. A queue is volatile: after a crash its inputs
// come again from an inbox, a reminder, a task, the outbox of a sender, or a caller that
// repeats its request.

// input is a message that waits or runs at an instance.
type input struct {
	message   *msg.Message
	target    *instance
	operation msg.Operation // call, delete or exists
	handler   *handler      // nil: none is served

	// The place from which the input comes again after a crash. If all are zero, that is
	// the outbox of its sender, or the reminder that made it.
	external  bool           // it is a request from outside, which no record contains
	anonymous bool           // msg.Request.Anonymous of such a request
	flight    answers.Flight // the callers of such a request
	inbox     msg.Index      // the record that accepted it; 0: none
	task      msg.TaskName   // the task whose outcome it is

	version msg.Index // of a delete: the one that the entity must have; 0 means any

	arrived   msg.Time
	order     uint64     // of its arrival in a queue
	timer     *timer     // the deadline of a visit
	watch     *timer     // see deadlocks.watchInput
	queued    bool       // it is in a queue
	overtakes bool       // it is counted in live.ahead
	refused   *msg.Error // not nil: it ends with this error, without a run
	attempts  uint32     // number of runs that have begun
	recorded  bool       // a record contains the number of attempts
	attempted bool       // a run has begun in this process
	ran       bool       // its handler has returned an outcome, or it is a signal that was passed on
	repeats   bool       // it is a start of a run that exists, with the same input
	consumed  bool       // it is consumed or refused, and nothing is left to do

	// Of a query that waits for local steps; see group.putsOff.
	holdsSignals bool
	passedBy     uint8 // see msg.WaitingQuery
	firstRest    uint64

	aging chain.Link[*input] // in Partition.aging

	// Memory for the first run.
	run  run
	turn msg.Turn

	memory *external // contains the input; nil: its memory is not reused
}

// mode returns the mode of the input's handler, or 0 if there is none.
func (in *input) mode() msg.Mode {
	if in.handler == nil {
		return 0
	}
	return in.handler.Mode
}

// since returns the time from which an input has waited. The time of an accepted message outlasts a start.
func (in *input) since() msg.Time {
	if in.inbox > 0 && in.target.owned != nil {
		if a := in.target.owned.inbox.Get(in.inbox); a != nil && a.since > 0 {
			return min(max(a.since, a.message.NotBefore), in.arrived)
		}
	}
	return in.arrived
}

// reads reports whether an input changes nothing.
func (in *input) reads() bool {
	return in.operation == msg.OperationExists || in.mode() == msg.ModeRead
}

// hasCaller reports whether a caller waits for the result. A send has none, even if a step
// waits for its end.
func (in *input) hasCaller() bool {
	return in.external || wantsReply(in.message) && in.message.Kind != msg.MessageSend
}

// isAwaited is hasCaller, but not for the tail call of an input without a caller.
func (in *input) isAwaited() bool { return in.hasCaller() && !in.message.Sent }

// wantsReply reports whether the sender of a message waits for a reply. In the outcome of
// an activity, ReplyTo is the step that gets the outcome, and there is no reply.
func wantsReply(m *msg.Message) bool {
	return !m.ReplyTo.IsZero() && m.Kind != msg.MessageActivityOutcome
}

// isReminderSet reports whether the reminder that made the input is still set for the same
// time.
func (in *input) isReminderSet() bool {
	if invariant.Mutated(invariant.DoubleFire) {
		return true
	}
	r := in.target.reminder(in.message.Reminder)
	return r != nil && r.queued && r.Due == in.message.NotBefore
}

// newInput returns an input for a message. The outbox of a sender may contain the same
// message, so newInput does not change it.
func (p *Partition) newInput(m *msg.Message) *input {
	in := new(input)
	p.initialiseInput(in, m)
	return in
}

// initialiseInput sets an empty input to a message that has arrived now.
func (p *Partition) initialiseInput(in *input, m *msg.Message) {
	in.message, in.arrived, in.operation = m, p.now, msg.OperationCall
	switch m.Kind {
	case msg.MessageDelete:
		in.operation = msg.OperationDelete
	case msg.MessageExists:
		in.operation = msg.OperationExists
	}
	p.setTarget(in, m.Target)
	if in.handler != nil && m.Handler != in.handler.Name {
		renamed := *m
		renamed.Handler = in.handler.Name // in place of an alias
		in.message = &renamed
	}
}

// externalInput returns an input for a request from outside.
func (p *Partition) externalInput(r *msg.Request, h *handler) *input {
	e := p.externals.take()
	in, m := &e.input, &e.message
	setMessage(m, r, h, msg.MessageCall)
	m.ReplyTo.Origin, m.ReplyTo.Invocation = p.config.Partition, r.Invocation
	in.message, in.target, in.handler, in.memory = m, p.instance(r.Target), h, e
	in.arrived, in.external, in.anonymous = p.now, true, r.Anonymous
	return in
}

// acceptedInput returns an input for a message of an inbox.
func (p *Partition) acceptedInput(a *accepted) *input {
	in := p.newInput(a.message)
	in.inbox, a.input = a.id, in
	return in
}

// queueAccepted queues the message that a record has accepted into an inbox, or arms its
// timer if the message is not due yet.
func (p *Partition) queueAccepted(r *msg.Record) {
	i := p.findInstance(r.Accepted.Target)
	a := i.owned.inbox.Last()
	if a.id != r.Index {
		invariant.Check(false, "inbox of %s ends with %d, want %d", i.ref, a.id, r.Index)
	}
	switch {
	case a.message.NotBefore > p.now && !i.takesEarly(a):
		p.armDelayed(a)
	case a.message.NotBefore == 0 && i.owned.asleep:
		p.queueInbox(i) // it is the last in the inbox
		p.startNext(i)
	default:
		p.enqueue(p.acceptedInput(a))
	}
}

// enqueue adds an input to the end of its instance's queue, behind the messages in the
// inbox, and starts the first input that may begin.
func (p *Partition) enqueue(in *input) {
	p.queueInbox(in.target)
	p.pushInput(in)
	if in.message.Kind == msg.MessageCancel {
		p.resumeIfCancelled(in.target)
	}
	p.startNext(in.target)
	if in.queued && in.message.Kind == msg.MessageCancel {
		starters{p}.releaseFromParked(in)
	}
	if in.queued && !p.locks.IsIdle() {
		in.keepPlace(p)
	}
}

// pushInput adds an input to the end of the queue, with the attempts that a record has
// counted for it. It arms the timers of an input that may wait for locks or events.
func (p *Partition) pushInput(in *input) {
	if p.attempts.Len() > 0 {
		in.attempts, in.recorded = p.attempts.Recall(p.fingerprint(in), p.now)
	}
	p.queues.push(p.instances.ensureLive(in.target), in)
	if lock.Visits(in.message) {
		visit{in, p}.armTimer()
	}
	if !p.locks.IsIdle() {
		p.deadlocks.watchInput(in)
	}
}

// fingerprint returns a value that is the same when the input comes again after a crash. It
// is made from the id of the message, the place in the inbox, the identity, or the content.
func (p *Partition) fingerprint(in *input) msg.Fingerprint {
	m := in.message
	switch {
	case m.ID.Number > 0:
		return attempts.OfMessage(m.ID)
	case in.inbox > 0:
		return attempts.OfAccepted(p.config.Partition, in.inbox)
	case in.anonymous:
	case in.flight.Identity.Number > 0:
		f := msg.Fingerprint(in.flight.Identity.ID)
		binary.BigEndian.PutUint64(f[8:], binary.BigEndian.Uint64(f[8:])^in.flight.Identity.Number)
		return f
	case in.flight.Identity != (answers.Identity{}):
		return in.flight.Identity.ID
	case m.Kind == msg.MessageTimer:
		return msg.Fingerprint(m.Invocation)
	}
	return m.ContentFingerprint()
}

// isAnonymous reports whether the fingerprint is made from the content.
func (in *input) isAnonymous() bool {
	return in.message.ID.Number == 0 && in.inbox == 0 && (in.anonymous || in.flight.Identity.IsZero()) && in.message.Kind != msg.MessageTimer
}

// queues changes the queues of all instances, and counts their inputs.
//
// Invariants:
//
//  1. waiting is the number of inputs in all queues, aside the number of deferred inputs.
//  2. Each input in a queue is marked as queued. Lock requests among them are counted in
//     the lock table and in live.requests, and those that may overtake others in live.ahead.
//  3. Inputs arrive at the end of a queue, in the order of input.order. An input that
//     returns, because its run has failed or was deferred, comes before all others.
type queues struct {
	locks    *lock.Table
	waiting  int
	aside    int    // inputs that runs have deferred
	steering int    // waiting requests from outside whose handler steers
	arrivals uint64 // number of inputs that have arrived
}

// count counts an input that enters the queue of its instance (by = 1) or leaves it (-1).
func (q *queues) count(in *input, by int) {
	q.waiting += by
	if by > 0 {
		in.overtakes = q.locks.MayOvertake(in.message, in.target.ref)
	}
	if in.overtakes {
		in.target.live.ahead += by
	}
	if in.external && in.handler != nil && in.handler.Steers {
		q.steering += by
	}
	in.queued = by > 0
	if in.message.Kind == msg.MessageLockRequest {
		q.locks.Requests += by
		in.target.live.requests += int32(by)
	}
}

// push adds an input to the end of a queue.
func (q *queues) push(l *live, in *input) {
	l.queue.Push(in)
	q.arrivals++
	in.order = q.arrivals
	q.count(in, 1)
}

// putBack returns an input that was not consumed to the front of its queue.
func (q *queues) putBack(in *input) {
	q.count(in, 1)
	in.target.live.queue.PushFront(in)
	in.target.live.passed = 0
}

// pop removes and returns the first input of an instance.
func (q *queues) pop(i *instance) *input {
	in := i.live.queue.Pop()
	q.count(in, -1)
	return in
}

// remove removes and returns the input at a place of a queue. The inputs before it are
// examined again, because one of them may now begin.
func (q *queues) remove(i *instance, place int) *input {
	in := q.removeBehind(i, place)
	i.live.passed = 0
	return in
}

// removeBehind removes and returns the input at a place of a queue. The inputs before it
// still have to wait.
func (q *queues) removeBehind(i *instance, place int) *input {
	in := i.live.queue.Remove(place)
	q.count(in, -1)
	i.live.passed = place
	return in
}

// withdraw removes an input that is in a queue or deferred.
func (q *queues) withdraw(in *input) {
	if in.queued {
		q.remove(in.target, in.target.placeInQueue(in))
		return
	}
	l := in.target.live
	l.aside = slices.DeleteFunc(l.aside, func(other *input) bool { return other == in })
	q.aside--
}

// setAside keeps an input that its run has deferred, until returnDeferred.
func (q *queues) setAside(in *input) {
	in.target.live.aside = append(in.target.live.aside, in)
	q.aside++
}

// dropCleared removes the deferred inputs of reminders that were cleared or set again.
// Otherwise a reminder that is set and deferred in a loop would add an input each time.
func (q *queues) dropCleared(l *live) {
	q.aside -= len(l.aside)
	l.aside = slices.DeleteFunc(l.aside, func(in *input) bool {
		in.consumed = in.message.Kind == msg.MessageTimer && !in.isReminderSet()
		return in.consumed
	})
	q.aside += len(l.aside)
}

// returnDeferred moves the deferred inputs of an instance to the front of its queue, in
// their order.
func (q *queues) returnDeferred(i *instance) {
	l := i.live
	if l == nil || len(l.aside) == 0 {
		return
	}
	q.aside -= len(l.aside)
	if invariant.Mutated(invariant.ReverseDeferred) {
		slices.Reverse(l.aside)
	}
	for _, in := range l.aside {
		q.count(in, 1)
	}
	l.queue.Prepend(l.aside)
	l.passed = 0
	l.aside = nil
}
