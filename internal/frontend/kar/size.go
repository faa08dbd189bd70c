package kar

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// This file keeps the turns of this package within their records. The engine would make a dead letter of a
// larger one, and the actor or the caller would wait for ever. See docs/adr/0235.

const (
	// valueBytesMax is the engine's limit of one value, and of the turn of a service or a promise.
	valueBytesMax = 8 << 20
	// RequestBytesMax bounds an invocation at a sidecar. The rest of a value is for the names and addresses that it gets later.
	RequestBytesMax = valueBytesMax - 16<<10
	// wrappedBytesMax bounds the result of a service after a tail call, as JSON.
	wrappedBytesMax = valueBytesMax - 64<<10
	// pathBytesMax bounds the path that an actor keeps for the log. The root has only a MiB.
	pathBytesMax = 1 << 10
	// promisedBytesMax bounds the result that a promise keeps: the 3 MiB that a sidecar allows, with headers.
	// It also bounds the replies of one turn, which share their record with the root.
	promisedBytesMax = 3<<20 + 256<<10
	// promiseBytesMax bounds the root of a promise: its result, and a MiB of waiters.
	promiseBytesMax = promisedBytesMax + 1<<20
)

// refuseLarge refuses an invocation above the limit of one value, and reports whether it did. The record of an
// actor would take it, but the completion before it may have no room to start it, and no frame may carry it.
// Escaping can make an event that large.
func (a *actorTurn) refuseLarge(i *remote.Invocation) bool {
	size := i.Size()
	if size <= valueBytesMax {
		return false
	}

	// The engine gives the error of a turn to the caller of that turn, or makes a dead letter of the input.
	// It does not know a receiver that the invocation has brought along.
	err := msg.TooLarge("an invocation of "+a.self.String(), size, valueBytesMax)
	if i.To.IsZero() || a.o.Later {
		a.o.Output, a.o.Err = msg.Payload{}, err
		return true
	}
	failed := remote.Failed(413, "%s", err.Message)
	respond(a.o, &i.To, &failed)
	return true
}

// fitCompletion repeats the turn of a completion with status 413 in its place, if its outcome exceeds a record.
// A sidecar bounds the completion, but cannot know all that follows from it, such as the reminders and
// subscriptions that end with a deleted actor. The second outcome fits: it has only the error and the next invocation.
func (p *Program) fitCompletion(t *msg.Turn, o *msg.Outcome) error {
	limit := valueBytesMax
	if t.Message.Target.Kind == KindActor {
		limit = msg.WideTurnBytes(valueBytesMax)
	}
	size := o.Size()
	if size <= limit {
		return nil
	}

	var c done
	if err := codec.Decode("Completion", t.Message.Payload.Body, &c); err != nil {
		return err
	}
	failed := remote.Failed(413, "the end of the invocation would write too much at once: %d bytes, want at most %d", size, limit)

	message := *t.Message
	message.Payload = payload(codec.Append(nil, &remote.Completion{Request: c.Request, Result: failed}))
	again := *t
	again.Message = &message
	*o = msg.Outcome{Run: o.Run, Exempt: o.Exempt}
	return p.actorTurn(&again, o)
}
