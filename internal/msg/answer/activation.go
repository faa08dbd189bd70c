package answer

import "time"

// StateHeld is the state of an activity whose next attempt waits for the activation.
const StateHeld = "held"

// Held describes restored data that waits for its activation. Until then, the server only reads.
type Held struct {
	RestoredAt time.Time `json:"restored_at"`
}

// Activation is the result of an activation.
type Activation struct {
	Activated bool `json:"activated"` // false: the data was not held

	// RestoredAt is the time that the data has recorded for its last restore, usually that of the activation. It is zero without one.
	RestoredAt time.Time `json:"restored_at,omitzero"`
}
