package topic

import (
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// This file has the two ends of a topic of KAR or Cloudstate that is a broker's
// (docs/design/cloudstate.md#topics-of-a-broker). Each is a topic.

// Handlers that only front ends call.
const (
	HandlerRelay = "relay" // Event: publishes it, and makes the sink of Config.Outlet if the topic has none
	HandlerFeed  = "feed"  // Feed
)

// RelayedBytesMax bounds the body of an event for HandlerRelay. By default Kafka refuses a record above 1 MiB, and
// that would stop the sink.
const RelayedBytesMax = 1_000_000

// Feed starts or stops the source of a topic. The topic decides, so the source changes in the order of the subscriptions.
type Feed struct {
	Start *Notice // is sent if an actor subscribes; may be nil
	Stop  *Notice // is sent if none does; may be nil
	Reply []byte  // the output of the turn
}

// Fields implements codec.Noun.
func (f *Feed) Fields(v *codec.Visitor) {
	codec.Optional(v, 1, &f.Start)
	codec.Optional(v, 2, &f.Stop)
	v.Bytes(3, &f.Reply)
}

func (t *turn) notify(n *Notice) {
	t.outcome.Sends = append(t.outcome.Sends, msg.Outgoing{Target: n.Target, Handler: n.Handler, Payload: msg.Payload{Body: n.Body}})
}

func (t *turn) hasSink() (found bool) {
	t.fields.Entries(fieldSubscriptions, func(name string, _ []byte) bool {
		found = strings.HasPrefix(name, sinkPrefix) && !strings.Contains(name, "/") // an actor's has one
		return !found
	})
	return found
}

func (t *turn) handleRelay(e *Event) error {
	if len(e.Body) > RelayedBytesMax {
		t.outcome.Err = msg.Errorf(msg.CodePayloadTooLarge, "the event has %d bytes: a broker takes at most %d", len(e.Body), RelayedBytesMax)
		t.outcome.DeadLetter = t.outcome.Err.Message
		return nil
	}
	first := t.root.Next
	if err := t.handleBatch(&Batch{[]Event{*e}}); err != nil || t.outcome.Err != nil || t.hasSink() {
		return err
	}
	return t.setSink(t.program.config.Outlet(t.Message.Target.Key, t.newTicket("")), first)
}

func (t *turn) handleFeed(f *Feed) error {
	subscribed := false
	err := t.eachSubscription(func(_ string, s *Subscription) error {
		subscribed = subscribed || (s.URL == "" && s.Target.Kind == "" && s.Sink == nil)
		return nil
	})

	switch {
	case subscribed && f.Start != nil:
		t.root.Paced = true
		t.notify(f.Start)
	case !subscribed && f.Stop != nil:
		t.notify(f.Stop)
	}

	t.root.Deleted = t.root.Deleted || !t.State.Exists
	t.outcome.Exempt = true
	t.outcome.Output = msg.Payload{ContentType: codec.ContentType, Body: f.Reply}
	return err
}

// Between two Acks, an actor of a paced topic gets at most 256 events, or about 16 MiB.
const (
	pacedEvents = 256
	pacedBytes  = 64 << 10
)

// paces reports whether an actor must acknowledge an event. Without that, a broker's backlog would move to its queue.
func (t *turn) paces(e *Event) bool {
	return t.root.Paced && (e.Number%pacedEvents == pacedEvents-1 || len(e.Body) > pacedBytes)
}
