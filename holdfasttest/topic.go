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

// Published returns the events of a topic, in order. The topics of a world keep all events, are never full, and
// have neither subscriptions nor sinks. It panics if the data of an event is no T.
func Published[T any](s State, topic holdfast.Topic[T]) (events []Event[T]) {
	fields := s.state.Entity(publish.Kind, topic.Name()).Fields
	if fields == nil {
		return nil
	}
	fields.Entries(eventsField, func(_ string, text []byte) bool {
		var e Event[T]
		if err := json.Unmarshal(text, &e); err != nil {
			panic(fmt.Sprintf("holdfasttest: event %d of topic %s: %v", len(events), topic.Name(), err))
		}
		events = append(events, e)
		return true
	})
	return events
}

// eventsField has the JSON of each Event, by its number.
const eventsField = "events"

// topics replaces the topics of a server, which would add a module to each test.
type topics struct{ program.Performer }

func (topics) Describe() program.Description {
	return program.Description{Kinds: []msg.Kind{{Name: publish.Kind, Prompt: true, Handlers: []msg.Handler{{Name: publish.Handler, Mode: msg.ModeUpdate}}}}}
}

func (topics) Turn(_ context.Context, t *msg.Turn) *msg.Outcome {
	return program.RunOwn(t, func(o *msg.Outcome) error {
		members, number := map[string]any{}, 0
		for _, a := range publish.Attributes(t) {
			members[a.Name] = a.Value
		}
		if data := t.Message.Payload.Body; len(data) > 0 {
			members["data"] = json.RawMessage(data)
		}
		if t.State.Fields != nil {
			number = t.State.Fields.Len(eventsField)
		}
		text, err := json.Marshal(members)
		o.Root = &msg.Payload{Body: []byte("{}")}
		o.Changes = []msg.Change{{Kind: msg.ChangePut, Field: eventsField, Key: fmt.Sprintf("%016x", number), Value: text}}
		return err
	})
}
