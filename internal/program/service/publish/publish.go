// Package publish defines the message with which Go code adds an event to a topic (docs/design/sources-and-sinks.md#sinks). Package
// topic receives it. The SDK cannot import that package, which needs a module for charsets.
//
// Invariants:
//
//  1. The payload is the data in JSON, and the headers are the attributes, so operators can read a dead letter.
//  2. The journal of a workflow has neither the id nor the time. Ids of a workflow depend on indexes of the log,
//     which a restored server uses again; the id of an event does not.
package publish

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"
	"unicode"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Names in the log.
const (
	Kind    = `\kar-topic` // of all topics; KAR had them first
	Handler = "emit"

	prefix        = "ce-"
	headerType    = prefix + "type"
	headerSubject = prefix + "subject"
)

// DataBytesMax bounds the data of an event, like a request over HTTP.
const DataBytesMax = 1 << 20

// Check returns an error unless a topic takes a request with client.Publish.
func Check(r *client.Request) *msg.Error {
	switch {
	case msg.ValidKey(r.Kind) != nil:
		return msg.Invalid("the name of a topic is %.100q: want 1 to %d bytes of UTF-8", r.Kind, msg.KeyBytesMax)
	case !isAttribute(r.Handler):
		return msg.Invalid("the type of an event is %.100q: want a key without control characters", r.Handler)
	case r.Key != "" && !isAttribute(r.Key):
		return msg.Invalid("the key of an event is %.100q: want a valid key without control characters, or none", r.Key)
	case len(r.Body) > DataBytesMax:
		return msg.Errorf(msg.CodePayloadTooLarge, "the event has %d bytes: want at most %d", len(r.Body), DataBytesMax)
	case len(r.Header) > 0:
		return msg.Invalid("an event takes no headers: put the value into its data")
	}
	return nil
}

func isAttribute(text string) bool {
	return msg.ValidKey(text) == nil && !strings.ContainsFunc(text, unicode.IsControl)
}

// Message returns a checked request as a message.
func Message(r *client.Request) msg.Outgoing {
	m := msg.Outgoing{Target: msg.Ref{Kind: Kind, Key: r.Kind}, Handler: Handler, Payload: msg.Payload{Body: r.Body}}
	m.Headers = []msg.Header{{Name: headerType, Value: r.Handler}}
	if r.Key != "" {
		m.Headers = append(m.Headers, msg.Header{Name: headerSubject, Value: r.Key})
	}
	return m
}

// Request is the inverse of Message.
func Request(m *msg.Outgoing) client.Request {
	return client.Request{Operation: client.Publish, Kind: m.Target.Key, Key: value(m.Headers, headerSubject), Handler: value(m.Headers, headerType), Body: m.Payload.Body}
}

func value(headers []msg.Header, name string) string {
	for _, h := range headers {
		if h.Name == name {
			return h.Value
		}
	}
	return ""
}

// Stamp gives the events of an outcome their id, source and time, which its record then has.
func Stamp(ctx context.Context, app string, t *msg.Turn, o *msg.Outcome) {
	for n := range o.Sends {
		if m := &o.Sends[n]; m.Target.Kind == Kind {
			m.Headers = append(m.Headers, msg.Header{Name: prefix + "id", Value: program.NewID(ctx)},
				msg.Header{Name: prefix + "source", Value: "/" + url.PathEscape(app) + "/" + url.PathEscape(t.Message.Target.Kind)},
				msg.Header{Name: prefix + "time", Value: timeOf(t)})
		}
	}
}

func timeOf(t *msg.Turn) string { return t.Now.Std().UTC().Format(time.RFC3339Nano) }

// Attributes returns the attributes of the event in a turn of a topic. The request of a client has no stamp,
// because its repeats must be equal; the turn then gives the id and the time.
func Attributes(t *msg.Turn) []msg.Header {
	m := t.Message
	id := value(m.Headers, prefix+"id")
	if id == "" {
		id = fmt.Sprintf("%x", msg.FingerprintOf(m.Target.Key, fmt.Sprint(m.Invocation, t.State.Version, int64(t.Now))))
	}
	all := []msg.Header{
		{Name: "specversion", Value: "1.0"}, {Name: "id", Value: id}, {Name: "source", Value: cmp.Or(value(m.Headers, prefix+"source"), client.PublishSource)},
		{Name: "type", Value: value(m.Headers, headerType)}, {Name: "time", Value: cmp.Or(value(m.Headers, prefix+"time"), timeOf(t))},
	}
	if subject := value(m.Headers, headerSubject); subject != "" {
		all = append(all, msg.Header{Name: "subject", Value: subject})
	}
	return all
}
