package kar

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// timerExpire is the name of the timer that deletes a promise.
const timerExpire = "expire"

// promiseTurn runs a handler of a promise.
func (p *Program) promiseTurn(t *msg.Turn, o *msg.Outcome) error {
	var root Promise
	if err := codec.Decode("Promise", t.State.Root.Body, &root); err != nil {
		return err
	}
	expire := msg.Reminder{Name: timerExpire, Handler: HandlerExpire, Due: t.Now.Add(p.config.Retention)}
	switch t.Message.Handler {
	case HandlerBegin:
		o.Output = result(&remote.Result{Status: 202})
		if t.State.Exists {
			return nil
		}
		var i remote.Invocation
		if err := codec.Decode("Invocation", t.Message.Payload.Body, &i); err != nil {
			return err
		}
		if i.StartWithin > 0 && i.StartBy == 0 {
			i.StartBy = t.Now.Add(i.StartWithin)
		}
		i.To = remote.Address{Entity: t.Message.Target}
		o.Sends = []msg.Outgoing{invoke(&i)}
	case HandlerResult:
		var told Told
		if err := codec.Decode("Told", t.Message.Payload.Body, &told); err != nil || !t.State.Exists {
			return err
		}
		if !root.Ended {
			root.end(&told.Result)
			o.Remind = []msg.Reminder{expire}
		}
		root.answerWaiters(t.Message.Target, o)
	case HandlerAwait:
		return p.await(t, o, &root)
	case HandlerExpire:
		o.Delete = true
		return nil
	case HandlerPurge:
		purged := remote.Failed(500, "the promise was purged")
		for n := range root.Waiters {
			respond(o, &root.Waiters[n], &purged)
		}
		o.Delete = t.State.Exists
		return nil
	default:
		return errNoHandler(t)
	}
	o.Root = &msg.Payload{ContentType: codec.ContentType, Body: codec.Append(nil, &root)}
	return nil
}

// end stores the result, or an error if the result is too large to keep.
func (p *Promise) end(r *remote.Result) {
	p.Ended = true
	p.Result = *r
	if size := r.Size(); size > promisedBytesMax {
		p.Result = remote.Failed(413, "the result is too large for a promise: %d bytes, want at most %d", size, promisedBytesMax)
	}
}

// answerWaiters gives the result to as many waiters as fit into a record, which has a copy for each.
// For the others, the promise sends itself another turn.
func (p *Promise) answerWaiters(self msg.Ref, o *msg.Outcome) {
	const replyBytes = 256 // beside the result
	count := min(len(p.Waiters), max(promisedBytesMax/(p.Result.Size()+replyBytes), 1))
	for n := range count {
		respond(o, &p.Waiters[n], &p.Result)
	}

	p.Waiters = p.Waiters[count:]
	if len(p.Waiters) > 0 {
		o.Sends = append(o.Sends, msg.Outgoing{Target: self, Handler: HandlerResult, Payload: payload(nil)})
	}
}

// await replies with the result as soon as the promise has it.
func (p *Program) await(t *msg.Turn, o *msg.Outcome, root *Promise) error {
	switch {
	case !t.State.Exists:
		unknown := remote.Failed(500, "unexpected request %s", t.Message.Target.Key)
		o.Output = result(&unknown)
		return nil
	case root.Ended:
		o.Output = result(&root.Result)
		return nil
	}
	root.Waiters = append(root.Waiters, callerOf(t))
	o.Later = true
	o.Root = &msg.Payload{ContentType: codec.ContentType, Body: codec.Append(nil, root)}
	return nil
}
