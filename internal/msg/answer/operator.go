package answer

import (
	"encoding/json"
	"time"
)

// ParkedPage is a page of the parked entities.
type ParkedPage struct {
	Coverage
	Parked []ParkedEntity `json:"parked"`
	Total  int            `json:"total,omitempty"` // on all pages
	AsOf   time.Time      `json:"as_of,omitzero"`  // the until of an action on them
	Next   string         `json:"next"`            // a cursor; empty on the last page
}

// ParkedEntity is an entity that processes no inputs until it is resumed.
type ParkedEntity struct {
	Kind string `json:"kind"`
	Key  string `json:"key"`
	Parked
	Workflow bool       `json:"workflow,omitempty"` // Kind is a workflow
	Cause    string     `json:"cause,omitempty"`
	Attempts int        `json:"attempts,omitempty"` // that failed in a row, in this process
	Message  *StoppedAt `json:"message,omitempty"`
}

// Parked describes why an entity or a run processes no inputs.
type Parked struct {
	Reason  string    `json:"reason"`
	Since   time.Time `json:"since"`
	Waiting int       `json:"waiting"`         // number of pending inputs
	Unfit   bool      `json:"unfit,omitempty"` // it is a run whose journal does not fit the code
}

// LockPage is a page of the keys that workflows hold.
type LockPage struct {
	Locks []Lock `json:"locks"`
	Next  string `json:"next"` // a cursor; empty on the last page
}

// Lock is a key that workflows hold. For kinds with an affinity, Kind is the affinity.
type Lock struct {
	Kind    string       `json:"kind"`
	Key     string       `json:"key"`
	Waiting int          `json:"waiting"` // number of pending inputs and lock requests
	Holders []LockHolder `json:"holders"`
}

// LockHolder is a run of a workflow that holds a lock.
type LockHolder struct {
	Workflow string    `json:"workflow"`
	ID       string    `json:"id"`
	Run      uint64    `json:"run"`
	Shared   bool      `json:"shared"`
	Since    time.Time `json:"since"`
}

// DeadLetterPage is a page of the dead letters.
type DeadLetterPage struct {
	Coverage
	DeadLetters []DeadLetter `json:"dead_letters"`
	Total       int          `json:"total,omitempty"` // on all pages
	AsOf        time.Time    `json:"as_of,omitzero"`  // the until of an action on them
	Next        string       `json:"next"`            // a cursor; empty on the last page
}

// DeadLetter is a message that the server does not retry.
type DeadLetter struct {
	ID      string          `json:"id"`
	Kind    string          `json:"kind"`
	Key     string          `json:"key"`
	Handler string          `json:"handler"`
	Input   json.RawMessage `json:"input"`
	Reason  string          `json:"reason"`
	Time    time.Time       `json:"time"`
	State   json.RawMessage `json:"state,omitempty"`  // of a machine, at Time
	Sender  string          `json:"sender,omitempty"` // kind/key; empty for a client
	Cause   string          `json:"cause,omitempty"`

	Remote *RemoteTarget `json:"remote,omitempty"` // of a message to another application; Kind and Key then name its place here
}
