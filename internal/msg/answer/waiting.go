package answer

import "time"

// WaitingPage is a page of the accepted work that has not taken effect.
type WaitingPage struct {
	Coverage
	Waiting []Item    `json:"waiting"`
	Total   int       `json:"total"`
	AsOf    time.Time `json:"as_of"`
	Next    string    `json:"next"` // a cursor; empty on the last page
}

// Item is a message in an inbox, or an activity.
type Item struct {
	Kind     string    `json:"kind"`
	Key      string    `json:"key"`
	ID       string    `json:"id"`                 // within its kind and key
	Workflow bool      `json:"workflow,omitempty"` // Kind is a workflow
	Exists   bool      `json:"exists"`             // the key has an entity or a run
	Type     string    `json:"type"`
	Name     string    `json:"name,omitempty"`    // of the handler, signal, event or activity
	Request  bool      `json:"request,omitempty"` // the signal is a request
	Sender   string    `json:"sender,omitempty"`
	Input    string    `json:"input,omitempty"` // the beginning of its JSON; absent if it is large
	Since    time.Time `json:"since,omitzero"`  // absent if a release up to 0.3.0 has stored it

	For     string      `json:"for"`
	Due     time.Time   `json:"due,omitzero"`     // of the delay, the next attempt, or the scheduled run
	Expires time.Time   `json:"expires,omitzero"` // when a signal without a run becomes a dead letter
	Reason  string      `json:"reason,omitempty"` // why the target is parked, or a request is deferred
	Holders []Target    `json:"holders,omitempty"`
	Queued  *QueuePlace `json:"queued,omitempty"`
	Pool    string      `json:"pool,omitempty"`
	Attempt uint32      `json:"attempt,omitempty"`
	Error   *Error      `json:"error,omitempty"` // of the previous attempt

	Remote *RemoteTarget `json:"remote,omitempty"` // of a request to another application; Kind and Key then name its place here
}

// Types of an Item.
const (
	ItemMessage      = "message"
	ItemCall         = "call"
	ItemSignal       = "signal"
	ItemStart        = "start"
	ItemEvent        = "event"
	ItemLock         = "lock"
	ItemOutcome      = "outcome" // of a step
	ItemCancellation = "cancellation"
	ItemActivity     = "activity"
	ItemRun          = "run" // that waits for its time or its permit
	ItemSentActivity = "sent_activity"
)

// CanEnd reports whether an operator may end the item. A run cannot go on without the others.
func (i Item) CanEnd() bool {
	return !i.Exists || (i.Type != ItemOutcome && i.Type != ItemCancellation)
}
