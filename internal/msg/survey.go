package msg

import (
	"cmp"
	"strings"
)

// This file defines the nouns of surveys: reads of many instances, for operators. None of them
// is stored.

// Subject is the type of the rows of a survey.
type Subject uint8

// The subjects.
const (
	SubjectOverview    Subject = iota // no rows, but tallies of everything
	SubjectRuns                       // by their start
	SubjectEntities                   // by key
	SubjectActivities                 // the instances that have tasks
	SubjectTimers                     // by the time at which they are due
	SubjectParked                     // by the time at which they were parked
	SubjectDeadLetters                // by their time
	SubjectWaiting                    // items, by the time of their arrival; see Survey.Request
)

// Condition is the status of a run in more detail, or the type of a timer or of a trouble.
type Condition uint8

// The conditions. Those up to ConditionTerminated have the numbers of their WorkflowStatus.
const (
	ConditionNone Condition = iota // an entity
	ConditionRunning
	ConditionCompleted
	ConditionFailed
	ConditionCancelled
	ConditionTerminated
	ConditionParked
	ConditionPaused
	ConditionRetrying
	ConditionAwaiting
	ConditionSleeping
	ConditionDeadLetter
	ConditionReminder
	ConditionTimer
	ConditionMessage
	ConditionErased // a run with the status WorkflowTerminated, of which an erasure has left only the id
)

// String returns the word for the condition in answers.
func (c Condition) String() string {
	return [...]string{"", "running", "completed", "failed", "cancelled", "terminated", "parked", "paused", "retrying",
		"awaiting", "sleeping", "dead_letter", "reminder", "timer", "message", "erased"}[c]
}

// Cause identifies the failures whose texts differ only in ids and numbers or, if it is even, those of one
// workflow, activity and code. 0 means no failure.
type Cause uint64

// Depth is the amount of detail in the rows of a survey.
type Depth uint8

// The depths.
const (
	DepthPlace   Depth = iota // no Detail, except for timers and items
	DepthSummary              // the first tasks and timers, the root, and a short journal or its last entry
	DepthHeader               // all tasks, timers and promises, but no state and no journal
	DepthAll
)

// Survey asks one partition for a slice of its rows. Filters with a zero value match all rows.
type Survey struct {
	Partition Partition
	Subject   Subject
	Depth     Depth
	From      Ref    // Findings.Next of the previous slice
	View      uint64 // not 0: all slices with this number show the state at the first one

	Kind, Key    string
	Name         string // Place.Name
	Prefix       string // of the key
	Conditions   uint32 // a bit for each Condition or, for SubjectWaiting, each Obstacle
	Cause        Cause
	Find         string // in lower case
	Attribute    string // of a run: NAME, or NAME=VALUE with JSON or the text of a string
	WithDoubts   bool   // with Attribute: list Findings.Doubts
	Since, Until Time   // of Place.Time, both included
	Counted      bool   // tally the runs that match all filters but Conditions
	FromIndex    bool   // read the index of runs if it can answer; later slices repeat Findings.FromIndex

	KeyMin, KeyMax string // both included

	Schedule  string // only the ids that this schedule gives its runs; see SetSchedule
	Parents   string // only the runs with these hashes; see SetParents
	Uncounted bool   // the index of runs may leave out Total and Tallies

	Invoked Invoked // with Schedule: the handler whose invocations it starts; zero for the schedule of a workflow

	FromCounts bool // later slices of an overview repeat Findings.FromCounts

	Edition  Edition     // of a run
	ErasedBy Fingerprint // also select the erased ids with this Family.Request; may be zero

	Limit      int // return only the first rows; 0 means all, in any order
	Descending bool
	After      Place // return only rows after it
	Before     Place // and before it: other slices have filled the page up to here
}

// Place is the position of a row in a list.
type Place struct {
	Time Time
	Ref  Ref
	Name string // of a timer, or the id of a dead letter or item
}

// Compare orders places by time, ref and name.
func (p *Place) Compare(o *Place) int {
	if p.Time != o.Time {
		return cmp.Compare(p.Time, o.Time)
	}
	return cmp.Or(p.Ref.Compare(o.Ref), strings.Compare(p.Name, o.Name))
}

// Findings is the reply to a Survey.
type Findings struct {
	Partitions int // of the deployment
	Next       Ref // zero after the last slice
	Examined   int
	Total      int // rows that match, before Limit and After
	Rows       []Row
	Tallies    []Tally
	Rules      []KindRule // of Survey.Kind and of retired kinds; only the first partition of a log group has them
	Doubts     []Doubt    // at most DoubtsMax
	FromIndex  bool       // the first slice has all runs, from their index
	FromCounts bool       // the first slice of an overview has the numbers and sizes of all entities
	Untallied  int        // failures that are in no tally, because there are too many causes

	// SubjectOverview.
	Oldest                            Place  // of the inputs that wait; Name is the handler
	Waiting                           int    // with Survey.Attribute: the runs in doubt that are open or have the value
	WaitingHidden                     int    // those of Waiting that are at hidden kinds
	Turns, Reads, Activities, Records uint64 // in the last slice
	Unfit                             int    // in the last slice: runs that are parked because their journals do not fit the code
	Checking                          bool   // in the last slice: OperationCheck has not seen all open runs yet
	Short                             bool   // in the last slice: the process of the partition is short of memory

	Heavy []HeavyRun // in the last slice, and in an EffectReport
}

// HeavyRun is a run whose open activities keep a large part of the memory, with their inputs.
type HeavyRun struct {
	Ref        Ref
	Activities int
	Bytes      int
}

// Doubt is a run that a filter by attribute can neither select nor rule out.
type Doubt struct {
	Ref       Ref
	Attribute string // has the value, and the code does not declare it; empty: the run has not begun, or is Underived
	Earlier   bool   // the doubt is about an earlier run of the id, which the filter selects or which has the value
	Underived bool   // the run has begun without the attribute, and the code derives none from its input
	Ended     bool
	HasValue  bool // that attribute, the id or the input has the value
}

// DoubtsMax bounds the doubts of a survey, which a person or a loop goes through. Those with the value come first.
const DoubtsMax = 1000

// Row is an instance, a timer, an item or a dead letter that a survey has found.
type Row struct {
	Place
	Partition Partition
	Condition Condition
	Cause     Cause
	Bytes     int
	*Detail
}

// Detail describes a row. Its memory must not be modified.
type Detail struct {
	Version    Index
	Touched    Time
	Waiting    int
	Faults     uint32
	Parked     *Parked
	Sender     Ref     // of the input at which it is parked
	Handler    string  // of that input
	Input      Payload // of a run, or else that input
	Workflow   *Workflow
	State      *Snapshot // with the journal
	Partial    bool      // the state is too large: it is missing, or has only the last entry of the journal
	Tasks      []Task    // Due is 0 while an attempt runs
	Reminders  []Reminder
	DeadLetter *DeadLetter
	Item       *Item
}

// Tally counts the rows with one kind, condition and cause.
type Tally struct {
	Kind        string
	Condition   Condition
	Cause       Cause
	Count       int
	Bytes       int
	First, Last Time
	Restored    int // of a feed: the endpoints that a restore has halted
	Missed      int // of a feed: the entries that its endpoints have missed since their last resume
	Failing     int // of a feed: the endpoints that fail, and are retried
	Paused      int // of a feed: the endpoints that an operator has paused

	// With a Cause.
	Key, Handler string // of an example
	Err          *Error // of the example
	Waiting      int
	Attempts     int
	Due          Time // of the earliest next attempt
}

// EntryAwaits reports whether an encoded Entry has AwaitsSignals and AwaitsSteps. It allocates
// nothing.
func EntryAwaits(entry []byte) (signals, steps bool) {
	for d := NewDecoder("Entry", entry); d.Next(); {
		signals, steps = signals || d.Field() == 1000, steps || d.Field() == 4
	}
	return signals, steps
}

// EntryUnawaited returns Unawaited of an encoded Entry.
func EntryUnawaited(entry []byte) (steps []StepNumber) {
	for d := NewDecoder("Entry", entry); d.Next(); {
		if d.Field() == 1081 {
			steps = DecodePacked(&d, steps)
		}
	}
	return steps
}
