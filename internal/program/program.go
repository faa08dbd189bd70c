// Package program defines the interface between the engine and user code.
//
// The Go SDK implements Program, and so do packages kar and cloudstate, for applications in
// other processes.
//
// Invariants:
//
//  1. A program gets snapshots and returns data. It cannot change the engine's state in
//     any other way, so an abandoned turn has no effect.
//  2. Turn may be called from any goroutine, for many instances at once. Calls for one
//     instance do not overlap, except for reads.
//  3. A program keeps no pointer to a turn or its message after Turn has returned: their
//     memory is used again. Bodies, lists and strings in them stay valid.
//
// Packages executor and activity call programs.
package program

import (
	"context"
	"fmt"

	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// Program serves kinds and activities. A program that keeps state in memory between
// turns also implements io.Closer; its owner closes it.
type Program interface {
	// Describe returns the same description in each call.
	Describe() Description

	// Turn runs one handler on one input and returns the outcome. A panic of user code
	// becomes an Outcome with Panicked. The caller cancels ctx when it does not need
	// the outcome any more.
	//
	// If user code ends its goroutine with runtime.Goexit, Turn cannot return. The
	// caller detects that in a deferred function, uses Ended as the outcome, and
	// replaces the goroutine.
	//
	// A turn of a workflow (ModeWorkflow) runs the workflow until it waits for an event
	// that is not in its journal. The program may keep the workflow in memory, and
	// continue it if Previous is the last turn that it has run; otherwise it runs the
	// workflow again from the journal. The result is the same.
	Turn(ctx context.Context, t *msg.Turn) *msg.Outcome

	Performer
}

// Performer runs activities.
type Performer interface {
	// Perform runs one attempt of an activity and returns the outcome. It may take any
	// time, and returns panics of user code as errors. ctx ends when the attempt times
	// out or is not needed any more. Perform may call heartbeat at any rate.
	Perform(ctx context.Context, t *msg.TaskRun, heartbeat func(detail msg.Payload)) *msg.TaskOutcome
}

// RunOwn runs a turn of a hidden kind, which has no user code. An error or a panic is a bug or
// damaged data: it becomes a fault, which parks the entity.
func RunOwn(t *msg.Turn, run func(*msg.Outcome) error) (o *msg.Outcome) {
	fault := func(err error) *msg.Outcome {
		return &msg.Outcome{Run: t.Run, Fault: fmt.Sprintf("%s of %v: %v", t.Message.Handler, t.Message.Target, err)}
	}
	defer func() {
		if p := recover(); p != nil {
			o = fault(fmt.Errorf("panic: %v", p))
		}
	}()
	o = &msg.Outcome{Run: t.Run}
	if err := run(o); err != nil {
		return fault(err)
	}
	return o
}

// Ended returns the outcome of a turn whose handler has ended its goroutine.
func Ended(t *msg.Turn) *msg.Outcome {
	return &msg.Outcome{Run: t.Run, Panicked: true, Err: msg.Errorf(msg.CodePanic,
		"panic in %s/%s: runtime.Goexit: the handler ended its goroutine; return an error instead",
		t.Message.Target.Kind, t.Message.Handler)}
}

// NotServed returns the outcome of an activity that the program does not have. The
// engine tries the activity again with the next version of the program.
func NotServed(t *msg.TaskRun, by string) *msg.TaskOutcome {
	return &msg.TaskOutcome{Target: t.Target, Name: t.Task.Name(), Attempt: t.Task.Attempt,
		Fault: by + " serves activity " + t.Task.Activity + " in this version of the code"}
}

// Description describes the kinds, activities and events of a program.
type Description struct {
	App         string
	CodeVersion string
	Kinds       []msg.Kind // sorted by name
	Activities  []Activity // sorted by name
	Events      []Event    // sorted by name
	Views       []View
	Indexes     []view.Index  // of the code, sorted by view and kind
	Expected    []string      // codes of errors that are ordinary outcomes of runs
	Keys        *keyring.Ring // encrypt the data; may be nil
	Carried     msg.Carried   // the headers that follow its work
	Restored    msg.Time      // of the last restore of its data; 0 means none

	// Refuse returns an error if the input of a request does not fit its handler or
	// event. It runs before the request is accepted, and does not panic. If the caller
	// waits for the outcome, which would have the same error, Refuse may skip the check.
	// Nil: inputs have no types.
	Refuse func(r *msg.Request) *msg.Error

	// TakesMessage reports whether the input of a handler, or of an event without a kind, is in protobuf's JSON.
	// Nil: no input is.
	TakesMessage func(kind, handler string) bool

	// Unreadable returns an error if the input of a request has a field that looks renamed. Only the partition of the
	// target has the field log, and calls it within a step. It does not panic. Nil: inputs have no types.
	Unreadable func(r *msg.Request, log *msg.FieldLog) *msg.Error

	// Unknown yields the names in the state of an entity that the code does not
	// define. It runs no user code. Nil: states have no types.
	Unknown func(of msg.Ref, s *msg.Snapshot, yield func(what Unknown, name string))

	// Present converts a stored state for those who inspect it. Nil: states are shown as they are stored.
	Present Present

	// Fields returns the fields of the program's types for the field log, sorted by slot. Nil: it is no application.
	Fields func() []msg.SlotFields

	// Planned returns a state of a schedule that has only the rule and the policies which the code declares for its key.
	// It is nil for another key. Nil: the code declares no schedule.
	Planned func(key string) (root []byte)

	// RenamedFrom is the name of another application whose data this one may use.
	RenamedFrom string

	// Index computes rows for Indexes, and for the declared indexes of the program's kinds. Nil: there are none.
	Index view.Func

	// Services has the handlers of services in other languages. Nil: the server runs none.
	Services invoke.Directory

	// Startup lists requests for every start. They run one after the other, before
	// others are admitted, and may address hidden kinds.
	Startup []msg.Request
}

// View lets operators list and inspect the entities of a hidden kind.
type View struct {
	Kind string
	// Show returns the state of an entity as JSON.
	Show func(of msg.Ref, s *msg.Snapshot) ([]byte, error)
	// Explain rewrites the details of an entity in the terms of Show. Roots and values become JSON.
	Explain func(of msg.Ref, s *msg.Snapshot, d *msg.Details) error
}

// Name returns the kind as operators write it: without its backslash.
func (v *View) Name() string { return v.Kind[1:] }

// Unknown is the sort of a name that stored data uses and the code does not define.
type Unknown string

// The sorts of names.
const (
	UnknownKind      Unknown = "kind"
	UnknownWorkflow  Unknown = "workflow"
	UnknownFeed      Unknown = "feed"
	UnknownActivity  Unknown = "activity"
	UnknownSchedule  Unknown = "schedule"
	UnknownScheduled Unknown = "scheduled workflow" // of a stored schedule
	UnknownHandler   Unknown = "handler"
	UnknownField     Unknown = "field"
	UnknownState     Unknown = "machine state"
)

// Event describes an event.
type Event struct {
	msg.Event

	// Touches returns the entities that a payload names, for requests that do not list
	// them. It does not panic. Nil: requests have to list the entities.
	Touches func(msg.Payload) ([]msg.Ref, *msg.Error)
}

// EngineEvents returns the events, for an engine.
func (d *Description) EngineEvents() []msg.Event {
	events := make([]msg.Event, len(d.Events))
	for n := range d.Events {
		events[n] = d.Events[n].Event
	}
	return events
}

// EngineActivities returns the names of the activities, for an engine.
func (d *Description) EngineActivities() map[string]bool {
	names := make(map[string]bool, len(d.Activities))
	for n := range d.Activities {
		names[d.Activities[n].Name] = true
	}
	return names
}

// Unrepeatable returns the names of the activities with AtMostOnce.
func (d *Description) Unrepeatable() map[string]bool {
	names := map[string]bool{}
	for _, a := range d.Activities {
		if a.AtMostOnce {
			names[a.Name] = true
		}
	}
	return names
}

// Activity describes an activity that is served.
type Activity struct {
	Name        string
	Doc         string
	Concurrency int    // attempts at once on a node or a worker; 0: no limit of its own
	Pool        string // of the workers that run it; empty: the node does
	AtMostOnce  bool

	// Remote means that attempts run in another process, for which Perform waits. They
	// do not count for the limit of this process, and are not suspected if it dies.
	Remote bool
}

// ScheduleKind is the hidden kind of schedules. A key is the workflow, a slash and the schedule's id: see schedule.Key.
// Description.Startup has a request for each schedule of the code.
const ScheduleKind = msg.ScheduleKind

// The handlers of a schedule for operators.
const (
	ScheduleRun    = "run"
	SchedulePause  = "pause"
	ScheduleResume = "resume"
	ScheduleDrop   = "drop"

	ScheduleRunIfIdle = "run-if-idle"

	SchedulePut      = "put"
	ScheduleDelete   = "delete"
	ScheduleBackfill = "backfill"
)
