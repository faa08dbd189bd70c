package answer

import (
	"encoding/json"
	"strings"
	"time"
)

// Workflow describes a run of a workflow. A run that has ended has a result or an
// error; lists omit these, the progress, the attributes and the promises.
type Workflow struct {
	ID           string          `json:"id"`
	Name         string          `json:"name"`
	Status       string          `json:"status"`
	Run          uint64          `json:"run,omitempty"`
	RunCount     uint64          `json:"run_count,omitempty"` // of the runs of the id up to this one; 1 for the first
	CodeVersion  string          `json:"code_version,omitempty"`
	Edition      int             `json:"edition,omitempty"`   // may be absent for the first
	StartedAt    time.Time       `json:"started_at,omitzero"` // zero before a delayed start
	StartsAt     time.Time       `json:"starts_at,omitzero"`  // of a scheduled run
	EndedAt      time.Time       `json:"ended_at,omitzero"`
	Tombstone    bool            `json:"tombstone,omitempty"`
	Paused       bool            `json:"paused,omitempty"`
	Cancelling   bool            `json:"cancelling,omitempty"`
	TailCall     *Target         `json:"tail_call,omitempty"` // with which its function has returned; an open run waits for the result
	Progress     json.RawMessage `json:"progress,omitempty"`
	Result       json.RawMessage `json:"result,omitempty"`
	Error        *Error          `json:"error,omitempty"`
	Parked       *Parked         `json:"parked,omitempty"`
	Queued       *QueuePlace     `json:"queued,omitempty"` // it waits for a permit; lists omit this
	Promises     []Promise       `json:"promises,omitempty"`
	InvocationID string          `json:"invocation_id,omitempty"` // of the start

	Attributes map[string]json.RawMessage `json:"attributes,omitempty"` // that the run has set

	UnreceivedSignals map[string]int `json:"unreceived_signals,omitempty"` // by name; they are no dead letters
}

// Progress is the status of a run with the last value that it has published. Version changes if and only
// if one of them does, and has no order. If the run does not exist, it is 0 and Status is empty.
type Progress struct {
	ID       string          `json:"id"`
	Name     string          `json:"name"`
	Version  uint64          `json:"version"`
	Status   string          `json:"status,omitempty"`
	Ended    bool            `json:"ended,omitempty"`
	Progress json.RawMessage `json:"progress,omitempty"`
}

// Promise is a promise of a run that is neither resolved nor rejected.
type Promise struct {
	Step uint64 `json:"step"`
	ID   string `json:"id"`
}

// WorkflowPage is a page of runs.
type WorkflowPage struct {
	Workflows []Workflow `json:"workflows"`
	Next      string     `json:"next"` // a cursor; empty on the last page
}

// Description describes a run with a page of its pending steps. Step is always
// client.PendingStep, which this package cannot import.
type Description[Step any] struct {
	Workflow
	Pending[Step]
}

// Pending is a page of the steps of a run that have no outcome yet. Its members are
// absent for a run without such steps.
type Pending[Step any] struct {
	PendingSteps []Step `json:"pending,omitzero"`
	PendingTotal int    `json:"pending_total,omitempty"` // on all pages
	PendingNext  string `json:"pending_next,omitempty"`  // the last step; empty on the last page
	Cause        Cause  `json:"cause,omitempty"`         // on the first page, if the run waits for another instance

	Notable *Notable[Step] `json:"notable,omitempty"` // on the first page
}

// Cause is a chain of waits, from a run to the reason why it does not continue.
type Cause []CauseLink

// CauseLink is a part of a sentence about the target of the link before it, such as "waits for a permit of q, held by".
type CauseLink struct {
	Text   string  `json:"text"`
	Target *Target `json:"target,omitempty"` // follows the text
	Stuck  bool    `json:"stuck,omitempty"`  // of the last link: the wait probably needs an operator

	Application string `json:"application,omitempty"` // of the last link: the other application in which the wait ends
}

// IsStuck reports whether the chain ends in a cycle, or at work that needs an operator.
func (c Cause) IsStuck() bool { return len(c) > 0 && c[len(c)-1].Stuck }

// String returns the chain as a sentence without its subject.
func (c Cause) String() string {
	parts := make([]string, len(c))
	for n, link := range c {
		parts[n] = link.Text
		if link.Target != nil {
			parts[n] += " " + link.Target.Kind + "/" + link.Target.Key
		}
	}
	return strings.Join(parts, ", which ")
}

// History describes a run with its journal.
type History[Step any] struct {
	Workflow
	Lineage
	Entries []Entry `json:"entries"`
	Pending[Step]
	Journal [][]byte `json:"journal,omitzero"` // the entries in their stored form, if requested
}

// Entry is a turn of a run: the messages that it processed and the steps that it
// started.
type Entry struct {
	Time       time.Time  `json:"time"`
	Deliveries []Delivery `json:"deliveries"`
	Steps      []Step     `json:"steps"`
}

// Delivery is a message to a run. The payload of an outcome is in its Step.
type Delivery struct {
	Kind    string          `json:"kind"`
	Step    uint64          `json:"step,omitempty"`
	Name    string          `json:"name,omitempty"`
	Payload json.RawMessage `json:"payload,omitempty"`
	By      *Origin         `json:"by,omitempty"`

	Headers map[string]string `json:"headers,omitempty"` // the carried ones, of a start
}

// Step is a step that a run has started.
type Step struct {
	Number       uint64          `json:"number"`
	Kind         string          `json:"kind"`
	Name         string          `json:"name,omitempty"`
	Label        string          `json:"label,omitempty"`
	Promise      string          `json:"promise,omitempty"`
	Input        json.RawMessage `json:"input,omitempty"` // see StepDetail
	InputBytes   uint64          `json:"input_bytes,omitempty"`
	Outcome      *Outcome        `json:"outcome,omitempty"`
	Compensation *Compensation   `json:"compensation,omitempty"`
}

// Outcome is the outcome of a step. Time is that of its delivery.
type Outcome struct {
	Time   time.Time       `json:"time"`
	Result json.RawMessage `json:"result,omitempty"`
	Error  *Error          `json:"error,omitempty"`
	By     *Origin         `json:"by,omitempty"` // of a promise, or of an activity that an operator has ended

	StoppedBy   uint64 `json:"stopped_by,omitempty"`  // the step that has stopped its scope; Error is then a cancellation
	Unprocessed bool   `json:"unprocessed,omitempty"` // the run is parked or paused before it; a result above 4 KiB is left out
}
