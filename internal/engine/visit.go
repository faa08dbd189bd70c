package engine

import (
	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// visit is a message at one of the keys that it visits in order: a request for locks, or an
// event.
//
// Invariants:
//
//  1. A visit waits in the queue of one key at a time.
//  2. Within a partition it moves from queue to queue. When it leaves the partition, one
//     record consumes it and sends it to the next.
//  3. After a crash it visits the keys of the partition again, from the first one or from the last
//     whose line it has joined. Where it already has the lock, or is prepared, it moves on.
type visit struct {
	*input
	p *Partition
}

// moveOn moves the message to its next key, or ends the visit after the last one. The
// record contains the changes at this key, and moveOn commits it.
func (v visit) moveOn(r *msg.Record) {
	p, m := v.p, v.message
	next := lock.PlaceOf(m, v.target.ref) + 1
	if p.locks.IsHere(m, next) {
		if v.recorded {
			r.Attempts = append(r.Attempts, msg.AttemptCount{Input: p.fingerprint(v.input)})
		}
		if !isEmpty(r) {
			p.commit(r)
		}
		v.attempts, v.recorded = 0, false
		p.setTarget(v.input, m.Keys[next].Ref)
		p.enqueue(v.input)
		return
	}
	r = v.consume(r)
	switch {
	case next < len(m.Keys):
		p.sendToKey(r, m, next)
	case m.Kind == msg.MessageEventPrepare:
		p.passDecision(r, m, msg.MessageEventCommit, next-1, nil)
	default:
		p.sendReply(r, m.Sender, &m.ReplyTo, &msg.Answer{}, m.Traceparent)
	}
	p.commit(r)
}

// consume writes into a record that the message is consumed, and returns the record. If the
// message is in the inbox of another instance, that is a new record, because a record is
// about one instance.
func (v visit) consume(r *msg.Record) *msg.Record {
	if v.inbox > 0 && v.message.Target != v.target.ref {
		if !isEmpty(r) {
			v.p.commit(r)
			r = v.p.record(msg.RecordStep)
		}
		r.Instance = v.message.Target
	}
	v.p.consumeInput(r, v.input, &msg.Outcome{})
	return r
}

// endWithError ends a visit before its last key. The run that requests locks gets the
// error, and keeps the locks that it already has until it ends. An event is aborted where
// it is prepared.
func (v visit) endWithError(err *msg.Error) {
	p, m := v.p, v.message
	r := p.record(msg.RecordStep)
	r.Instance = m.Target
	p.consumeInput(r, v.input, &msg.Outcome{})
	if m.Kind == msg.MessageEventPrepare {
		p.passDecision(r, m, msg.MessageEventAbort, lock.PlaceOf(m, v.target.ref)-1, err)
	} else {
		p.sendReply(r, m.Sender, &m.ReplyTo, &msg.Answer{Err: err}, m.Traceparent)
	}
	p.commit(r)
}

// grantLock gives the lock of a key to the run that requests it.
func (v visit) grantLock() {
	p, m, i := v.p, v.message, v.target
	if v.isLate() {
		v.endWithError(v.lateError())
		return
	}
	r := p.recordOf(i)
	key := m.Keys[lock.PlaceOf(m, i.ref)]
	if p.locks.KeyOf(i.ref).Holder(m.Hold) == nil {
		r.Locks = append(r.Locks, msg.LockChange{Holder: m.Hold, Shared: key.Shared, Updates: key.Updates})
	}
	v.moveOn(r)
	if key.Shared {
		p.resumeInputsAt(i.ref) // reads may begin
	}
}

// armTimer arms the timer of a visit that waits in a queue: it fires at the deadline, or
// when an event has waited too long while others wait for it.
func (v visit) armTimer() {
	p, m := v.p, v.message
	due := msg.Time(0)
	if m.Kind == msg.MessageEventPrepare && m.Detour == 0 && len(m.Keys) > 1 {
		due = p.now + eventPatience
	}
	if m.Deadline > 0 {
		due = earlier(due, m.Deadline.Add(1))
	}
	if due == 0 || v.timer != nil {
		return
	}
	v.timer = p.timers.Arm(due, func(*Partition) {
		v.timer = nil
		if place := v.target.placeInQueue(v.input); place >= 0 && !v.consumed {
			v.endWait(place)
		}
	})
}

// placeInQueue returns the place of an input in the queue of the instance, or -1.
func (i *instance) placeInQueue(in *input) int {
	for n := 0; i.live != nil && n < i.live.queue.Len(); n++ {
		if *i.live.queue.At(n) == in {
			return n
		}
	}
	return -1
}

// endWait ends the wait of a visit at a place of the queue. After the deadline the visit
// ends with an error; before it, an event steps back.
func (v visit) endWait(place int) {
	p, i := v.p, v.target
	switch {
	case v.isLate():
		p.queues.remove(i, place)
		v.endWithError(v.lateError())
	case lock.PlaceOf(v.message, i.ref) > 0:
		p.queues.remove(i, place)
		v.stepBack()
	default:
		v.armTimer() // it holds nothing
		return
	}
	p.resumeInputsAt(p.locks.Of(i.ref))
}

// isLate reports whether the deadline of the message has passed.
func (v visit) isLate() bool { return v.message.Deadline > 0 && v.p.now > v.message.Deadline }

func (v visit) lateError() *msg.Error {
	return msg.Errorf(msg.CodeDeadlineExceeded,
		"the deadline passed while the request waited for %s: retry with another idempotency key", v.target.ref)
}

// setTarget sets the instance that an input is at, and the handler that runs there.
func (p *Partition) setTarget(in *input, ref msg.Ref) {
	in.target, in.handler = p.instance(ref), nil
	switch m := in.message; {
	case isForWorkflow(m): // it begins no workflow
	case m.Kind == msg.MessageEventPrepare:
		in.handler = p.locks.EventHandler(m.Handler, ref.Kind)
	case in.target.kind != nil:
		in.handler = p.called.find(p.kinds, ref.Kind, m.Handler)
	}
}

// sendToKey writes a message to the instance at one of its keys into a record.
func (p *Partition) sendToKey(r *msg.Record, m *msg.Message, place int) {
	next := *m
	next.ID, next.Target, next.NotBefore = msg.MessageID{}, m.Keys[place].Ref, 0
	p.channels.Send(r, &next, p.partitionOf(next.Target, ""))
}
