package cloudstate

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file translates between CloudEvents and the messages of a user function.

// The URLs of types, or their beginnings.
const (
	urlProtobuf = "type.googleapis.com/"
	urlJSON     = "json.cloudstate.io/"
	urlString   = "p.cloudstate.io/string"
	urlBytes    = "p.cloudstate.io/bytes"
)

// typeAny is the content type of data whose attribute "type" is a whole URL.
const typeAny = "application/vnd.cloudstate.protobuf.any"

// wrapped is the message in which a user function has JSON, a text or bytes.
type wrapped struct{ data []byte }

func (w *wrapped) Fields(v *codec.Visitor) { v.Bytes(1, &w.data) }

// loggedEvent returns an event of an entity as a CloudEvent.
func loggedEvent(log, id string, sequence uint64, event Any) *topic.Event {
	return &topic.Event{ContentType: typeAny, Body: event.Value, Attributes: []msg.Header{
		{Name: "specversion", Value: "1.0"}, {Name: "id", Value: fmt.Sprintf("%s/%d", id, sequence)},
		{Name: "source", Value: log}, {Name: "type", Value: event.Type}, {Name: "subject", Value: id},
	}}
}

// MessageOf returns the message for an event.
func MessageOf(e *topic.Event) Message {
	e.Complete()
	m := Message{Payload: payloadOf(e)}
	unnamed := "application/octet-stream"
	if strings.HasPrefix(m.Payload.Type, urlJSON) {
		unnamed = "application/json"
	}
	for _, h := range append(e.Headers(), msg.Header{Name: "Content-Type", Value: cmp.Or(e.ContentType, unnamed)}) {
		m.Metadata = append(m.Metadata, Metadatum{Key: h.Name, Value: []byte(h.Value)})
	}
	return m
}

func payloadOf(e *topic.Event) Any {
	url, name := urlBytes, e.Attribute("type")
	media := topic.MediaType(e.ContentType)
	form, data := e.Data()
	switch {
	case media == typeAny:
		return Any{name, e.Body}
	case media == "application/protobuf", media == "application/x-protobuf", media == "application/vnd.google.protobuf":
		return Any{urlProtobuf + name[strings.LastIndex(name, "/")+1:], e.Body}
	case form == topic.FormJSON, media != "" && topic.IsJSON(media):
		url = urlJSON + name
	case form == topic.FormText && strings.HasPrefix(media, "text/"):
		url = urlString
	default:
		data = e.Body
	}
	return Any{url, codec.Append(nil, &wrapped{data})}
}

// EventOf returns the event for a reply. Its metadata may set the attributes.
func EventOf(m *Message, source, id string) (e *topic.Event, err error) {
	e = &topic.Event{ContentType: "application/protobuf", Body: m.Payload.Value}
	for _, entry := range m.Metadata {
		if name, ok := strings.CutPrefix(strings.ToLower(entry.Key), topic.HeaderPrefix); ok && name != "datacontenttype" {
			e.Default(name, string(entry.Value))
		}
	}
	unwrap := func(contentType string) {
		var w wrapped
		err = codec.DecodeKnown("payload", e.Body, &w)
		e.ContentType, e.Body = contentType, w.data
	}
	url := m.Payload.Type
	_, name, _ := strings.Cut(url, "/")
	switch {
	case strings.HasPrefix(url, urlJSON):
		unwrap("application/json")
	case url == urlString:
		unwrap("text/plain; charset=utf-8")
	case url == urlBytes:
		unwrap("application/octet-stream")
	case strings.HasPrefix(url, "p.cloudstate.io/"):
		e.ContentType, name = typeAny, url
	}
	e.Default("specversion", "1.0")
	e.Default("id", id)
	e.Default("source", source)
	e.Default("type", name)
	return e, cmp.Or(err, e.Check())
}
