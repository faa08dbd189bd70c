package object

import (
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

const (
	// WaitersMax bounds the waits for the promises of one key. A completion looks at all of them.
	WaitersMax = 1000

	wakeBytesMax = 2 << 20 // that a turn writes for a promise, unless one value is larger; a record has at most 8 MiB
	stepJoined   = 1 << 62 // is the number of no place
)

// promiseKey hashes the name of a promise, which may have any length.
func promiseKey(name string) string { return fmt.Sprintf("%x", msg.FingerprintOf(name)) }

// await stores the sender as a waiter of a promise.
func (t *turn) await(c *frames.Command) *msg.Error {
	w := waiter{id: t.Message.Sender.Key, to: t.Message.ReplyTo, completion: c.Completion}
	id, ok := invoke.ParseID(w.id)
	if !ok {
		return t.malformed()
	}
	if t.stored.Len(fieldWaiters) >= WaitersMax {
		return msg.Errorf(msg.CodeResourceExhausted, "%d handlers wait for promises of %s already: try again later", WaitersMax, t.Message.Target.Key)
	}
	_, placed := t.stored.Entry(fieldPlaces, w.id)
	if _, joined := t.stored.Entry(fieldJoined, w.id); !joined && !placed {
		join := invoke.Attach(id)
		join.Step = stepJoined
		t.outcome.Sends = []msg.Outgoing{join}
		t.change(msg.ChangePut, fieldJoined, w.id, []byte("true"))
	}
	t.outcome.Later = true
	t.change(msg.ChangePut, fieldWaiters, fmt.Sprintf("%s %s %d %d", promiseKey(c.Key), w.id, w.to.Run, w.to.Step), codec.Append(nil, &w))
	return nil
}

// complete stores the command that completes a promise, or returns the failure of a second one.
func (t *turn) complete(c *frames.Command, body []byte) *frames.Failure {
	key := promiseKey(c.Key)
	if _, complete := t.stored.Entry(fieldPromises, key); complete {
		return &frames.Failure{Status: 409, Message: "promise was already completed"}
	}
	t.change(msg.ChangePut, fieldPromises, key, body)
	t.answerWaiters(key, body, len(body))
	return nil
}

func (t *turn) wake() *msg.Error {
	key := string(t.Message.Payload.Body)
	if body, complete := t.stored.Entry(fieldPromises, key); complete {
		t.answerWaiters(key, body, 0)
	}
	return nil
}

// answerWaiters answers as many waiters of a promise as fit beside the written bytes. Another turn answers the rest.
func (t *turn) answerWaiters(promise string, body []byte, written int) {
	result := t.stored.promise(body).Result
	t.stored.Entries(fieldWaiters, func(key string, value []byte) bool {
		if !strings.HasPrefix(key, promise) {
			return key < promise
		}
		if written > 0 && written+len(body) > wakeBytesMax {
			t.outcome.Sends = []msg.Outgoing{{Target: t.Message.Target, Handler: handlerWake, Payload: invoke.Value([]byte(promise))}}
			return false
		}
		written += len(body)
		w := t.stored.waiter(value)
		t.reply(w.to, invoke.Frames(frames.Complete(frames.TypeGetPromise, w.completion, result)), nil)
		t.change(msg.ChangeRemove, fieldWaiters, key, nil)
		return true
	})
}

// failWaiters removes the waiters of a run, or all if the id is empty.
func (t *turn) failWaiters(id string, err *msg.Error) {
	t.stored.Entries(fieldWaiters, func(key string, value []byte) bool {
		if strings.Contains(key, id) {
			t.reply(t.stored.waiter(value).to, msg.Payload{}, err)
			t.change(msg.ChangeRemove, fieldWaiters, key, nil)
		}
		return true
	})
}
