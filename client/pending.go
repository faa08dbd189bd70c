package client

import (
	"encoding/json"
	"time"
)

// PendingStep is a step of a workflow run that has no result yet. The answers to
// [Describe] and [History] have a page of them.
type PendingStep struct {
	Step      uint64       `json:"step,omitempty"`   // number in the history; 0 for a signal or request, which is not a step
	Kind      string       `json:"kind"`             // activity, call, child, event, lock, promise, send, signal or timer
	Name      string       `json:"name,omitempty"`   // of the activity, handler, event, request or signal
	Label     string       `json:"label,omitempty"`  // from the code of the run, for callers that may read its history
	Target    *Ref         `json:"target,omitempty"` // entity or run that processes the step, or key of the lock
	Since     time.Time    `json:"since"`            // start of the step, or of waiting for the signal
	State     string       `json:"state,omitempty"`  // running, retrying, queued, locked, event, parked, paused, deferred, answered, permit, no_worker, held or remote; empty if nothing delays the step
	Reason    string       `json:"reason,omitempty"` // why the target is parked; with no_worker the pool or place, and with remote the application that has the target
	Ahead     int          `json:"ahead,omitempty"`  // number of inputs that the target processes first
	Attempt   uint32       `json:"attempt,omitempty"`
	LastError *StepError   `json:"last_error,omitempty"` // of the previous attempt
	Due       time.Time    `json:"due_at,omitzero"`      // of the timer or the next attempt
	Promise   string       `json:"promise,omitempty"`    // id for Resolve and Reject
	Holders   []LockHolder `json:"holders,omitempty"`    // of the lock that delays the step; with the state no_worker, the oldest holder of a slot
	Queued    *Queued      `json:"queued,omitempty"`     // of the state permit
	Calls     *Ref         `json:"calls,omitempty"`      // entity or run for which the function of an activity waits without a deadline
	Unawaited bool         `json:"unawaited,omitempty"`  // the run does not wait for this timer or promise now, as after it has lost a Select
	Request   bool         `json:"request,omitempty"`    // with the kind signal: the run waits for a request, which has a reply

	Heartbeat *StepHeartbeat `json:"heartbeat,omitempty"` // of an activity that has sent one, for callers that may read the history
}

// StepHeartbeat is the last detail that an activity has reported, in this attempt or an earlier one.
type StepHeartbeat struct {
	Detail      json.RawMessage `json:"detail"`                 // above 4 KiB, a string with its beginning
	DetailBytes uint64          `json:"detail_bytes,omitempty"` // of the whole detail, if Detail has only its beginning

	// ChangedAt is the time at which the server got this detail. Heartbeats that repeat the detail do not move it.
	// It is zero if the server has read the detail from storage, as after a restart.
	ChangedAt time.Time `json:"changed_at,omitzero"`
}

// StepError is the error of an attempt of a step.
type StepError struct {
	Code    string `json:"code"`
	Message string `json:"message,omitempty"`
}

// LockHolder is a workflow run that holds a lock.
type LockHolder struct {
	Workflow string    `json:"workflow"`
	ID       string    `json:"id"`
	Run      uint64    `json:"run"`
	Shared   bool      `json:"shared,omitempty"`
	Since    time.Time `json:"since"`
}
