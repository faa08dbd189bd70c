package answer

import (
	"encoding/json"
	"time"
)

// Conditions of a run. Each run has one: the first of these that applies.
const (
	IsCompleted  = "completed"
	IsFailed     = "failed"
	IsCancelled  = "cancelled"
	IsErased     = "erased" // its status is terminated, however it had ended
	IsTerminated = "terminated"
	IsParked     = "parked"
	IsPaused     = "paused"
	IsRetrying   = "retrying" // an activity has failed and has no outcome yet
	IsAwaiting   = "awaiting" // it waits for a promise or a signal
	IsSleeping   = "sleeping" // it waits only for timers
	IsRunning    = "running"
)

// Sets of conditions, for filters.
const (
	IsActive = "active" // all runs that have not ended
	IsEnded  = "ended"
)

// RunPage is a page of the runs of all workflows.
type RunPage struct {
	Coverage
	Workflows []Run      `json:"workflows"`
	Total     int        `json:"total"`  // runs that match, on all pages
	Counts    []RunCount `json:"counts"` // runs that match all filters but "is"
	AsOf      time.Time  `json:"as_of"`  // the until of an action on these runs
	Next      string     `json:"next"`   // a cursor; empty on the last page
}

// Run is the summary of a run. Long texts are shortened.
type Run struct {
	Name       string    `json:"name"`
	ID         string    `json:"id"`
	Handler    string    `json:"handler,omitempty"` // of an invocation: SERVICE/HANDLER, or SERVICE/KEY/HANDLER
	Run        uint64    `json:"run"`
	Status     string    `json:"status"`
	Condition  string    `json:"condition"`
	Cancelling bool      `json:"cancelling,omitempty"`
	LaterPass  bool      `json:"later_pass,omitempty"` // as in StepPage
	StartedAt  time.Time `json:"started_at,omitzero"`
	EndedAt    time.Time `json:"ended_at,omitzero"`
	Input      string    `json:"input,omitempty"`     // the beginning of its text
	WaitsFor   []Wait    `json:"waits_for,omitempty"` // the first few
	Error      *Error    `json:"error,omitempty"`     // of the run or of Activity, or the reason why it is parked
	Expected   bool      `json:"expected,omitempty"`  // it has failed with an error that the app expects
	Cause      string    `json:"cause,omitempty"`
	Activity   string    `json:"activity,omitempty"` // that is retried
	Attempts   int       `json:"attempts,omitempty"` // failed attempts of Activity
	NextTry    time.Time `json:"next_try,omitzero"`  // zero while an attempt runs
}

// Wait is a step or a signal for which a run waits.
type Wait struct {
	Kind string    `json:"kind"` // of the step, "signal", or "permit" for a run that has not begun
	Name string    `json:"name,omitempty"`
	Due  time.Time `json:"due,omitzero"` // of a timer

	Queued *QueuePlace `json:"queued,omitempty"` // of an attempt or a run that waits for a permit
	Pool   string      `json:"pool,omitempty"`   // or the place of an attempt that waits for a worker

	Request bool `json:"request,omitempty"` // the signal is a request
}

// RunCount is the number of runs of one workflow in one condition.
type RunCount struct {
	Name      string    `json:"name"`
	Condition string    `json:"condition"`
	Count     int       `json:"count"`
	Oldest    time.Time `json:"oldest,omitzero"` // the earliest start
}

// HeavyRun is a run whose open activities take more than a quarter of a node's memory with their inputs.
type HeavyRun struct {
	Name       string `json:"name"`
	ID         string `json:"id"`
	Activities int    `json:"activities"`
	InputBytes int64  `json:"input_bytes"`
}

// Overview is the summary of a deployment.
type Overview struct {
	Coverage
	App         string    `json:"app"`
	CodeVersion string    `json:"code_version"`
	Version     string    `json:"version"`    // of Holdfast
	StartedAt   time.Time `json:"started_at"` // of the node that answers
	AsOf        time.Time `json:"as_of"`
	DiskBytes   int64     `json:"disk_bytes"`   // of that node's data directory; 0 if it has none
	MemoryBytes int64     `json:"memory_bytes"` // of that node's heap

	MemoryLimitBytes int64 `json:"memory_limit_bytes,omitempty"` // of that node; 0 if it has none
	MemoryShort      bool  `json:"memory_short,omitempty"`       // some node refuses new work because it is short of memory

	Held *Held `json:"held,omitempty"` // nil unless the data is restored, and not activated yet

	HeavyRuns []HeavyRun `json:"heavy_runs,omitempty"` // the largest first

	Writes            uint64    `json:"writes"`            // frames that that node has written and synced since its start
	WriteMicroseconds uint64    `json:"write_us"`          // that they took together
	SavedAt           time.Time `json:"saved_at,omitzero"` // of its last checkpoint or publication; zero without one since its start

	Overload []Overload `json:"overload,omitempty"` // of the node that answers

	CrashPause *CrashPause `json:"crash_pause,omitempty"` // nil unless attempts wait in one

	Invocations *Invocations `json:"invocations,omitempty"` // of services, if any is open

	Format int     `json:"format,omitempty"` // of the data; 0 if that node has none
	Store  *Store  `json:"store,omitempty"`  // of that node; nil if it has no rows
	Census *Census `json:"census,omitempty"`

	Files *ClusterFiles `json:"files,omitempty"` // nil without a bucket

	UnfitNodes []ClusterNode `json:"unfit_nodes,omitempty"` // of a cluster

	LostCommits *LostCommits `json:"lost_commits,omitempty"` // of a cluster, within LossShownFor
	Replicated  bool         `json:"replicated,omitempty"`   // the node that answers is a replica

	Nodes         int          `json:"nodes,omitempty"` // of a cluster
	Partitions    int          `json:"partitions"`
	Counters      Counters     `json:"counters"`
	Entities      int          `json:"entities"`
	Waiting       int          `json:"waiting"` // inputs in queues
	OldestWaiting *OldestInput `json:"oldest_waiting,omitempty"`
	Unfit         int          `json:"unfit"`              // parked runs whose journals do not fit the code
	Checking      bool         `json:"checking,omitempty"` // some open runs were not checked since the start, so Unfit may grow
	Workflows     []RunCount   `json:"workflows"`
	Troubles      []Trouble    `json:"troubles"`           // in the order of their types, then the largest first
	Expected      []Trouble    `json:"expected,omitempty"` // failed runs with errors that the app expects, the largest group first
	Omitted       int          `json:"omitted,omitempty"`  // failures in smaller troubles than the 50 largest of their type

	Queues        []Queue        `json:"queues,omitempty"` // those of the code that are paused, or in which tickets wait
	UnservedPools []UnservedPool `json:"unserved_pools,omitempty"`
	StalledPools  []Pool         `json:"stalled_pools,omitempty"` // those with holders and stalled activities
	Connections   []Connection   `json:"connections,omitempty"`
	EndpointsOff  map[string]int `json:"endpoints_off,omitempty"` // by feed: the keys with an endpoint that is off

	EndpointsRestored map[string]int `json:"endpoints_restored,omitempty"` // by feed: the endpoints that a restore has halted
	EndpointsFailing  map[string]int `json:"endpoints_failing,omitempty"`  // by feed: the endpoints that fail, and are retried
	EndpointsPaused   map[string]int `json:"endpoints_paused,omitempty"`   // by feed: the endpoints that an operator has paused
	EntriesMissed     map[string]int `json:"entries_missed,omitempty"`     // by feed: the entries that endpoints have missed since their last resume

	SchedulesPaused map[string]int `json:"schedules_paused,omitempty"` // by workflow, or by the address of a service's handler

	WaitingInternal int `json:"waiting_internal,omitempty"` // those of Waiting at the server's own entities, which no list of waiting work has

	UnreceivedRequests []UnreceivedRequests `json:"unreceived_requests,omitempty"`
	UnreceivedSignals  []UnreceivedSignals  `json:"unreceived_signals,omitempty"` // the largest group first

	Unanswered []UnansweredPart `json:"unanswered,omitempty"`
	Warnings   []string         `json:"warnings,omitempty"` // about the clock of the node that answers
}

// UnreceivedRequests counts the requests that the runs of a workflow have left waiting for a minute, and names the oldest.
type UnreceivedRequests struct {
	Workflow string    `json:"workflow"`
	Count    int       `json:"count"`
	ID       string    `json:"id"` // of its run
	Request  string    `json:"request"`
	Since    time.Time `json:"since"`
}

// UnreceivedSignals counts the runs of a workflow that have ended with unreceived signals. They are no trouble.
type UnreceivedSignals struct {
	Workflow string    `json:"workflow"`
	Cause    string    `json:"cause"` // selects them in a list
	Count    int       `json:"count"`
	First    time.Time `json:"first"` // of their ends
	Last     time.Time `json:"last"`
}

// UnansweredPart is a part that an overview leaves out, because it did not answer.
type UnansweredPart struct {
	Part    string `json:"part"` // "queue NAME", "pools", or "sources and sinks"
	Problem string `json:"problem"`
}

// Census describes the counts of a deployment that is so large that they are taken in the background.
type Census struct {
	Counted    int    `json:"counted,omitempty"`    // entities and runs that the count in progress has seen
	Incomplete bool   `json:"incomplete,omitempty"` // no count has ended yet, so the answer covers only a part
	Problem    string `json:"problem,omitempty"`    // why the last count has failed
}

// Store describes the rows of a node. Its counters begin at the start of the node.
type Store struct {
	MemoryBytes      int64 `json:"memory_bytes"`       // of rows, and of the cache of their files
	MemoryLimitBytes int64 `json:"memory_limit_bytes"` // --memory, or its default
	InMemory         int   `json:"in_memory"`          // entities and runs

	Hits          uint64 `json:"hits"` // requests and messages that needed no load
	Loads         uint64 `json:"loads"`
	FailedLoads   uint64 `json:"failed_loads"`
	BlockingReads uint64 `json:"blocking_reads"` // for which whole partitions have waited
	Evictions     uint64 `json:"evictions"`
	Held          int    `json:"held"`    // commands that wait for a load
	Stalled       int    `json:"stalled"` // commands that wait until changed rows are written

	DiskBytes        int64 `json:"disk_bytes"`
	ObsoleteBytes    int64 `json:"obsolete_bytes"` // the part of DiskBytes that the next publications delete
	Files            int   `json:"files"`
	OldKeyFiles      int   `json:"old_key_files"` // not encrypted with the last key yet
	ChangedBytes     int64 `json:"changed_bytes"` // of rows
	WrittenBytes     int64 `json:"written_bytes"` // to files, also by compactions
	WaitMicroseconds int64 `json:"write_wait_us"` // of changed rows, because a store was behind

	Problem string `json:"problem,omitempty"` // why rows cannot be read or written
	Damaged bool   `json:"damaged,omitempty"` // the problem is a damaged file
}

// Connection is a source or a sink that is paused, or has a problem or dead letters.
type Connection struct {
	Type        string `json:"type"` // source or sink
	Name        string `json:"name"`
	Paused      bool   `json:"paused,omitempty"`
	DeadLetters int    `json:"dead_letters,omitempty"`
	Problem     string `json:"problem,omitempty"`
}

// UnservedPlacesMax bounds the places of one pool in an overview, to about a screen.
const UnservedPlacesMax = 20

// UnservedPool is a pool or a place in which attempts wait, and that lacks a worker.
type UnservedPool struct {
	Name       string   `json:"name"`
	Activities []string `json:"activities"` // that no worker takes
	Waiting    int      `json:"waiting"`
}

// Counters count events in all partitions. They decrease when a partition is loaded again.
type Counters struct {
	Turns      uint64 `json:"turns"`
	Reads      uint64 `json:"reads"`
	Activities uint64 `json:"activities"` // attempts
	Records    uint64 `json:"records"`
}

// OldestInput is the input that has waited longest at the front of a queue.
type OldestInput struct {
	Kind    string    `json:"kind"`
	Key     string    `json:"key"`
	Handler string    `json:"handler"`
	Since   time.Time `json:"since"`
	Cause   Cause     `json:"cause,omitempty"` // if it has waited for a minute, and its entity is locked
}

// Types of a Trouble, the worst first.
const (
	TroubleParked     = "parked"
	TroubleDeadLetter = "dead_letter"
	TroubleInDoubt    = "in_doubt" // the first request in doubt of each key in one application; it has no Cause and no Key
	TroubleRemote     = "remote"   // all retried requests to one application; it has no Cause and no Key, and Waiting counts the open children there
	TroubleRetrying   = "retrying"
	TroubleFailed     = "failed"
	TroubleNoCode     = "no_code" // stored data uses a name that the program lacks; it has no Cause, and its times are those of the count
)

// Trouble is a group of failures with one cause: their type, kind, handler and code are
// equal, and their messages differ only in ids and numbers. The failures of an activity may have any messages.
type Trouble struct {
	Cause    string    `json:"cause"` // for the filters of lists and actions
	Type     string    `json:"type"`
	Kind     string    `json:"kind"`               // or the name of a workflow
	Workflow bool      `json:"workflow,omitempty"` // Kind is a workflow
	Handler  string    `json:"handler,omitempty"`  // of a dead letter, or the activity that is retried or has failed
	Count    int       `json:"count"`              // of dead letters, or else of entities or runs
	First    time.Time `json:"first"`
	Last     time.Time `json:"last"`
	Key      string    `json:"key"`                // of an example
	Invoked  string    `json:"invoked,omitempty"`  // by that example, if it is an invocation: as Run.Handler
	Error    Error     `json:"error"`              // of an example
	Waiting  int       `json:"waiting,omitempty"`  // inputs of the parked ones
	Attempts int       `json:"attempts,omitempty"` // failed attempts of the retrying ones
	NextTry  time.Time `json:"next_try,omitzero"`  // the earliest
	Sampled  bool      `json:"sampled,omitempty"`  // Count is that of a sample, and so a lower bound

	Application string `json:"application,omitempty"` // to which Kind passes requests on

	Texts []TroubleText `json:"texts,omitempty"` // the 20 most frequent ones, if it has several
}

// TroubleText is the part of a Trouble whose messages differ only in ids and numbers.
type TroubleText struct {
	Cause   string `json:"cause"`
	Count   int    `json:"count"`
	Key     string `json:"key"`     // of an example
	Message string `json:"message"` // of that example
}

// Kinds lists the kinds and workflows of a program, and others that have data.
type Kinds struct {
	Coverage
	Census *Census `json:"census,omitempty"`
	Kinds  []Kind  `json:"kinds"`
}

// Kind describes a kind or a workflow.
type Kind struct {
	Name       string    `json:"name"`
	Form       string    `json:"form"`                  // entity, machine or workflow; unknown if the program lacks it
	StoredForm string    `json:"stored_form,omitempty"` // if the program lacks it: the form that it had
	Doc        string    `json:"doc,omitempty"`
	Keys       int       `json:"keys"`
	Bytes      int64     `json:"bytes"` // of the states or journals
	Handlers   []Handler `json:"handlers"`

	Application string `json:"application,omitempty"` // that runs the children for which the runs of this workflow stand
}

// Handler describes a handler of a kind.
type Handler struct {
	Name      string          `json:"name"`
	Mode      string          `json:"mode"` // update, read, event, run, signal or query
	ReadOnly  bool            `json:"read_only"`
	StartsRun bool            `json:"starts_run,omitempty"` // the signal starts a run if none is open
	Doc       string          `json:"doc,omitempty"`
	Input     json.RawMessage `json:"input,omitempty"`  // a JSON schema
	Output    json.RawMessage `json:"output,omitempty"` // a JSON schema
}

// EntitySummary is the summary of an entity.
type EntitySummary struct {
	Key       string    `json:"key"`
	Version   uint64    `json:"version"`
	Bytes     int64     `json:"bytes"`
	TouchedAt time.Time `json:"touched_at,omitzero"` // time of the last recorded turn
	Waiting   int       `json:"waiting,omitempty"`   // inputs in its queue
	Parked    bool      `json:"parked,omitempty"`
	Fields    []Field   `json:"fields"` // the numbers, booleans and strings of its state, in order
}

// Field is a member of a state. Long strings are shortened.
type Field struct {
	Name  string          `json:"name"`
	Value json.RawMessage `json:"value"`
}

// StoppedAt is the input at which an entity was parked.
type StoppedAt struct {
	Handler string `json:"handler"`
	Sender  string `json:"sender,omitempty"` // kind/key; empty for a client
	Input   string `json:"input,omitempty"`  // the beginning of its text
}

// TimerPage is a page of the timers, the earliest first.
type TimerPage struct {
	Coverage
	Timers []Timer `json:"timers"`
	Total  int     `json:"total"`
	Next   string  `json:"next"` // a cursor; empty on the last page
}

// Types of a Timer.
const (
	TimerReminder = "reminder" // of an entity
	TimerStep     = "timer"    // of a workflow
	TimerMessage  = "message"  // a delayed message or start
)

// Timer is a reminder, a timer of a workflow, or a delayed message.
type Timer struct {
	Type     string    `json:"type"`
	Kind     string    `json:"kind"`
	Key      string    `json:"key"`
	Workflow bool      `json:"workflow,omitempty"` // Kind is a workflow
	Name     string    `json:"name"`               // of a reminder; the number of a step or of a message
	Handler  string    `json:"handler,omitempty"`
	Due      time.Time `json:"due"`
	Every    string    `json:"every,omitempty"` // a Go duration
	Cron     string    `json:"cron,omitempty"`
}

// Bulk is the result of an action on everything that matches a filter.
type Bulk struct {
	Matched  int           `json:"matched"`
	Done     int           `json:"done"`
	Failed   int           `json:"failed"`
	Failures []BulkFailure `json:"failures"`          // the first 100
	Skipped  int           `json:"skipped,omitempty"` // runs without an activity to retry

	NotBegun int      `json:"not_begun,omitempty"` // runs that a filter by attribute could not judge, and that are open or have the value
	Spared   []string `json:"spared,omitempty"`    // as in Erasure
	Left     []Left   `json:"left,omitempty"`      // of an erasure: the first 1,000 of each type

	SourceRecords int `json:"source_records,omitempty"` // as in Erasure

	DryRun  bool      `json:"dry_run,omitempty"` // nothing was done, and Failed counts the restarts that would be refused
	AsOf    time.Time `json:"as_of,omitzero"`    // of a dry run: the until of an action on these rows
	Repeats Repeats   `json:"repeats,omitzero"`  // of a dry run; absent if there are none

	Steps []RepeatedStep `json:"repeated_steps,omitempty"` // of the dry run of a restart: the first 20 names among Repeats, without children

	Selection   *Selection `json:"selection,omitempty"`    // of a dry run with select
	Changed     int        `json:"changed,omitempty"`      // rows of the request's selection that no longer match, and were left alone
	ChangedRows []Target   `json:"changed_rows,omitempty"` // the oldest 100 of those whose names the token has

	Children     []CompletedChild `json:"completed_children,omitempty"`      // of the dry run of a restart: the first 1,000
	MoreChildren int              `json:"more_completed_children,omitempty"` // the number of the others
}

// Selection names the rows on which an action would act. An action with its token acts on no others.
type Selection struct {
	Count int      `json:"count"`
	First []Target `json:"first"` // of the ten oldest rows
	Token string   `json:"token"`
}

// BulkFailure is the error of an action on one run, entity or dead letter.
type BulkFailure struct {
	Kind  string `json:"kind"`
	Key   string `json:"key"`
	ID    string `json:"id,omitempty"` // of a dead letter
	Error Error  `json:"error"`
}

// Rows is the result of an SQL query.
type Rows struct {
	Columns   []string            `json:"columns"`
	Rows      [][]json.RawMessage `json:"rows"`
	Truncated bool                `json:"truncated,omitempty"` // the query has more rows than the limit
}

// Tables lists the tables of SQL queries.
type Tables struct {
	Tables []Table `json:"tables"`
}

// Table describes a table of SQL queries.
type Table struct {
	Name    string   `json:"name"`
	Doc     string   `json:"doc"`
	Columns []string `json:"columns"`
}
