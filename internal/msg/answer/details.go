package answer

import (
	"encoding/json"
	"time"
)

// EntityDetails describes the queue, the lock and the last changes of an entity, which need not exist.
type EntityDetails struct {
	TouchedAt time.Time  `json:"touched_at,omitzero"` // time of its last recorded turn
	Parked    *Parked    `json:"parked,omitempty"`
	Lock      *Lock      `json:"lock,omitempty"`
	Waiting   int        `json:"waiting"`
	Queue     []Queued   `json:"queue"`   // the first inputs
	Revisions []Revision `json:"changes"` // the newest first, as far as the memory or the log has them
}

// Queued is an input of an entity.
type Queued struct {
	Handler  string    `json:"handler"`          // or (lock), (delete)
	Sender   *Target   `json:"sender,omitempty"` // absent for a client or a reminder
	Since    time.Time `json:"since,omitzero"`
	Attempts uint32    `json:"attempts,omitempty"`
	State    string    `json:"state"` // as of a pending step
}

// Revision is the change of an entity by one turn.
type Revision struct {
	Version uint64        `json:"version"`
	Time    time.Time     `json:"time"`
	Handler string        `json:"handler,omitempty"` // absent for an event, and if it was read from the log
	Sender  *Target       `json:"sender,omitempty"`
	Fields  []FieldChange `json:"fields"`
	Partial bool          `json:"partial,omitempty"` // large values, further fields, or a patch of a trimmed state are left out
}

// FieldChange is the change of a part of a state. Without After, the part was removed.
type FieldChange struct {
	Path   string          `json:"path"`             // such as Balance, Held.a or Items[]; empty for the whole state
	Before json.RawMessage `json:"before,omitempty"` // absent for entries of maps and lists
	After  json.RawMessage `json:"after,omitempty"`
}
