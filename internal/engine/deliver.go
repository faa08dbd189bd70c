package engine

import (
	"iter"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// stepDeliver receives a message from another partition, or from this one. The transport
// may deliver a message several times, and before earlier ones of its channel.
func (p *Partition) stepDeliver(c *msg.Command) {
	next, consumed := p.channels.Receive(c.Message)
	if consumed {
		p.acknowledge(c.Message.ID)
	}
	for ; next != nil; next = p.channels.After(next) {
		p.receive(next)
	}
}

// acknowledge tells the sender of a message that the message is consumed. A message from
// the partition to itself needs no acknowledgement: see channel.Table.WriteAcks.
func (p *Partition) acknowledge(id msg.MessageID) {
	if id.Source != p.config.Partition {
		p.out.acknowledge(id)
	}
}

// receive processes the next message of a channel: a reply, a release or a decision at
// once, a delayed message by accepting it into an inbox. It queues any other message, which
// stays in the outbox of its sender until it is consumed or accepted.
func (p *Partition) receive(m *msg.Message) {
	switch {
	case m.Kind == msg.MessageReply && !m.ReplyTo.Workflow():
		p.receiveReply(m)
	case m.Kind == msg.MessagePermit:
		permits{p, p.findInstance(m.Target)}.receivePermit(m)
	case m.Kind == msg.MessageVerdict:
		verdicts{p}.receive(m)
	case m.Kind == msg.MessageVerdictAck:
		verdicts{p}.receiveAck(m)
	case m.Kind == msg.MessageLockRelease:
		p.receiveRelease(m)
	case m.Kind == msg.MessageEventCommit || m.Kind == msg.MessageEventAbort:
		p.receiveDecision(m)
	case m.NotBefore > p.now:
		r := p.record(msg.RecordAccept)
		r.Consumed = append(r.Consumed, m.ID)
		r.Accepted = m
		p.commit(r)
		p.queueAccepted(r)
	default:
		in := p.externals.inputFor(m.Kind, p.queues.waiting)
		p.initialiseInput(in, m)
		p.aging.Push(&in.aging, in)
		i := in.target
		p.enqueue(in)
		if i.awaitsRetry(p.now) {
			p.acceptAt(i, tickBatch)
		}
		if m.Kind == msg.MessageCancel {
			p.acceptWaitingCancellation(i)
		}
	}
}

// receiveReply replies to the callers that wait in this partition for an invocation.
func (p *Partition) receiveReply(m *msg.Message) {
	r := p.record(msg.RecordStep)
	r.Consumed = append(r.Consumed, m.ID)
	answer := answerOf(m.ReplyTo.Invocation, m.Payload, m.Err)
	if to := (addresses{p}).onward(m.ReplyTo); !p.isHere(&to) {
		p.sendReply(r, m.Sender, &to, &answer, m.Traceparent)
	}
	p.answers.Complete(r, answer)
	p.commit(r)
	p.out.answer(p.answers.TakeWaiters(answer.Invocation), r.Index, &answer)
}

// answerOf returns the answer of an invocation that has ended with an output, or with an
// error if err is not nil.
func answerOf(id msg.InvocationID, output msg.Payload, err *msg.Error) (a msg.Answer) {
	setAnswer(&a, id, output, err)
	return a
}

// setAnswer is answerOf for an empty answer that is in its place already.
func setAnswer(a *msg.Answer, id msg.InvocationID, output msg.Payload, err *msg.Error) {
	a.Invocation = id
	if err != nil {
		a.Status, a.Err = msg.StatusFailed, err
	} else {
		a.Status, a.Payload = msg.StatusCompleted, output
	}
}

// replyWaiting replies to all waiters of an invocation.
func (p *Partition) replyWaiting(id msg.InvocationID, index msg.Index, r msg.Reply) {
	for _, w := range p.answers.TakeWaiters(id) {
		p.out.reply(w.Waiter, index, r)
	}
}

// replyFlight replies to all callers of a request from outside whose input is not in a
// record.
func (p *Partition) replyFlight(in *input, index msg.Index, r msg.Reply) {
	for _, w := range p.answers.TakeFlightWaiters(&in.flight) {
		p.out.reply(w.Waiter, index, r)
	}
}

// stepResend delivers again the messages to a partition whose owner is new, or to which the
// connection broke. Without it, a message that was lost would stop its channel for good.
func (p *Partition) stepResend(c *msg.Command) {
	p.channels.Outboxes[c.Partition].Resend()
	p.deliverOutbox(c.Partition)
}

// stepAck processes the acknowledgement of a message that this partition has sent.
func (p *Partition) stepAck(c *msg.Command) {
	if p.channels.Acknowledged(c.Ack, p.now) {
		p.commit(p.record(msg.RecordAck))
	}
}

// acceptBytesMax bounds the messages that one tick accepts, so that its records fit into
// the open buffer of the log.
const acceptBytesMax = 1 << 20

// acceptWaiting accepts messages into the inboxes of their targets, so that they leave the
// outboxes of their senders: those that hold up the window of a channel, and those that
// have waited for Limits.AcceptAfter.
func (p *Partition) acceptWaiting() {
	room := acceptBytesMax
	for room > 0 {
		source, ok := p.channels.NextBlocked()
		if !ok {
			break
		}
		if in := oldestFrom(p.aging.All(), source); in != nil {
			p.acceptInput(in, &room)
		} else {
			p.channels.Unblock(source) // the message has not been delivered again since a crash
		}
	}
	for count := 0; room > 0 && count < tickBatch; count++ {
		in := p.aging.First()
		if in == nil || p.acceptDue(in) > p.now {
			return
		}
		p.acceptInput(in, &room)
	}
}

// awaitsRetry reports whether the inputs of an entity or machine wait for the next attempt of the first one.
func (i *instance) awaitsRetry(now msg.Time) bool {
	return i.live != nil && i.live.retryAt > now && !i.kind.isWorkflow()
}

// acceptWaitingCancellation accepts the messages of an instance if a cancellation among them has not begun its turn.
// Senders let few cancellations be in flight, so waiting ones would stop their channels. The earlier messages,
// such as the start of the run, have to stay before it.
func (p *Partition) acceptWaitingCancellation(i *instance) {
	if i.live == nil {
		return
	}
	for n := i.live.queue.Len() - 1; n >= 0; n-- {
		if in := *i.live.queue.At(n); in.message.Kind == msg.MessageCancel && in.aging.Listed() {
			p.acceptAt(i, p.aging.Len())
			return
		}
	}
}

// acceptAt accepts the messages of an instance among a number of the oldest aging ones. A start queues the reminders that
// are due before the messages that come again from outboxes, and only an accepted message keeps its place.
func (p *Partition) acceptAt(i *instance, oldest int) {
	var waiting []*input
	count := 0
	for in := range p.aging.All() {
		if in.target == i {
			waiting = append(waiting, in)
		}
		if count++; count == oldest {
			break
		}
	}
	for n, room := 0, acceptBytesMax; n < len(waiting) && room > 0 && !p.isStepFull(); n++ {
		p.acceptInput(waiting[n], &room)
	}
}

// oldestFrom returns the oldest aging input of a channel, which has the lowest number, or
// nil if there is none.
func oldestFrom(aging iter.Seq[*input], source msg.Partition) *input {
	for in := range aging {
		if in.message.ID.Source == source {
			return in
		}
	}
	return nil
}

// acceptInput accepts the message of an input that waits or runs, and subtracts its size
// from room.
func (p *Partition) acceptInput(in *input, room *int) {
	p.aging.Remove(&in.aging)
	*room -= in.message.Size()
	in.inbox = p.index + 1
	r := p.record(msg.RecordAccept)
	r.Accepted = in.message
	r.Consumed = append(r.Consumed, in.message.ID)
	p.commit(r)
	i := p.instances.get(in.message.Target)
	i.owned.inbox.Last().input = in
	earlySignals{p, i}.watch()
}

// acceptDue returns the time at which an aging input is accepted.
func (p *Partition) acceptDue(in *input) msg.Time {
	if invariant.Sometimes(invariant.AcceptAtOnce) {
		return in.arrived
	}
	return in.arrived.Add(p.config.Limits.AcceptAfter)
}

// agingMessages yields the ids of the aging inputs' messages.
func (p *Partition) agingMessages() iter.Seq[msg.MessageID] {
	return func(yield func(msg.MessageID) bool) {
		for in := range p.aging.All() {
			if !yield(in.message.ID) {
				return
			}
		}
	}
}
