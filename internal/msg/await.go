package msg

import "strings"

// This file defines the nouns of starts that other applications name by their idempotency keys (docs/adr/0231).
//
// The reply to OperationAwait has the ends in Keys and Workflows. They have no fields of their own, because each call
// copies a Reply.

// NamedStart names a start by the id of its run and its idempotency key.
type NamedStart struct{ ID, Key string }

// EndsBytesMax is the size after which a reply to OperationAwait gets no further end. The caller asks again for the others.
const EndsBytesMax = 1 << 20

// StartEnd is the outcome of a start that is not pending.
type StartEnd struct {
	ID, Key string
	Known   bool // false: neither its answer nor a run that it owns is kept
	Own     bool // it has begun the present run of its id
	Output  Payload
	Err     *Error

	// The run's Workflow.FarSentAt, if the start has met it ended, and its sender's id had begun it. Otherwise it is 0.
	OldSentAt Time
}

// Size returns the bytes of the values in an end.
func (e *StartEnd) Size() int { return len(e.ID) + len(e.Key) + len(e.Output.Body) + e.Err.Size() }

// AddEnd adds an end to the reply to OperationAwait.
func (r *Reply) AddEnd(e StartEnd) {
	run := new(Workflow)
	if e.Known {
		run = EndedWith(e.Output, e.Err)
	}
	run.Joined = !e.Own
	run.FarSentAt = e.OldSentAt

	r.Keys = append(r.Keys, e.Key+"\n"+e.ID) // An idempotency key is one line.
	r.Workflows = append(r.Workflows, run)
}

// HasEnds reports whether the reply to OperationAwait has an end.
func (r *Reply) HasEnds() bool { return len(r.Keys) > 0 }

// TakeEnds removes and returns the ends of the reply to OperationAwait.
func (r *Reply) TakeEnds() []StartEnd {
	ends := make([]StartEnd, len(r.Workflows))
	for n, run := range r.Workflows {
		key, id, _ := strings.Cut(r.Keys[n], "\n")
		ends[n] = StartEnd{ID: id, Key: key, Known: run.Status.Ended(), Own: !run.Joined, Output: run.Output, Err: run.Err}
		ends[n].OldSentAt = run.FarSentAt
	}
	r.Keys, r.Workflows = nil, nil
	return ends
}

// Unavailable returns the number of starts in a request with OperationAwait whose partitions have not answered.
func (r *Reply) Unavailable() int { return int(r.Version) }

// SetUnavailable sets the result of Unavailable.
func (r *Reply) SetUnavailable(starts int) { r.Version = Index(starts) }

// SparedReply returns the reply to the cancellation of a pending start that has only joined its run.
func SparedReply() Reply {
	return Reply{Found: true, Workflow: &Workflow{Status: WorkflowRunning, Joined: true}}
}

// IsSpared reports whether the reply to OperationCancel is SparedReply.
func (r *Reply) IsSpared() bool { return r.Workflow != nil && r.Workflow.Joined }
