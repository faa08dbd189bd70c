package kar

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// This file keeps the turns of this package within their records. The engine would make a dead letter of a
// larger one, and the actor or the caller would wait for ever. See docs/design/kar.md#the-end-of-a-method-always-fits-its-record.

const (
	// valueBytesMax is the engine's limit of one value, and of the turn of a promise.
	valueBytesMax = 8 << 20
	// pathBytesMax bounds the path that an actor keeps for the log. The root has only a MiB.
	pathBytesMax = 1 << 10
	// promisedBytesMax bounds the result that a promise keeps: the 3 MiB that a sidecar allows, with headers.
	promisedBytesMax = 3<<20 + 256<<10
	// waitersBytesMax bounds the root of a promise that has not ended.
	waitersBytesMax = 1 << 20
	// promiseBytesMax bounds the root of a promise.
	promiseBytesMax = promisedBytesMax + waitersBytesMax

	// The room for the copies of a result in one turn. The rest of the record is for the root and the other waiters.
	callCopiesBytesMax    = 3 * valueBytesMax
	promiseCopiesBytesMax = valueBytesMax - waitersBytesMax - 64<<10
)

// answerWaiters gives a result to the waiters whose copies fit into a number of bytes, and returns the others.
// If there are any, the entity sends itself the result again. It must then store them as if the result had not
// arrived, which is a state that every release knows.
func answerWaiters(t *msg.Turn, o *msg.Outcome, waiters []remote.Address, told *Told, bytesMax int) (rest []remote.Address) {
	const replyBytes = 256 // beside the result

	// One copy is for the state, or for the message to itself.
	room := max(bytesMax/(told.Result.Size()+replyBytes)-1, 1)

	// The last turn is a full one. The live attempt is usually among the latest waiters, and should not go on to
	// a tail call while this result is still on its way: release 0.8.0 would give it to a repetition of the call.
	count := len(waiters)
	if count > room {
		count = min(room, count-room)
		again := *told
		again.Next = &waiters[count]
		o.Sends = append(o.Sends, msg.Outgoing{Target: t.Message.Target, Handler: HandlerResult, Payload: payload(codec.Append(nil, &again))})
	}

	for n := range count {
		respond(o, &waiters[n], &told.Result)
	}
	return waiters[count:]
}

// isStale reports whether an entity has sent itself a result for waiters that are gone. The present ones
// then wait for another result: a call after a tail call, or a promise after a purge, can have the same name.
func (t *Told) isStale(waiters []remote.Address) bool {
	return t.Next != nil && (len(waiters) == 0 || waiters[0] != *t.Next)
}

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
	limit := msg.WideTurnBytes(valueBytesMax)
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
