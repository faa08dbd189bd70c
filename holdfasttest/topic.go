package holdfasttest

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/publish"
)

// Event is an event of a topic.
type Event[T any] struct {
	ID     string    `json:"id"`
	Source string    `json:"source"`
	Type   string    `json:"type"`
	Key    string    `json:"subject"`
	Time   time.Time `json:"time"`
	Value  T         `json:"data"`
}

// Published returns the events of a topic, in order. The topics of a world keep all events that are neither
// erased nor expired, are never full, and have neither subscriptions nor sinks. It panics if the data
// of an event is no T.
func Published[T any](s State, topic holdfast.Topic[T]) (events []Event[T]) {
	fields := s.state.Entity(publish.Kind, topic.Name()).Fields
	if fields == nil {
		return nil
	}
	fields.Entries(eventsField, func(_ string, text []byte) bool {
		var e Event[decoded[T]]
		if err := json.Unmarshal(text, &e); err != nil {
			panic(fmt.Sprintf("holdfasttest: event %d of topic %s: %v", len(events), topic.Name(), err))
		}
		events = append(events, Event[T]{ID: e.ID, Source: e.Source, Type: e.Type, Key: e.Key, Time: e.Time, Value: e.Value.value})
		return true
	})
	return events
}

// eventsField has the JSON of each Event, by its number.
const eventsField = "events"

// topics replaces the topics of a server, which would add a module to each test.
type topics struct{ program.Performer }

func (topics) Describe() program.Description {
	kind := msg.Kind{Name: publish.Kind, Prompt: true}
	for _, name := range []string{publish.HandlerAge, publish.Handler, publish.HandlerErase, publish.HandlerExpire} {
		kind.Handlers = append(kind.Handlers, msg.Handler{Name: name, Mode: msg.ModeUpdate})
	}
	return program.Description{Kinds: []msg.Kind{kind}}
}

// topicTurn is a turn of a topic. Its JSON is the root.
type topicTurn struct {
	Next   int
	AgeMax time.Duration

	turn    *msg.Turn
	outcome *msg.Outcome
}

func (topics) Turn(_ context.Context, in *msg.Turn) *msg.Outcome {
	return program.RunOwn(in, func(o *msg.Outcome) (err error) {
		t := &topicTurn{turn: in, outcome: o}
		_ = json.Unmarshal(in.State.Root.Body, t) // a new topic has no root
		switch in.Message.Handler {
		case publish.Handler:
			err = t.add()
		case publish.HandlerErase:
			err = t.erase()
		case publish.HandlerAge:
			err = json.Unmarshal(in.Message.Payload.Body, &t.AgeMax)
			fallthrough
		default:
			t.expire()
		}
		root, _ := json.Marshal(t) // numbers have a JSON form
		o.Root = &msg.Payload{Body: root}
		return err
	})
}

func (t *topicTurn) add() error {
	members := map[string]any{}
	for _, a := range publish.Attributes(t.turn) {
		members[a.Name] = a.Value
	}
	if data := t.turn.Message.Payload.Body; len(data) > 0 {
		members["data"] = json.RawMessage(data)
	}
	text, err := json.Marshal(members)
	t.outcome.Changes = []msg.Change{{Kind: msg.ChangePut, Field: eventsField, Key: fmt.Sprintf("%016x", t.Next), Value: text}}
	t.Next++
	if fields := t.turn.State.Fields; t.AgeMax > 0 && (fields == nil || fields.Len(eventsField) == 0) {
		t.expireAt(t.turn.Now.Add(t.AgeMax))
	}
	return err
}

func (t *topicTurn) erase() error {
	var erasure publish.Erasure
	err := json.Unmarshal(t.turn.Message.Payload.Body, &erasure)
	for number, e := range t.events {
		if e.Key == erasure.Subject {
			t.remove(number)
		}
	}
	t.outcome.Output.Body = fmt.Append(nil, len(t.outcome.Changes))
	return err
}

func (t *topicTurn) expire() {
	if t.AgeMax == 0 {
		return
	}
	for number, e := range t.events {
		if due := msg.TimeOf(e.Time).Add(t.AgeMax); due > t.turn.Now {
			t.expireAt(due)
			return
		}
		t.remove(number)
	}
}

func (t *topicTurn) expireAt(due msg.Time) {
	t.outcome.Remind = []msg.Reminder{{Name: publish.HandlerExpire, Handler: publish.HandlerExpire, Due: due}}
}

func (t *topicTurn) remove(number string) {
	t.outcome.Changes = append(t.outcome.Changes, msg.Change{Kind: msg.ChangeRemove, Field: eventsField, Key: number})
}

// events yields the events before the turn, in order.
func (t *topicTurn) events(yield func(string, Event[json.RawMessage]) bool) {
	if t.turn.State.Fields == nil {
		return
	}
	t.turn.State.Fields.Entries(eventsField, func(number string, text []byte) bool {
		var e Event[json.RawMessage]
		_ = json.Unmarshal(text, &e) // add has written it
		return yield(number, e)
	})
}
