// Package object keeps the state, the promises and the queue of each key of a service.
//
// Invariants:
//
//  1. Each place of the queue has sent one message with its number as the step. Only the reply removes the place.
//  2. Only the run at the head changes the state.
//  3. The object hears of the end of each run that waits for a promise, and then drops its waiters.
//  4. No turn reads more than three places of the queue, or five if it places a booked run.
//  5. Booked runs get their places in the order of their times. Each has sent one message with stepBooked.
package object

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// The maps of an object. Their names, keys and values are stored.
const (
	fieldState    = "state"    // statePrefix and key: the value
	fieldPromises = "promises" // promiseKey: the command that has completed it
	fieldQueue    = "queue"    // placeKey: a waiter
	fieldPlaces   = "places"   // id of a run: its placeKey
	fieldWaiters  = "waiters"  // promiseKey, id of a run and its step: a waiter
	fieldJoined   = "joined"   // id of a run without a place, which replies to stepJoined
	fieldDelayed  = "delayed"  // bookingKey: a waiter
	fieldBooked   = "booked"   // id of a run without a place: its bookingKey
	fieldEntered  = "entered"  // id of a booked run that waits for its reply, which an erasure of the object must not lose
)

// The handlers of an object for itself.
const (
	handlerExpire = "expire" // by the reminder of the same name
	handlerWake   = "wake"   // a promiseKey; answers more waiters
)

type handler struct {
	name string
	mode msg.Mode
	run  func(*turn) *msg.Error
}

// handlers is sorted by name.
var handlers = []handler{
	{msg.HandlerReplied, msg.ModeUpdate, (*turn).leave},
	{invoke.ObjectAsk, msg.ModeUpdate, (*turn).ask},
	{invoke.ObjectAttach, msg.ModeUpdate, (*turn).forward},
	{msg.QueueBlockers, msg.ModeRead, (*turn).blockers},
	{invoke.ObjectCall, msg.ModeUpdate, (*turn).start},
	{invoke.ObjectCallLater, msg.ModeUpdate, (*turn).start},
	{invoke.ObjectCancel, msg.ModeUpdate, (*turn).forward},
	{invoke.ObjectDetach, msg.ModeUpdate, (*turn).detach},
	{invoke.ObjectEnter, msg.ModeUpdate, (*turn).enter},
	{handlerExpire, msg.ModeUpdate, (*turn).expire},
	{invoke.ObjectOutput, msg.ModeUpdate, (*turn).forward},
	{invoke.ObjectRefuse, msg.ModeUpdate, (*turn).refuse},
	{invoke.ObjectRetain, msg.ModeUpdate, (*turn).retain},
	{invoke.ObjectSend, msg.ModeUpdate, (*turn).start},
	{invoke.ObjectSendLater, msg.ModeUpdate, (*turn).start},
	{invoke.ObjectState, msg.ModeRead, (*turn).readEagerly},
	{handlerWake, msg.ModeUpdate, (*turn).wake},
	{invoke.ObjectWrite, msg.ModeUpdate, (*turn).write},
}

// Kind describes the objects.
func Kind() msg.Kind {
	kind := msg.Kind{Name: invoke.ObjectKind, Prompt: true}
	for _, h := range handlers {
		kind.Handlers = append(kind.Handlers, msg.Handler{Name: h.name, Mode: h.mode})
	}
	return kind
}

type root struct {
	Last  msg.StepNumber `json:"last"`            // number of the newest place
	Ended bool           `json:"ended,omitempty"` // the run of the workflow has ended, and handlerExpire is due

	Behind    int           `json:"behind,omitempty"`    // number of booked runs without a delay
	Retention time.Duration `json:"retention,omitempty"` // that the workflow has asked for
}

type turn struct {
	*msg.Turn
	root      root
	stored    reader // lacks the changes of this turn
	outcome   *msg.Outcome
	retention time.Duration
}

// Turn runs a handler. The state of a workflow lasts for the retention after the end of its run, unless it has
// asked for another time.
func Turn(in *msg.Turn, retention time.Duration) *msg.Outcome {
	return program.RunOwn(in, func(o *msg.Outcome) error {
		n := slices.IndexFunc(handlers, func(h handler) bool { return h.name == in.Message.Handler })
		if n < 0 {
			return fmt.Errorf("no handler %q in this version", in.Message.Handler)
		}
		t := turn{Turn: in, stored: readerOf(&in.State), outcome: o, retention: retention}
		updates := handlers[n].mode == msg.ModeUpdate
		if updates && in.State.Exists {
			t.stored.note(json.Unmarshal(in.State.Root.Body, &t.root))
		}
		before := t.root
		o.Exempt = true
		o.Err = handlers[n].run(&t)
		switch {
		case o.Err != nil || !updates:
		case !t.root.Ended && !slices.ContainsFunc([]string{fieldState, fieldQueue, fieldPromises, fieldWaiters, fieldJoined, fieldDelayed}, t.keeps):
			o.Delete = true
		case t.root != before || !in.State.Exists:
			body, _ := json.Marshal(t.root) // numbers and a bool cannot fail
			o.Root = &msg.Payload{Body: body}
		}
		return t.stored.damage
	})
}

func (t *turn) change(kind msg.ChangeKind, field, key string, value []byte) {
	t.outcome.Changes = append(t.outcome.Changes, msg.Change{Kind: kind, Field: field, Key: key, Value: value})
}

// keeps reports whether a map has entries after the turn. It counts on changes that add a new entry or remove a
// stored one. Only a write makes others, and its run is in the queue.
func (t *turn) keeps(field string) bool {
	count := t.stored.Len(field)
	for n := range t.outcome.Changes {
		switch c := &t.outcome.Changes[n]; {
		case c.Field != field:
		case c.Kind == msg.ChangePut:
			count++
		case c.Kind == msg.ChangeRemove:
			count--
		default:
			count = 0
		}
	}
	return count > 0
}

// refuse fails, so that its message becomes a dead letter.
func (t *turn) refuse() *msg.Error {
	return msg.Invalid("the command has no receiver: %s", t.Message.Marks.Call().Reason)
}

// malformed returns the error for an input that no part of the front end sends.
func (t *turn) malformed() *msg.Error {
	return msg.Invalid("malformed input for %s of object %s: deploy one version to all nodes", t.Message.Handler, t.Message.Target.Key)
}
