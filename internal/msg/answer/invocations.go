package answer

import "time"

// Invocations counts the open invocations of services by their handlers.
type Invocations struct {
	Handlers  []HandlerCount `json:"handlers"`
	Uncounted int            `json:"uncounted,omitempty"` // the newest ones beyond a limit; with any, the counts are lower bounds
}

// HandlerCount is the number of open invocations of one handler in one condition.
type HandlerCount struct {
	Service   string    `json:"service"`
	Handler   string    `json:"handler"`
	Condition string    `json:"condition"`
	Count     int       `json:"count"`
	Oldest    time.Time `json:"oldest,omitzero"` // the earliest start
	ID        string    `json:"id"`              // of the oldest
	Key       string    `json:"key,omitempty"`   // of its object or workflow
	Scope     string    `json:"scope,omitempty"` // of the oldest
	Error     *Error    `json:"error,omitempty"` // its last one
}
