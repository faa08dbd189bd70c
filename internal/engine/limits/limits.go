// Package limits defines the limits of a partition and their defaults.
//
// Invariant: everything that a partition keeps beside entities has a limit here, or a
// constant at its definition.
package limits

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Limits bounds the memory of a partition, and the number and the pauses of its attempts.
type Limits struct {
	StateBytesMax      int           // of an entity's root; a kind may set its own
	RecordBytesMax     int           // of one value of a workflow, and of all that a turn of an entity writes
	AttemptsMax        uint32        // of one input; after them it is given up, or its instance is parked
	RetryDelay         time.Duration // before the second attempt; it doubles with each further attempt
	RetryDelayMax      time.Duration
	AcceptAfter        time.Duration // time after which a waiting message is stored at its receiver
	AckAfter           time.Duration // time after which acknowledgements get a record of their own
	Retention          time.Duration // of answers
	RetentionMin       time.Duration // of the last answer of a session, which an erasure or a move may delete afterwards
	OutboxBytesMax     int           // of messages to deliver; above it, requests from outside are refused
	QueueMax           int           // of inputs from outside that wait at one key
	NeverShed          bool          // a key with a long queue accepts even the calls that will miss their deadlines
	DeadLettersMax     int           // in memory, if there are rows; above it they are only in those
	DeadLetterBytesMax int
	WaitersMax         int           // of requests that wait for one invocation
	SubmissionsMax     int           // of pending invocations that are remembered
	SubmissionBytes    int           // of messages in inboxes; above it, submissions are refused
	WorkflowRetention  time.Duration // of ended workflows; a kind may set its own
	SignalRetention    time.Duration // of a signal whose run has not started; then it becomes a dead letter
	HeavyRunBytes      int           // of the inputs of a run's open activities; above it, the run is reported. A larger instance is not held twice. 0 means never
}

// WithDefaults returns the limits with defaults in place of zero values.
func (l Limits) WithDefaults() Limits {
	set(&l.StateBytesMax, msg.StateBytesDefault)
	set(&l.RecordBytesMax, 8<<20)
	set(&l.AttemptsMax, 5)
	set(&l.RetryDelay, 100*time.Millisecond)
	set(&l.RetryDelayMax, 30*time.Second)
	set(&l.AcceptAfter, time.Second)
	set(&l.AckAfter, 20*time.Millisecond)
	set(&l.Retention, 24*time.Hour)
	set(&l.RetentionMin, 10*time.Minute)
	set(&l.OutboxBytesMax, 64<<20)
	set(&l.QueueMax, 10_000)
	set(&l.DeadLettersMax, 1_000)
	set(&l.DeadLetterBytesMax, 64<<20)
	set(&l.WaitersMax, 1_000)
	set(&l.SubmissionsMax, 1_000_000)
	set(&l.SubmissionBytes, 256<<20)
	set(&l.WorkflowRetention, 7*24*time.Hour)
	set(&l.SignalRetention, 7*24*time.Hour)
	return l
}

func set[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}
