package answer

import "encoding/json"

// Topic describes a topic.
type Topic struct {
	First         uint64         `json:"first"` // number of the oldest event that the topic keeps
	Next          uint64         `json:"next"`
	Bytes         uint64         `json:"bytes"`
	Subscriptions []Subscription `json:"subscriptions"`
}

// Receiver is the URL or the handler of a subscription.
type Receiver struct {
	URL     string `json:"url,omitempty"`
	Kind    string `json:"kind,omitempty"`
	Key     string `json:"key,omitempty"`
	Handler string `json:"handler,omitempty"`
}

// Subscription describes a subscription of a topic.
type Subscription struct {
	Name string `json:"name"`
	Receiver
	Next     uint64 `json:"next"` // number of the first event that the receiver does not have
	Failures uint32 `json:"failures,omitempty"`
	Problem  string `json:"problem,omitempty"`
}

// EventPage is a page of the events of a topic.
type EventPage struct {
	Events []json.RawMessage `json:"events"`
	Next   uint64            `json:"next"`
}
