// Package client sends requests to Holdfast by names and bytes, over the network or within
// the process. It is for gateways and tools; programs in Go use the typed handles of
// package holdfast, which are built on it.
//
// [Dial] and [HTTP] return a connection to a server. [Conn.Invoke] sends a [Request] and returns
// a [Reply] or an [Error]. The request's [Operation] chooses between entities,
// workflows, promises and events; the zero value calls a handler.
//
// A connection repeats requests whose answer was lost. Each update without an
// idempotency key carries the number of a [Session], by which the server recognises a
// repeat and does not process it twice.
package client

import (
	"context"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

// Operation is the type of a request. The zero value calls a handler.
type Operation string

// Operations on entities and events. Reply.Body is the output of the handler for Call
// and Peek, and the JSON of the HTTP interface for the others.
const (
	Call      Operation = ""          // runs an update or a read and returns its output
	Submit    Operation = "submit"    // runs an update later; it is durable when Invoke returns
	Peek      Operation = "peek"      // runs a read on the last committed state, without waiting for updates
	Inspect   Operation = "inspect"   // returns {"kind","key","version","state"}; not_found if the entity does not exist
	Exists    Operation = "exists"    // returns true or false
	Delete    Operation = "delete"    // no body
	Reminders Operation = "reminders" // returns {"reminders":[{"name","handler","due","every","cron"}]}
	List      Operation = "list"      // returns {"entities":["key",…],"next":"…"}
	Result    Operation = "result"    // returns {"id","status","result","error"} of InvocationID; with Wait, after its end
	Raise     Operation = "raise"     // applies the event Handler with Body to its entities; with OneWay, it is durable when Invoke returns
)

// Operations on workflows: Kind is the name of the workflow, Key the id of the run.
// Changes are durable when Invoke returns. With Wait, Start and Describe return after
// the run has ended. The error of a failed run is part of the body, not an [Error].
const (
	Start     Operation = "start"     // starts a run with Body; without Key, with a new id; returns {"id","status",…} as Describe
	Signal    Operation = "signal"    // sends the signal Handler with Body; no body
	Query     Operation = "query"     // runs the query Handler with Body and returns its output
	Describe  Operation = "describe"  // returns {"id","name","status","result","error","started_at","ended_at","pending",…}
	Progress  Operation = "progress"  // returns {"id","name","version","status","ended","progress"}, and nothing else of the run
	History   Operation = "history"   // returns the steps of the run
	KeptRuns  Operation = "kept_runs" // returns {"runs":[{"run","run_count","status","error","restarted",…}]} of one id, oldest first
	ListRuns  Operation = "list_runs" // returns {"workflows":[{"id","status",…}],"next":"…"}; Status filters
	Cancel    Operation = "cancel"    // asks the run to stop; no body
	Terminate Operation = "terminate" // ends the run at once; no body
	Pause     Operation = "pause"     // prevents new steps until Resume; no body
	Accept    Operation = "accept"    // lets a run continue that differs from its journal in values; no body
	Resume    Operation = "resume"    // ends a pause; no body
	Restart   Operation = "restart"   // ends the run and starts another one: from Step, or with Body, or with the same input
	Resolve   Operation = "resolve"   // completes Promise with Body; no body
	Reject    Operation = "reject"    // fails Promise with the error in Body, {"code","class","message","detail","also"}, each optional; no body
)

// Operations on schedules: Kind is the name of the workflow, Key the id of the schedule. They need the
// role operate. Changes are durable when Invoke returns.
const (
	PutSchedule      Operation = "put_schedule"      // stores Body, {"cron","zone","every","at","after","overlap","catch_up","jitter","input"}; returns as DescribeSchedule
	DescribeSchedule Operation = "describe_schedule" // returns {"workflow","id","schedule","next","times",…}
	DeleteSchedule   Operation = "delete_schedule"   // removes a stored schedule; no body
	Backfill         Operation = "backfill"          // starts the past times in Body, {"from","until"}; returns {"times":N}
	DropTimes        Operation = "drop_times"        // drops the times that wait; returns as DescribeSchedule

	PauseSchedule     Operation = "pause_schedule"       // skips due times until ResumeSchedule; returns as DescribeSchedule
	ResumeSchedule    Operation = "resume_schedule"      // ends a pause; returns as DescribeSchedule
	RunSchedule       Operation = "run_schedule"         // adds a run that is due now; returns as DescribeSchedule
	RunScheduleIfIdle Operation = "run_schedule_if_idle" // as RunSchedule, but conflict if a run is open or waits to start
)

// Changes reports whether the operation may change something. A repeat of such a request
// needs the same idempotency key. [WriteStream] does not count, because it has numbers of its own.
func (o Operation) Changes() bool {
	if o == Call || o == Submit || o == Peek { // most requests are these, and need no lookup
		return o != Peek
	}
	f, ok := forms[o]
	return ok && f.row.Effect == operations.Identified
}

// Request is a request to a server. Fields that an operation does not use are ignored.
type Request struct {
	Operation      Operation
	Namespace      string // reserved: must be empty
	Kind           string
	Affinity       string // of the kind, if the caller knows it
	Key            string
	Handler        string
	Body           []byte
	ContentType    string // default application/json
	IdempotencyKey string
	Delay          time.Duration // Submit, Start, Signal: run the handler after this time
	NotBefore      time.Time     // Submit, Start, Signal: run the handler at this time or later
	Deadline       time.Time     // fail if the handler has not begun by this time; zero means none
	Header         map[string]string
	OneWay         bool   // Call: same as Submit; Raise: do not wait for the entities
	InvocationID   string // Result
	After          string // List: keys after this one; ListRuns, FindRuns, Describe: next or pending_next of the previous page
	Limit          int    // List, ListRuns, FindRuns: maximum number of entries; Describe: of pending steps
	Wait           bool   // Result, Start, Describe: return after the end of the invocation or run
	OnConflict     string // Start, if a run with the id exists: "attach" (default), "reject", "replace", "renew", "reject_if_open" or "renew_if_failed"
	Status         string // ListRuns: only runs with this status; default all
	ParentClose    string // Start by a workflow, when that ends: "cancel" (default), "abandon" or "wait"
	Step           uint64 // Restart: keep the results of the steps before this one
	Version        uint64 // Next, NextOfRun, NextProgress: the last one seen, or AnyVersion
	Promise        string // Resolve, Reject: id of the promise
	Refs           []Ref  // Raise: entities of the event; default computed by the server from Body
	Exact          bool   // refuse a Body with unknown fields instead of ignoring them

	Reason          string // Cancel, Terminate, Erase, Restart, Signal, Resolve, Reject: shown in the history, up to 1 KiB
	Run             uint64 // History: an earlier run, from KeptRuns; Restart: refuse unless this is the present run
	Force           bool   // Restart: repeat steps that may have taken effect, and keep steps that a compensation may have undone
	DropSignals     bool   // Restart: leave out the signals that were not received before Step
	RestartChildren bool   // Restart: start failed, cancelled and terminated children anew
	Children        bool   // Erase, EraseRuns: also the workflows that the runs have started

	CompletedChildren string // Restart: KeepCompleted or RepeatCompleted, for the children about which it cannot decide
	IfStarted         bool   // Signal: not_found, and nothing is stored, if the id has no run

	Crossing *crossing.Marks // set by Holdfast in the requests of holdfast.Remote; leave it nil
}

// Ref names an entity.
type Ref struct {
	Kind string `json:"kind"`
	Key  string `json:"key"`
}

// Reply is the reply to a successful request.
type Reply struct {
	InvocationID string // Submit, Result, and Start if it made an invocation
	Body         []byte
	ContentType  string
	Version      uint64 // Inspect, Watch
}

// Error is the error of a handler, or of Holdfast itself. Its Code is stable.
type Error struct {
	Code      string
	Class     uint8 // a holdfast.Class
	Message   string
	Detail    []byte
	Also      []string // codes of the errors that it wraps or is joined with
	Retryable bool     // the same request may succeed later
	Unknown   bool     // the request may have been processed, or be in progress

	// Final reports that the error is the stored answer, which the same idempotency key gets again. Servers set it for the
	// classes Unavailable and Exhausted, and for any answer of a run to a request.
	Final bool

	// RetryAfter is the delay that an update has asked for with holdfast.RetryAfter, rounded up to seconds. It is 0 for all
	// other errors. It only informs: no client or activity waits that long by itself.
	RetryAfter time.Duration

	// Pause is the delay that a proxy has asked for with Retry-After, at most five minutes. Only a request with
	// [Request.Crossing] has it, because the connection waits by itself before it repeats another one.
	Pause time.Duration

	// InTransit reports that no handler has given the error, and that an operator can mend its cause: the login, the
	// permission, the host name or the certificate was refused, the source of tokens has failed, the server lacks the kind,
	// handler or path, or a proxy has answered with an error that is not retried, other than 400, 413, 414 and 431.
	// An activity that returns such an error is retried. For other clients, see [RetryInTransit].
	InTransit bool
}

func (e *Error) Error() string {
	if e.Message == "" {
		return e.Code
	}
	return e.Code + ": " + e.Message
}

// Conn is a connection. It is safe for concurrent use.
type Conn interface {
	// Invoke sends the request and waits for the reply until ctx is done. The request
	// may still be processed after that. Errors of the server, and of the connection to
	// it, are of type *Error.
	//
	// The connections of Holdfast keep no memory of the request after Invoke has returned, not even that of a string.
	Invoke(ctx context.Context, r Request) (Reply, error)
}
