package client

import (
	"encoding/hex"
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

func (to *call) eraseEvents(r Request) error {
	to.target.Query = url.Values{"subject": {r.Key}}
	return to.setBody(r)
}
