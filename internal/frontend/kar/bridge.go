package kar

import (
	"encoding/base64"
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file has an actor's part in topics that are a broker's (docs/design/cloudstate.md#topics-of-a-broker).

// The headers of HandlerChange with a subscription to such a topic. The repeat of a request must have the same
// body, but has other offsets.
const (
	headerTopic = "topic"
	headerFeed  = "feed" // topic.Feed in base64
)

// FeedHeaders returns the headers with which a change of a subscription also starts the source of its topic.
func FeedHeaders(name string, start *topic.Notice) []msg.Header {
	return []msg.Header{{Name: headerTopic, Value: name}, {Name: headerFeed, Value: base64.StdEncoding.EncodeToString(codec.Append(nil, &topic.Feed{Start: start}))}}
}

// replyByTopic leaves the reply of a change to the topic, if it has FeedHeaders. The topic has the subscription by then,
// so it misses no record that is written after the reply.
func (a *actorTurn) replyByTopic() error {
	name := msg.HeaderOf(a.t.Message.Headers, headerTopic)
	if name == "" {
		return nil
	}
	var f topic.Feed
	encoded, err := base64.StdEncoding.DecodeString(msg.HeaderOf(a.t.Message.Headers, headerFeed))
	if err == nil {
		err = codec.Decode("Feed", encoded, &f)
	}
	f.Reply = a.o.Output.Body
	a.o.Output = msg.Payload{}
	a.o.Tail = &msg.Outgoing{Target: topic.Ref(name), Handler: topic.HandlerFeed, Payload: payload(codec.Append(nil, &f))}
	return err
}

// Bounds of the queue of an actor for events that need an Ack. Further events wait in their topic, and then in the broker.
const (
	pacedWaitingMax = 1000
	pacedBytesMax   = 64 << 20 // if all were as large as the event
)

// admit answers an event that needs an Ack. It reports whether the actor takes the event now.
func (a *actorTurn) admit(e *topic.Event) bool {
	if e.Ticket == "" {
		return true
	}
	waiting := int(a.root.Waiting)
	ack := topic.Ack{Ticket: e.Ticket, Delivered: waiting < pacedWaitingMax && waiting*len(e.Body) < pacedBytesMax}
	if !ack.Delivered {
		ack.Busy = true
		ack.Problem = fmt.Sprintf("the actor is busy: %d invocations wait", waiting)
	}
	a.o.Sends = append(a.o.Sends, msg.Outgoing{Target: topic.Ref(e.Topic), Handler: topic.HandlerAck, Payload: payload(codec.Append(nil, &ack))})
	return ack.Delivered
}

// Source returns the message that makes the source of a topic, at the first or the last offsets of its bounds. These
// are nil if the broker lacks the topic. A null value reaches actors as an empty one.
func Source(b connect.Bridge, name string, bounds *broker.Bounds, newest bool) *topic.Notice {
	rule := connect.SourceRule{From: b.Broker + "/" + name, To: "topic/" + name, Raw: true, Tombstones: "deliver"}
	if newest && bounds != nil {
		rule.Start = connect.Newest
	}
	return connect.EnsureSource(b.SourceName(name), rule, bounds)
}
