package client

import (
	"encoding/hex"
	"net/http"
	"net/url"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Publish adds an event to a topic: Kind is the name of the topic, Handler the type of the event, Key its
// subject or empty, and Body its data in JSON. The event is durable when Invoke returns. There is no body.
//
// The repeats of a request must be equal. So over HTTP, an event with an IdempotencyKey has no time, and its
// id depends only on the request.
const Publish Operation = "publish"

// PublishSource is the source of the events that clients publish.
const PublishSource = "/client"

func (to *call) publish(r Request) error {
	if err := checkSegment("topic", r.Kind); err != nil {
		return err
	}
	to.path, to.changes = "/v1/topics/"+url.PathEscape(r.Kind), true
	id := RunID("", "")
	if r.IdempotencyKey != "" {
		sum := msg.FingerprintOf(r.Kind, r.Handler, r.Key, r.IdempotencyKey, string(r.Body))
		id = hex.EncodeToString(sum[:])
	} else {
		to.header.Set("Ce-Time", time.Now().UTC().Format(time.RFC3339Nano))
	}
	to.header.Set("Ce-Specversion", "1.0")
	to.header.Set("Ce-Id", id)
	to.header.Set("Ce-Source", PublishSource)
	to.header.Set("Ce-Type", url.PathEscape(r.Handler))
	if r.Key != "" {
		to.header.Set("Ce-Subject", url.PathEscape(r.Key))
	}
	return to.setBody(r)
}

// Operations on the topic Kind that need the role operate. Changes are durable when Invoke returns.
const (
	EraseEvents Operation = "erase_events" // erases the events whose subject is Key; returns {"erased":N,"dead_letters":N}
	SetTopic    Operation = "set_topic"    // stores Body, {"max_age":"30d"}; no body
)

func (to *call) changeTopic(r Request) error {
	if err := checkSegment("topic", r.Kind); err != nil {
		return err
	}
	path := "/v1/topics/" + url.PathEscape(r.Kind)
	to.changes = true
	err := to.setBody(r)
	if r.Operation == SetTopic {
		to.method, to.path = http.MethodPut, path+"/settings"
	} else {
		to.method, to.path = http.MethodDelete, path+"/events"
		to.setQuery(url.Values{"subject": {r.Key}})
	}
	return err
}
