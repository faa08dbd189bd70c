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
		if err := codec.Decode("Told", t.Message.Payload.Body, &told); err != nil || root.Ended || !t.State.Exists {
			return err
		}
		if told.isStale(root.Waiters) {
			return nil
		}
		if size := told.Result.Size(); size > promisedBytesMax {
			told.Result = remote.Failed(413, "the result is too large for a promise: %d bytes, want at most %d", size, promisedBytesMax)
		}
		root.Waiters = answerWaiters(t, o, root.Waiters, &told, promiseCopiesBytesMax)
		if len(root.Waiters) == 0 {
			root = Promise{Ended: true, Result: told.Result}
			o.Remind = []msg.Reminder{expire}
		}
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
	body := codec.Append(nil, root)
	if len(body) > waitersBytesMax {
		full := remote.Failed(413, "%d requests already wait for %s: ask again later", len(root.Waiters)-1, t.Message.Target.Key)
		o.Output = result(&full)
		return nil
	}
	o.Later = true
	o.Root = &msg.Payload{ContentType: codec.ContentType, Body: body}
	return nil
}
