package answer

import "time"

// FeedKey describes a key of a feed.
type FeedKey struct {
	Key       string     `json:"key"`
	Entries   uint64     `json:"entries"` // that are kept
	Bytes     uint64     `json:"bytes"`
	Last      string     `json:"last"` // id of the newest entry
	Endpoints []Endpoint `json:"endpoints"`
}

// The states of an endpoint.
const (
	EndpointActive   = "active"
	EndpointFailing  = "failing"
	EndpointPaused   = "paused"
	EndpointOff      = "off"      // it has failed for too long, or has answered 410
	EndpointRestored = "restored" // paused, because the data is from a backup
)

// Endpoint describes an endpoint, without its secrets.
type Endpoint struct {
	Name         string    `json:"name"`
	URL          string    `json:"url"` // only the scheme and the host
	Signed       bool      `json:"signed"`
	State        string    `json:"state"`
	After        string    `json:"after"`  // its position
	Lag          uint64    `json:"lag"`    // kept entries after the position
	Missed       uint64    `json:"missed"` // entries that were trimmed before their delivery
	Failures     uint32    `json:"failures,omitempty"`
	Problem      string    `json:"problem,omitempty"`
	FailingSince time.Time `json:"failing_since,omitzero"`
	NextAttempt  time.Time `json:"next_attempt,omitzero"`
}
