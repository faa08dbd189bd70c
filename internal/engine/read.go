package engine

import (
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file runs reads of entities. A read runs on a snapshot, and the partition forgets it
// at once. If the record that the snapshot depends on is durable, the executor replies to
// the waiter itself (msg.Turn.Direct). Otherwise, and after a fault or a panic, the outcome
// comes back as CommandRead.

// read requests a run of a read on the present state. A call waits if the entity is locked;
// a peek does not.
func (q request) read(memory *msg.Turn) {
	p, h := q.p, q.handler()
	switch {
	case h == nil:
		q.refuse(notServedError(q.Handler, q.Target.Kind))
		return
	case h.Mode != msg.ModeRead:
		q.refuse(msg.Invalid("%s of kind %s is an update: only reads can be peeked", q.Handler, q.Target.Kind))
		return
	case q.Deadline > 0 && p.now > q.Deadline:
		q.refuse(msg.Errorf(msg.CodeDeadlineExceeded, "the deadline passed before the read began"))
		return
	}
	target := p.findInstance(q.Target)
	if target == nil {
		target = &instance{ref: q.Target, kind: p.kinds[q.Target.Kind]}
	}
	if q.Operation == msg.OperationCall && p.locks.IsClosed(q.Target) {
		q.queueRead(h)
		return
	}
	if k := target.kind; (k.Strict || k.Initialised) && !target.exists {
		q.reply(p.replyIndex(target), msg.Reply{Err: notCreatedError(q.Target)})
		return
	}
	if p.attempts.Len() > 0 {
		m := messageOf(q.Request, h, msg.MessageCall)
		if count := p.attempts.Of(m.ContentFingerprint(), p.now); count >= p.config.Limits.AttemptsMax {
			q.refuse(msg.Errorf(msg.CodeQuarantined, "%s of %s ended the process %d times", h.Name, q.Target, count))
			return
		}
	}
	if target.mustRecordUse(p.now) && !p.inactive {
		p.commit(p.recordOf(target))
	}
	p.out.run(q.beginRead(target, h, memory))
}

// beginRead returns the turn of a read. It makes one if turn is nil.
func (q request) beginRead(target *instance, h *handler, turn *msg.Turn) *msg.Turn {
	p := q.p
	if turn == nil {
		turn = msg.NewRead()
	}
	p.stats.Reads++
	target.noteUse(p.now)
	m := turn.Message
	if turn.Attempt != 0 { // most memory arrives cleared
		*m = msg.Message{}
		*turn = msg.Turn{}
	}
	setMessage(m, q.Request, h, msg.MessageCall)
	target.setSnapshot(&turn.State)
	turn.Mode, turn.Message, turn.Now, turn.Attempt, turn.Waiter = msg.ModeRead, m, p.now, 1, q.waiter
	turn.Gaps = p.gapsOfRead()
	turn.Seen, turn.Direct = max(p.replyIndex(target), target.useIndex()), p.attempts.Len() == 0 && !target.isPartial() // a count is deleted when the read returns
	return turn
}

// Read is Step for a call or a peek of a read whose only effect is a turn, and returns that
// turn. If the request may have to wait or be refused, Read does nothing and returns nil.
func (p *Partition) Read(c *msg.Command) *msg.Turn {
	r := c.Request
	p.beginStep(c.Now, nil)
	target := p.instances.get(r.Target)
	if p.inactive || target == nil || !target.exists || target.kind == nil || p.attempts.Len() > 0 || p.locks.IsClosed(r.Target) || p.holding.Len() > 0 {
		return nil
	}
	h := p.called.find(p.kinds, r.Target.Kind, r.Handler)
	if h == nil || h.Mode != msg.ModeRead || r.Deadline > 0 && p.now > r.Deadline || target.mustRecordUse(p.now) {
		return nil
	}
	p.stats.Hits++
	return request{r, p, c.Waiter}.beginRead(target, h, c.Turn)
}

// queueRead adds a read to the queue of its target. A query of a workflow runs between two
// turns, and a read of a locked entity waits for the lock.
func (q request) queueRead(h *handler) {
	if !q.admit(answers.Identity{}) {
		return
	}
	in := q.p.externalInput(q.Request, h)
	in.operation = msg.OperationCall
	q.p.answers.BeginFlight(&in.flight, answers.Identity{}, msg.Fingerprint{}, answers.Waiting{Waiter: q.waiter, Request: q.Invocation})
	q.p.enqueue(in)
}

// stepRead processes the outcome of a read to which the executor did not reply itself.
// There is one outcome for each such read.
func (p *Partition) stepRead(c *msg.Command) {
	if c.Turn.Checks() {
		p.endCheck(c.Turn, c.Outcome)
		return
	}
	if fields := c.Turn.State.Fields; field.ReadsRows(fields) {
		p.cache.learn(p.instances.get(c.Turn.Message.Target), fields)
	}
	o := checkRead(c.Turn.State.Fields, c.Outcome)
	reply := c.Turn.Answer(o)
	switch {
	case o.Fault != "":
		p.stats.Faults++
		reply.Found = false // The error is not the handler's own.
		reply.Err = msg.Errorf(msg.CodeUnavailable, "%s: %s", c.Turn.Message.Target, msg.Private(o.Fault))
	case o.Panicked:
		p.stats.Panics++
	}
	if p.attempts.Len() > 0 && o.Fault == "" {
		p.forgetAttempts(c.Turn.Fingerprint())
	}
	if own, ok := c.Turn.Waiter.(*queueRead); ok {
		p.deadlocks.endQueueRead(own, &reply)
		return
	}
	p.out.reply(c.Turn.Waiter, c.Turn.Seen, reply)
}

// forgetAttempts records that an input has returned, which ends the count of its attempts.
func (p *Partition) forgetAttempts(f msg.Fingerprint) {
	if p.attempts.Has(f) && !p.inactive {
		r := p.record(msg.RecordAttempt)
		r.Attempts = append(r.Attempts, msg.AttemptCount{Input: f})
		p.commit(r)
	}
}
