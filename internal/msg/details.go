package msg

// Details describes the queue and the last changes of an entity.
type Details struct {
	Touched   Time // of its last recorded turn
	Waiting   int  // inputs, including the running one
	Queue     []Queued
	Revisions []Revision // the newest first
}

// Queued is an input of an entity.
type Queued struct {
	Kind     MessageKind
	Handler  string
	Sender   Ref
	Since    Time
	Attempts uint32
	Obstacle Obstacle
}

// Revision is the change of an entity by one record.
type Revision struct {
	Version       Index
	Time          Time
	Handler       string // empty if the record was read from the log, which does not have it
	Sender        Ref
	Before, After Payload  // the root
	Changes       []Change // of maps and lists, and a deletion
	Partial       bool     // large values, further changes, or a patch of a trimmed root are left out
}
