package topic

import (
	"errors"
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program/post"
	"github.com/holdfast-io/holdfast/internal/program/service/publish"
)

// The fields of a topic.
const (
	fieldSubscriptions = "u" // Subscription by name
	fieldEvents        = "l" // Event by number
)

// Bounds of a topic, and of a turn, whose record has 8 MiB.
const (
	bytesKept      = 64 << 20  // beside Config.EventsKept
	bytesMax       = 256 << 20 // beside Config.EventsMax
	BatchEventsMax = 1000      // of a request, and of a page
	BatchBytesMax  = 1 << 20   // of a request; the last event of a page may exceed it
)

// turn is the state of one turn of a topic.
type turn struct {
	*msg.Turn
	program *Program
	outcome *msg.Outcome
	root    Root
	fields  msg.Fields // without the changes of the turn

	added         [][]byte            // the events of this turn, encoded
	erased        map[uint64]bool     // the events that this turn has erased by their subject
	moved         map[string]Position // of the subscriptions that this turn has changed
	subscriptions int                 // their number after the turn
	bytes         int                 // of the events that the turn has added or delivered
	lags          bool                // the turn has seen a subscription that lags
}

func (t *turn) change(kind msg.ChangeKind, field, key string, value []byte) {
	t.outcome.Changes = append(t.outcome.Changes, msg.Change{Kind: kind, Field: field, Key: key, Value: value})
}

func eventKey(number uint64) string { return fmt.Sprintf("%016x", number) }

// event returns an event that the topic keeps, encoded, or nil if it is erased.
func (t *turn) event(number uint64) []byte {
	if t.erased[number] {
		return nil
	}
	if first := t.root.Next - uint64(len(t.added)); number >= first {
		return t.added[number-first]
	}
	value, _ := t.fields.Entry(fieldEvents, eventKey(number))
	return value
}

func (t *turn) handleCreate() error {
	t.outcome.Output = payload(&remote.Answer{Found: t.State.Exists && !t.root.Deleted})
	t.root.Deleted = false
	return nil
}

func (t *turn) handleDelete() error {
	if err := t.refuseForSinks(); err != nil || t.outcome.Err != nil {
		return err
	}
	t.outcome.Output = payload(&remote.Answer{Found: t.State.Exists && !t.root.Deleted})
	t.change(msg.ChangeClear, fieldEvents, "", nil)
	t.root.First, t.root.Bytes, t.root.Deleted, t.outcome.Exempt = t.root.Next, 0, true, true
	return nil
}

func (t *turn) isFull() bool {
	return t.root.Next-t.root.First >= t.program.config.EventsMax || t.root.Bytes >= bytesMax
}

// handleEmit adds an event of Go code.
func (t *turn) handleEmit() error {
	e := Event{ContentType: typeJSON, Body: t.Message.Payload.Body, Attributes: publish.Attributes(t.Turn)}
	if err := e.Check(); err != nil {
		t.outcome.Err, t.outcome.DeadLetter = msg.Invalid("%v", err), err.Error()
		return nil
	}
	return t.handleBatch(&Batch{[]Event{e}})
}

// handleBatch adds events, and starts the subscriptions that were not behind.
func (t *turn) handleBatch(b *Batch) error {
	first := t.root.Next
	if kept := first - t.root.First; t.isFull() {
		name, _, err := t.slowest()
		t.outcome.Err = msg.Errorf(msg.CodeConflict, "topic %q is full: subscription %q is %d events behind: repair its receiver, or delete it", t.Message.Target.Key, name, kept)
		t.outcome.DeadLetter = t.outcome.Err.Message
		return err
	}
	for _, e := range b.Events {
		e.Topic, e.Number, e.Stored = t.Message.Target.Key, t.root.Next, t.Now
		e.Trace = t.traceToKeep(&e)
		e.Hashed = len(e.Attributes) == 0
		encoded := codec.Append(nil, &e)
		t.change(msg.ChangePut, fieldEvents, eventKey(e.Number), encoded)
		t.added, t.bytes = append(t.added, encoded), t.bytes+len(encoded)
		t.root.Next++
	}
	t.root.Bytes, t.root.Deleted = t.root.Bytes+uint64(t.bytes), false
	return t.eachSubscription(func(name string, s *Subscription) error {
		if s.isBehind() {
			t.noteLag(s)
			return nil
		}
		s.Next = first
		err := t.advance(name, s)
		if s.isBehind() {
			t.store(name, s)
		}
		return err
	})
}

// finish writes the root into the outcome. It deletes a topic of which nothing is left.
func (t *turn) finish() error {
	if err := t.listIfLagging(); err != nil {
		return err
	}
	if t.root.Deleted && t.subscriptions == 0 && t.root.AgeMax == 0 {
		t.outcome.Delete, t.outcome.Changes = t.State.Exists, nil
		return nil
	}
	err := errors.Join(t.expire(), t.trim())
	t.outcome.Root = new(payload(&t.root))
	return err
}

// trim deletes old events that no subscription needs.
func (t *turn) trim() error {
	r := &t.root
	keepsTooMuch := func() bool { return r.Next-r.First > t.program.config.EventsKept || r.Bytes > bytesKept }
	if !keepsTooMuch() {
		return nil
	}
	_, needed, err := t.slowest()
	for ; r.First < needed && keepsTooMuch(); r.First++ {
		t.drop(r.First)
	}
	return err
}

// drop deletes an event, unless it is erased.
func (t *turn) drop(number uint64) {
	if encoded := t.event(number); encoded != nil {
		t.root.Bytes -= uint64(len(encoded))
		t.change(msg.ChangeRemove, fieldEvents, eventKey(number), nil)
	}
}

// slowest returns the subscription that needs the oldest event, and the number of that event. It
// returns the next number if no subscription is behind.
func (t *turn) slowest() (slowest string, needed uint64, err error) {
	needed = t.root.Next
	compare := func(name string, p Position) {
		if p.isBehind() && p.Next < needed {
			slowest, needed = name, p.Next
		}
	}
	for name, p := range t.moved {
		compare(name, p)
	}
	err = t.eachSubscription(func(name string, s *Subscription) error {
		if _, moved := t.moved[name]; !moved {
			compare(name, s.Position)
		}
		return nil
	})
	return slowest, needed, err
}

func (t *turn) handleRead(from *Place) error {
	var page Batch
	for n := max(from.Number, t.root.First); n < t.root.Next && len(page.Events) < BatchEventsMax && t.bytes < BatchBytesMax; n++ {
		var e Event
		encoded := t.event(n)
		if encoded == nil {
			continue
		}
		if err := codec.Decode("Event", encoded, &e); err != nil {
			return err
		}
		page.Events, t.bytes = append(page.Events, e), t.bytes+len(encoded)
	}
	t.outcome.Output = payload(&page)
	return nil
}

func (t *turn) handleDescribe() error {
	if !t.State.Exists {
		t.outcome.Err = msg.NotFound("no topic %q: publish to it, or subscribe", t.Message.Target.Key)
		return nil
	}
	a := answer.Topic{First: t.root.First, Next: t.root.Next, Bytes: t.root.Bytes, Subscriptions: []answer.Subscription{}}
	err := t.eachSubscription(func(name string, s *Subscription) error {
		shown := answer.Subscription{Name: name, Next: t.root.Next, Failures: s.Failures, Problem: s.problem(), Signed: s.Secret != ""}
		if s.isBehind() {
			shown.Next = s.Next
		}
		if !s.isHidden() {
			shown.Receiver = answer.Receiver{URL: post.Redacted(s.URL), Kind: s.Target.Kind, Key: s.Target.Key, Handler: s.Handler, Receipt: s.Receipt}
		}
		a.Subscriptions = append(a.Subscriptions, shown)
		return nil
	})
	if err == nil {
		err = t.describeRemoval(&a)
	}
	if err == nil {
		t.outcome.Output.Body, err = answer.Encode(a)
	}
	return err
}
