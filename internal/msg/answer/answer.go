package answer

import (
	"encoding/json"
	"time"
)

// Failure is the answer to a request that has failed.
type Failure struct {
	Error Error `json:"error"`
	Final bool  `json:"final,omitempty"` // it is the stored answer of the request, so a retry gets it again

	RetryAfter uint32 `json:"retry_after,omitempty"` // in seconds, if an update has asked for a later retry
}

// Error is the error of a request or of an invocation.
type Error struct {
	Class        *uint8          `json:"class,omitempty"` // of an invocation, or with ?remote=true; otherwise the HTTP status shows it
	Code         string          `json:"code"`
	Message      string          `json:"message"`
	Detail       json.RawMessage `json:"detail,omitempty"`
	DetailBase64 []byte          `json:"detail_base64,omitempty"` // a detail that is not JSON
	Also         []string        `json:"also,omitempty"`
}

// SetDetail sets the detail from the bytes of a handler's error.
func (e *Error) SetDetail(detail []byte) {
	if json.Valid(detail) {
		e.Detail = detail
	} else {
		e.DetailBase64 = detail
	}
}

// DetailBytes returns the bytes that were passed to SetDetail.
func (e *Error) DetailBytes() []byte {
	if e.DetailBase64 != nil {
		return e.DetailBase64
	}
	return e.Detail
}

// Data replaces a value that is not JSON. An entry of a map or list has no content
// type.
type Data struct {
	ContentType string `json:"content_type,omitempty"`
	Base64      []byte `json:"base64"`
}

// Submitted is the answer to a request that is durable and not yet processed.
type Submitted struct {
	InvocationID string `json:"invocation_id"`
	Ended        bool   `json:"ended,omitempty"` // another application has asked for the end of the update
}

// Invocation describes an invocation. A failed one has an error, a completed one a
// result.
type Invocation struct {
	ID     string          `json:"id"`
	Status string          `json:"status"`
	Result json.RawMessage `json:"result,omitempty"`
	Error  *Error          `json:"error,omitempty"`
}

// KeyPage is a page of the keys of a kind.
type KeyPage struct {
	Coverage
	Entities []string        `json:"entities"`
	Details  []EntitySummary `json:"details,omitzero"` // one for each key, if requested
	Next     string          `json:"next"`             // the last key; empty on the last page
}

// Entity is the committed state of an entity, including its maps and lists.
type Entity struct {
	Kind    string          `json:"kind"`
	Key     string          `json:"key"`
	Version uint64          `json:"version"`
	State   json.RawMessage `json:"state"`

	// Unreadable is the reason why the present code cannot read the state, which is then shown as it is stored.
	Unreadable string `json:"unreadable,omitempty"`
}

// Reminders lists the reminders of an entity.
type Reminders struct {
	Reminders []Reminder `json:"reminders"`
}

// Reminder is a pending reminder of an entity.
type Reminder struct {
	Name    string    `json:"name"`
	Handler string    `json:"handler"`
	Due     time.Time `json:"due"`
	Every   string    `json:"every,omitempty"` // a Go duration
	Cron    string    `json:"cron,omitempty"`
}

// Health is the answer of /healthz and /readyz.
type Health struct {
	Status string `json:"status"`
}
