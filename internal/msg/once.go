package msg

import "encoding/binary"

// This file has the nouns of activities that run at most once (docs/adr/0196), or on the worker of a key (docs/adr/0197).
// Both need ReaderRules.

// Once is the state of a task whose function begins at most once. It is 0 for other tasks. The numbers are stored.
type Once uint8

// The states.
const (
	OnceReady Once = iota + 1 // the function has not begun
	OnceHeld                  // its run is from a backup, so the lost server may have run it, and an operator decides
	OnceBegun                 // a runner has got the consent to begin it
)

// CodeOutcomeUnknown is the code of such a task whose function may have run. It has no trait, because
// programs for earlier releases may declare the same code.
const CodeOutcomeUnknown = "outcome_unknown"

// SetAtMostOnce gives a new task that option.
func (t *Task) SetAtMostOnce() {
	t.Once = OnceReady
	t.Retry = Retry{Attempts: 1}
}

// IsAtMostOnce reports whether a task has that option. One with OneAttempt never begins twice either, but its own
// errors and timeouts count as known, and a restore does not hold it.
func (t *Task) IsAtMostOnce() bool { return t.Once != 0 && !t.OneAttempt }

// OutcomeUnknown returns the error of a task whose function may have run. The reason is a text or an *Error.
// The result lacks the codes of that error, since CodeDeadlineExceeded tells a workflow that the function has not begun.
func (t *Task) OutcomeUnknown(reason any) *Error {
	err := Errorf(CodeOutcomeUnknown, "activity %s may have run, and is not repeated: %v", t.Activity, reason)
	err.Class = ClassConflict
	if cause, ok := reason.(*Error); ok {
		err.Log = cause.Log
	}
	return err
}

// Interrupted is OutcomeUnknown for a task whose runner is gone.
func (t *Task) Interrupted() *Error { return t.OutcomeUnknown("it was interrupted") }

// Failed returns an outcome of the attempt with a final error.
func (r *TaskRun) Failed(err *Error) *TaskOutcome {
	return &TaskOutcome{Target: r.Target, Name: r.Task.Name(), Attempt: r.Task.Attempt, Err: err}
}

// AskToBegin returns the heartbeat with which a runner that has a slot asks for the consent to begin the function.
// The waiter gets a reply once that is durable. An error in it is a refusal, which the runner passes on as the outcome.
func (r *TaskRun) AskToBegin(w Waiter) *TaskOutcome {
	return &TaskOutcome{Target: r.Target, Name: r.Task.Name(), Attempt: r.Task.Attempt, Once: OnceBegun, Waiter: w}
}

// ReturnConsent returns the heartbeat that takes AskToBegin back, even before its reply. The runner must know that the function
// has not begun since it asked, and must ask again before it does.
func (r *TaskRun) ReturnConsent() *TaskOutcome {
	return &TaskOutcome{Target: r.Target, Name: r.Task.Name(), Attempt: r.Task.Attempt, Once: OnceReady}
}

// WorkerKeyOf returns the hash of a key, which is never 0. Keys that collide merely share a worker.
func WorkerKeyOf(key string) uint32 {
	sum := FingerprintOf("worker key", key)
	return max(binary.BigEndian.Uint32(sum[:]), 1)
}
