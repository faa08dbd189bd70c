package engine

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file applies an event to every instance that it touches, or to none. A message
// visits the instances in order and runs the event's handler at each. All instances but the
// last one store the changes of their handler without showing them, and run nothing else
// until the event is decided. The last instance decides: it applies its changes at once,
// and the decision goes back from instance to instance. When the decision has reached the
// first one, the caller gets its reply.

// eventPatience is the time for which an event may wait at one key while it is prepared at
// others. After that it steps back: it drops its prepared changes, waits at this key alone,
// and then begins again. So an entity that is locked or parked for days does not stop
// others.
const eventPatience = msg.Time(10 * time.Second)

// routeMessage returns the partition to which a program's message goes. If the message is
// an event, it sets the keys that the event visits; ok is false if there are none.
func (p *Partition) routeMessage(m *msg.Message, out *msg.Outgoing) (to msg.Partition, ok bool, err *msg.Error) {
	if m.Kind != msg.MessageEventPrepare {
		return p.partitionOf(out.Target, out.Affinity), true, nil
	}
	if m.Keys, err = p.locks.Touched(m.Handler, out.Refs); err != nil || len(m.Keys) == 0 {
		return 0, false, err
	}
	m.Target = m.Keys[0].Ref
	return p.partitionOf(m.Target, ""), true, nil
}

// sendOrRaise writes a message of a program into a record. The reply to an event that
// touches nothing is in the same record.
func (p *Partition) sendOrRaise(r *msg.Record, m *msg.Message, out *msg.Outgoing) {
	to, ok, err := p.routeMessage(m, out)
	switch {
	case ok:
		p.addBurstPlace(r, m)
		p.channels.Send(r, m, to)
	case !m.ReplyTo.IsZero():
		replier{p, msg.ImpactNone}.send(r, m.Sender, &m.ReplyTo, &msg.Answer{Err: err}, m.Traceparent)
	}
}

// checkEvents returns an error if a run raises an invalid event and does not wait for its
// outcome. A run that waits gets the error as the outcome.
func (p *Partition) checkEvents(sends []msg.Outgoing) *msg.Error {
	for n := range sends {
		if sends[n].Kind != msg.MessageEventPrepare || sends[n].Step > 0 {
			continue
		}
		if _, err := p.locks.Touched(sends[n].Handler, sends[n].Refs); err != nil {
			return err
		}
	}
	return nil
}

// runEvent runs the handler of an event at an instance.
func (v visit) runEvent() {
	p, m, i := v.p, v.message, v.target
	switch {
	case m.Detour > 0:
		v.endDetour()
	case p.locks.PreparedAt(i.ref) != nil: // before a crash
		v.moveOn(p.recordOf(i))
	case v.isLate():
		v.endWithError(v.lateError())
	case v.attempts >= p.config.Limits.AttemptsMax:
		v.endWithError(msg.Errorf(msg.CodeQuarantined, "the process ended in all %d attempts of %s to handle event %s",
			v.attempts, i.ref, m.Handler))
	case v.handler == nil || i.kind == nil:
		v.endWithError(msg.Errorf(msg.CodeQuarantined, "event %s has no handler at %s: bind one with On", m.Handler, i.ref))
	case !i.exists && (i.kind.Initialised || i.kind.Strict && !v.handler.Creates):
		v.endWithError(notCreatedError(i.ref))
	default:
		p.runHandler(v.input)
	}
}

// endEvent processes the outcome of an event's handler.
func (v visit) endEvent(o *msg.Outcome) {
	p := v.p
	if o.Fault != "" {
		p.excuse(v.target, o)
		v.retryEvent(o.Fault)
		return
	}
	v.target.live.faults = 0
	err := cmp.Or(p.checkOutcome(v.target, o), o.Err)
	switch {
	case o.Panicked:
		p.stats.Panics++
		if lock.Awaited(v.message) || v.attempts >= p.config.Limits.AttemptsMax {
			v.endWithError(o.Err)
			return
		}
		p.queues.putBack(v.input)
		p.retryLater(v.target, v.attempts)
	case err != nil:
		p.stats.Outcomes++
		v.endWithError(err)
	default:
		v.keepEvent(o)
	}
}

// keepEvent records the changes of an event's handler: it applies those of the last
// instance, and stores those of the others as prepared.
func (v visit) keepEvent(o *msg.Outcome) {
	p, m, i := v.p, v.message, v.target
	r := p.recordOf(i)
	changes := v.changesOf(o)
	if place := lock.PlaceOf(m, i.ref); place == len(m.Keys)-1 && (v.inbox == 0 || m.Target == i.ref) {
		p.consumeInput(r, v.input, o)
		p.applyPrepared(r, changes)
		p.passDecision(r, m, msg.MessageEventCommit, place-1, nil)
		p.commit(r)
		p.queues.returnDeferred(i)
		return
	}
	r.Prepared = changes
	v.moveOn(r)
}

// changesOf returns the changes and messages of an event's handler as they are prepared.
func (v visit) changesOf(o *msg.Outcome) *msg.Prepared {
	p := v.p
	var r msg.Record
	v.target.writeChanges(&r, o, 1) // a node of an earlier release may apply them, and would not chain patches
	changes := &msg.Prepared{Event: v.message.Invocation, Changes: r.Changes, Remind: r.Remind, Forget: r.Forget, Tasks: o.Tasks}
	for n := range o.Sends {
		m := messageTo(v.target.ref, &o.Sends[n], kindOf(&o.Sends[n]), msg.ReplyTo{}, v.message.Traceparent)
		if to, ok, _ := p.routeMessage(m, &o.Sends[n]); ok {
			m.ID = msg.MessageID{Source: p.config.Partition, Destination: to}
			changes.Sends = append(changes.Sends, m)
		}
	}
	return changes
}

// applyPrepared writes prepared changes into the record that applies them.
func (p *Partition) applyPrepared(r *msg.Record, changes *msg.Prepared) {
	r.Changes, r.Remind, r.Forget = append(r.Changes, changes.Changes...), changes.Remind, changes.Forget
	for _, m := range changes.Sends {
		sent := *m
		p.channels.Send(r, &sent, m.ID.Destination)
	}
	p.addOwnTasks(r, slices.Clone(changes.Tasks))
}

// retryEvent runs the handler of an event again after a fault. After the last attempt the
// event fails. A fault never parks the instance, because the event may be prepared at
// others, which wait.
func (v visit) retryEvent(reason string) {
	p, l := v.p, v.target.live
	p.stats.Faults++
	if l.faults++; l.faults >= p.config.Limits.AttemptsMax || v.isLate() {
		l.faults = 0
		v.endWithError(msg.Errorf(msg.CodeQuarantined, "event %s failed at %s: %s", v.message.Handler, v.target.ref, reason))
		return
	}
	v.attempts = 0
	p.queues.putBack(v.input)
	p.retryLater(v.target, l.faults)
}

// stepBack drops the prepared changes of an event everywhere, and lets the event wait at
// this key alone.
func (v visit) stepBack() {
	p, back := v.p, *v.message
	place := lock.PlaceOf(&back, v.target.ref)
	back.Detour = uint32(place) + 1
	r := p.record(msg.RecordStep)
	r.Instance = back.Target
	p.consumeInput(r, v.input, &msg.Outcome{})
	p.passDecision(r, &back, msg.MessageEventAbort, place-1, nil)
	p.commit(r)
}

// endDetour starts an event again at its first key, after it has stepped back and its turn
// has come at this key.
func (v visit) endDetour() {
	p, next := v.p, *v.message
	next.Detour = 0
	r := p.recordOf(v.target)
	p.consumeInput(r, v.input, &msg.Outcome{})
	p.sendToKey(r, &next, 0)
	p.commit(r)
}

// passDecision sends the decision about an event to the instance at a place. Place -1 is
// before the first instance: there the event ends, and its caller gets the reply. An abort
// without an error means that the event has stepped back, and now waits at one key alone.
func (p *Partition) passDecision(r *msg.Record, m *msg.Message, kind msg.MessageKind, place int, err *msg.Error) {
	steppedBack := kind == msg.MessageEventAbort && err == nil
	switch {
	case place >= 0:
		p.sendToKey(r, lock.Decision(m, kind, r.Instance, err), place)
		return
	case steppedBack:
		next := *m
		next.Kind = msg.MessageEventPrepare
		p.sendToKey(r, &next, int(m.Detour)-1)
		return
	case err != nil && !lock.Awaited(m):
		p.buryEvent(r, m, err)
	}
	if !m.ReplyTo.IsZero() {
		replier{p, msg.ImpactNone}.send(r, m.Keys[0].Ref, &m.ReplyTo, &msg.Answer{Err: err}, m.Traceparent)
	}
}

// buryEvent adds a dead letter for a failed event for which no caller waits.
func (p *Partition) buryEvent(r *msg.Record, m *msg.Message, err *msg.Error) {
	letter := msg.DeadLetter{ID: m.Invocation, Reason: err.Error(), Message: *m}
	letter.Message.Kind, letter.Message.Target, letter.Message.Err = msg.MessageEventPrepare, m.Keys[0].Ref, nil
	p.addDeadLetter(r, letter)
}

// receiveDecision applies or drops the changes that an event has prepared in this
// partition, and passes the decision to the previous one.
func (p *Partition) receiveDecision(m *msg.Message) {
	for place := lock.PlaceOf(m, m.Target); ; place-- {
		key := m.Keys[place].Ref
		r := p.decideEvent(m, key)
		more := p.locks.IsHere(m, place-1)
		if !more {
			r.Consumed = append(r.Consumed, m.ID)
			p.passDecision(r, m, m.Kind, place-1, m.Err)
		}
		if !isEmpty(r) {
			p.commit(r)
		}
		if i := p.instances.get(key); i != nil {
			p.queues.returnDeferred(i) // its state may have changed
		}
		p.resumeInputsAt(p.locks.Of(key))
		if !more {
			return
		}
	}
}

// decideEvent returns the record that applies or drops the changes prepared at an instance.
// It is empty if the event was decided there before a crash.
func (p *Partition) decideEvent(m *msg.Message, ref msg.Ref) *msg.Record {
	r := p.record(msg.RecordStep)
	r.Instance = ref
	held := p.locks.PreparedAt(ref)
	if held == nil || held.Event != m.Invocation {
		return r
	}
	r.Decided = m.Invocation
	if m.Kind == msg.MessageEventCommit || invariant.Mutated(invariant.EventWithoutAbort) {
		p.applyPrepared(r, held)
	}
	return r
}

// raise starts an event that a request names.
func (q request) raise() {
	p, r := q.p, q.Request
	m := messageOf(r, nil, msg.MessageEventPrepare)
	m.Handler, m.Identity, m.Sent = r.Handler, msg.Identity{}, !r.Wait
	m.ReplyTo = msg.ReplyTo{Origin: p.config.Partition, Invocation: r.Invocation}
	to, ok, err := p.routeMessage(&m, &msg.Outgoing{Refs: r.Refs})
	if err != nil {
		q.refuse(err)
		return
	}
	id, body := answers.IdentityOf(r, r.Handler), q.body()
	if q.isRepeat(id, body) || q.refuseUnreadable() || q.refuseIfShort() || !q.admit(id) || !r.Wait && !q.admitSubmission() {
		return
	}
	answer := msg.Answer{Invocation: r.Invocation, Status: msg.StatusPending, Body: body, Submitted: !r.Wait, Target: r.Target}
	answer.Verbatim = answers.VerbatimOf(r, body)
	record := p.record(msg.RecordStep)
	if ok {
		p.channels.Send(record, &m, to)
	} else {
		answer.Status = msg.StatusCompleted
	}
	if p.answers.Remember(record, answer, id); !r.Wait && len(record.Answers) == 0 {
		record.Answers = append(record.Answers, answer)
	}
	if !isEmpty(record) {
		p.commit(record)
	}
	if r.Wait && ok {
		q.waitFor(r.Invocation)
		return
	}
	q.reply(record.Index, msg.Reply{Invocation: r.Invocation, Status: answer.Status, Found: true})
}
