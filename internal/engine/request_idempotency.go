package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file joins messages of handlers and workflows that have an idempotency key with each other, and with the requests of clients.
// It also keeps the answer to a repeated request for longer.
//
// A request is looked up when it arrives. A message is looked up when it is next in its queue, where the order of all of them is
// decided, and is remembered in the record that consumes it.

// isKeyed reports whether an input is a message of a handler or workflow with an idempotency key.
func (in *input) isKeyed() bool {
	return in.message.Identity.IdempotencyKey != "" && in.message.Sender.Kind != "" && in.handler != nil && in.handler.Mode != msg.ModeRead
}

// asRequest returns the request of a client that a message with a key is the same as.
func (p *Partition) asRequest(in *input) request {
	m := in.message
	return request{p: p, Request: &msg.Request{Target: m.Target, Handler: m.Handler, Payload: m.Payload, Identity: m.Identity}}
}

// earlierAnswer returns the remembered answer of another input with the key of this one, or nil. A request
// from outside has one if a message has run while the request waited.
func (p *Partition) earlierAnswer(in *input) *answers.Entry {
	if in.message.Identity.IdempotencyKey == "" || (!in.external && !in.isKeyed()) {
		return nil
	}
	return p.answers.Find(p.asRequest(in).identity(in.handler))
}

// answerRepeat consumes an input that repeats an earlier one, without a run.
func (p *Partition) answerRepeat(in *input, known *answers.Entry) {
	q := p.asRequest(in)
	var refusal *msg.Error
	switch sent := in.message.Kind == msg.MessageSend || in.message.Kind == msg.MessageSignal; {
	case known.IsErased():
		p.eraseInput(in)
		return
	case !answers.HasBody(q.Request, q.body(), &known.Answer):
		refusal = answers.OtherBody()
	case sent:
		p.completeInput(in, &msg.Outcome{})
		return
	case known.Pending():
		refusal = errNoResultYet()
	default:
		p.completeInput(in, &msg.Outcome{Output: known.Payload, Err: known.Err})
		return
	}

	if in.external {
		p.refuseFlight(in, refusal)
		return
	}
	p.completeInput(in, &msg.Outcome{Err: refusal})
}

// rememberKey adds the answer to a message with a key to the record that consumes the message. If the
// message was passed on, its result does not come back here.
func (p *Partition) rememberKey(r *msg.Record, in *input, a msg.Answer, passedOn bool) {
	if passedOn {
		a = answerOf(msg.InvocationID{}, msg.Payload{},
			msg.Errorf(msg.CodeConflict, "the request with this idempotency key is done: its tail call has replied to another caller"))
	}
	q := p.asRequest(in)
	a.Body, a.Target = q.body(), in.target.ref
	a.Verbatim = answers.VerbatimOf(q.Request, a.Body)
	p.answers.Remember(r, a, q.identity(in.handler))
}

// rememberKeys does so for the signals of a workflow's turn.
func (g *group) rememberKeys(r *msg.Record) {
	for _, in := range g.inputs {
		if in.isKeyed() {
			g.p.rememberKey(r, in, answerOf(msg.InvocationID{}, msg.Payload{}, nil), false)
		}
	}
}

// refuseWhileRunning refuses a submission while a message with its key runs, and reports whether it has. A
// submission is not looked up again, and the message is not remembered yet.
func (q request) refuseWhileRunning(id answers.Identity) bool {
	if q.Identity.IdempotencyKey == "" {
		return false
	}
	i := q.p.findInstance(q.Target)
	if i == nil || i.live == nil || i.live.running == nil {
		return false
	}
	hasKey := func(in *input) bool { return in != nil && in.isKeyed() && q.p.asRequest(in).identity(in.handler) == id }
	turn := i.live.running
	isRunning := hasKey(turn.input) || (turn.group != nil && slices.ContainsFunc(turn.group.inputs, hasKey))
	if !isRunning {
		return false
	}
	q.refuse(errNoResultYet())
	return true
}

func errNoResultYet() *msg.Error {
	return msg.Errorf(msg.CodeUnavailable, "a request with this idempotency key has no result yet: try again later")
}

// mayBeSubmitted reports whether an input may be a submission, whose answer is remembered under its invocation.
func (in *input) mayBeSubmitted() bool {
	m := in.message
	return in.inbox > 0 && m.ID.Number == 0 && m.Kind != msg.MessageReply && m.Kind != msg.MessageActivityOutcome && m.Kind != msg.MessageCancel
}

// answerTo returns the answer that is remembered under the invocation of an input, or nil. Only a submission
// can have one outside of memory.
func (p *Partition) answerTo(in *input) *answers.Entry {
	if in.mayBeSubmitted() {
		return p.answers.Invocation(in.message.Invocation)
	}
	if len(p.answers.ByInvocation) == 0 {
		return nil
	}
	return p.answers.ByInvocation[in.message.Invocation]
}

// isSubmitted reports whether an input is a submission. With rows it looks for no answer, or the start of each run
// might wait for the store. So a reminder that was a dead letter counts, too, and a reply to it is dropped.
func (p *Partition) isSubmitted(in *input) bool {
	if p.cache != nil {
		return in.mayBeSubmitted() && in.message.Kind == msg.MessageSend && in.message.Sender.Kind == ""
	}
	return p.answerTo(in) != nil
}

// isPending reports whether callers may wait for the result of an input under its invocation.
func (p *Partition) isPending(in *input) bool {
	known := p.answerTo(in)
	return known != nil && known.Pending()
}

// renewKey keeps the answer to a repeated request for another retention, if its caller may go on retrying for longer
// than that. The record only puts the answer again, which each format allows.
// See docs/design/requests.md#automatic-keys-for-the-requests-of-an-activity.
func (q request) renewKey(id answers.Identity) {
	// The time of an erasure's answer says which other answers it covers.
	if (!q.Lasting && !q.Remote) || q.Identity.IdempotencyKey == "" || q.Operation == msg.OperationErase {
		return
	}

	known := q.p.answers.Find(id)
	if known == nil || !q.p.answers.IsDueForRenewal(known, q.p.now) {
		return
	}
	record := q.p.record(msg.RecordStep)
	record.Answers = append(record.Answers, known.Answer)
	q.p.commit(record)
}
