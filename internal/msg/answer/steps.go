package answer

import (
	"encoding/json"
	"slices"
	"time"
)

// StepPage describes a run with a page of its steps. Pending is always client.PendingStep.
type StepPage[Pending any] struct {
	Coverage
	Workflow
	Lineage
	Earlier       bool                  `json:"earlier,omitempty"`    // another run has replaced it, so it cannot be restarted
	LaterPass     bool                  `json:"later_pass,omitempty"` // a tail call to its own id has begun it, so its input and steps are those of this pass
	Version       uint64                `json:"version,omitempty"`    // for a watcher
	TraceID       string                `json:"trace_id"`
	Input         json.RawMessage       `json:"input,omitempty"`
	Caller        string                `json:"caller,omitempty"` // the login of the client that has started it
	Parent        *Target               `json:"parent,omitempty"` // a run that waits for this one
	Steps         []StepDetail[Pending] `json:"steps"`            // in their order
	Total         uint64                `json:"total"`
	Before        uint64                `json:"before,omitempty"` // parameter for the page of earlier steps
	Events        []RunEvent            `json:"events"`           // the last ones between the steps of the page
	AwaitsSignals []string              `json:"awaits_signals,omitempty"`
	Requests      RequestNames          `json:"requests,omitempty"`       // the names of the workflow's requests, which other members list among the signals
	Cause         Cause                 `json:"cause,omitempty"`          // if the run waits for another instance
	SignalWaits   []SignalWait          `json:"signal_waits,omitempty"`   // the last ones during the steps of the page
	FailedStep    uint64                `json:"failed_step,omitempty"`    // the probable cause of the run's error
	Expected      bool                  `json:"expected,omitempty"`       // the run has failed with an error that the app expects
	RestartMax    uint64                `json:"restart_max"`              // the last step from which a restart is possible
	RestartSafe   uint64                `json:"restart_safe"`             // up to this step, a restart needs force only for the steps that it repeats
	RestartFailed uint64                `json:"restart_failed,omitempty"` // the step at which a restart from "failed" begins

	Headers map[string]string `json:"headers,omitempty"` // the carried ones
	Log     string            `json:"log,omitempty"`     // the place of the panic with which the run has failed

	Notable *Notable[Pending] `json:"notable,omitempty"`
}

// Notable has the steps of a wide run at which an operator should look first, on whichever page they are.
// Step is always client.PendingStep.
type Notable[Step any] struct {
	Failing      *Step     `json:"failing,omitempty"`       // an open activity that has failed, or cannot run
	FailingTotal int       `json:"failing_total,omitempty"` // of such activities
	Quietest     *Step     `json:"quietest,omitempty"`      // the running activity that has gone longest without a new detail
	QuietSince   time.Time `json:"quiet_since,omitzero"`    // zero if no such time is known: Quietest is then the oldest open work

	// Only a StepPage has these, because they belong to the history.
	LastFailed  uint64 `json:"last_failed,omitempty"`  // the last step that has ended with an error
	FailedTotal int    `json:"failed_total,omitempty"` // of such steps
}

// RequestNames has the names of the requests of a workflow. A journal records a request as it does a signal.
type RequestNames []string

// KindOf returns "request" or "signal" for a name that a run awaits or has received.
func (names RequestNames) KindOf(name string) string {
	if slices.Contains(names, name) {
		return "request"
	}
	return "signal"
}

// Target names an entity or a run.
type Target struct {
	Kind string `json:"kind"`
	Key  string `json:"key"`
}

// StepDetail is a step with its times and attempts.
type StepDetail[Pending any] struct {
	Number      uint64          `json:"number"`
	Kind        string          `json:"kind"`
	Name        string          `json:"name,omitempty"`  // of the activity, handler or event; the time of a timer
	Label       string          `json:"label,omitempty"` // of WithLabel
	Target      *Target         `json:"target,omitempty"`
	StartedAt   time.Time       `json:"started_at"`
	Outcome     *Outcome        `json:"outcome,omitempty"`
	Pending     *Pending        `json:"pending,omitempty"`
	Retries     uint32          `json:"retries,omitempty"`      // failed attempts before the last or present one
	FailedAt    []time.Time     `json:"failed_at,omitempty"`    // of the last retries
	LastError   *Error          `json:"last_error,omitempty"`   // of the retries
	Log         string          `json:"log,omitempty"`          // the last lines of the last failed attempt
	Input       json.RawMessage `json:"input,omitempty"`        // up to 1 KiB, or 4 KiB while an activity is pending; an outline of a larger one in JSON
	InputBytes  uint64          `json:"input_bytes,omitempty"`  // of the whole input, if Input does not have all of it
	AttemptsMax uint32          `json:"attempts_max,omitempty"` // of a pending activity
	Deadline    time.Time       `json:"deadline,omitzero"`      // of all its attempts

	Application   string        `json:"application,omitempty"` // that has Target, unless this one does
	Compensation  *Compensation `json:"compensation,omitempty"`
	RestartHazard string        `json:"restart_hazard,omitempty"` // why a restart from it needs force, apart from the steps that it repeats
}

// RunEvent is a signal, a request to stop, a restart from a step, or the acceptance of differences.
type RunEvent struct {
	Delivery
	Time         time.Time `json:"time"`
	After        uint64    `json:"after"`                  // number of the steps before it
	AwaitedSince time.Time `json:"awaited_since,omitzero"` // of a signal for which the run was waiting
}

// SignalWait is a wait for a signal that has not come. A wait that a signal has ended is in its RunEvent.
type SignalWait struct {
	Name  string    `json:"name"`
	Since time.Time `json:"since"`
	Until time.Time `json:"until,omitzero"` // zero while the run waits
	After uint64    `json:"after"`          // number of the steps before its beginning
}
