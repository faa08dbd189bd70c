package msg

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file defines the nouns of workflows and activities. A workflow is an instance whose
// kind has FormWorkflow. Its state is a Workflow, and a journal of its inputs and steps.
// Its unfinished activities are tasks.

// HandlerRun is the name of a workflow's function. A message for it starts a run.
const HandlerRun = "run"

// HandlerPromise is a query that every workflow has. It returns an error if a value does
// not have the type of a promise. HeaderStep is the step of the promise; HeaderExact is
// present if Request.Exact is set.
const (
	HandlerPromise = `\promise`
	HeaderStep     = "step"
	HeaderExact    = "exact"
)

// HandlerCreate is the handler of the turns that create an entity of an Initialised kind.
// They are like the turns of a workflow, but the last Output is the first state of the
// entity, with the version in Version.
const HandlerCreate = "create"

// JournalField is the name of the list with the journal of a workflow. Each item is an
// encoded Entry. Fields of users have no backslash in their names.
const JournalField = `\journal`

// PromisesField is the name of the map with the steps of a workflow's open promises. They
// are not in Workflow, because each change to that writes all of it.
const PromisesField = `\promises`

// CarriedField is the name of the map with the signals that earlier runs have left to a run, if they were
// too many for Workflow.Begin. Each value is an encoded Entry with one delivery, and the keys are in their order.
const CarriedField = `\carried`

// StepNumber numbers the steps of a run, from 1 and without gaps.
type StepNumber uint64

// WorkflowStatus is the status of a workflow. The numbers are stored.
type WorkflowStatus uint8

// The statuses of a workflow.
const (
	WorkflowNone WorkflowStatus = iota // it has not started
	WorkflowRunning
	WorkflowCompleted
	WorkflowFailed
	WorkflowCancelled
	WorkflowTerminated
)

// WorkflowScheduled selects the runs in a list that are [Workflow.Scheduled]. It is not stored.
const WorkflowScheduled = WorkflowTerminated + 1

func (s WorkflowStatus) String() string {
	return [...]string{"none", "running", "completed", "failed", "cancelled", "terminated", "scheduled"}[s]
}

// Ended reports whether the workflow has ended.
func (s WorkflowStatus) Ended() bool { return s > WorkflowRunning }

// ConflictPolicy decides about the start of a workflow that has a run already. The numbers
// are stored.
type ConflictPolicy uint8

// The conflict policies.
const (
	ConflictAttach  ConflictPolicy = iota // attach to the run if it has the same input, otherwise refuse
	ConflictReject                        // refuse
	ConflictReplace                       // terminate the run and start a new one
	ConflictRenew                         // attach to an open run with any input, and start a new one after an ended run; needs FormatRules
)

// Workflow is the state of a workflow without its journal, tasks and timers.
type Workflow struct {
	Run         Index // of the record that started the run, which identifies it; 0 means none
	Status      WorkflowStatus
	Paused      bool         // it has no new steps until OperationResume
	Cancelling  bool         // it has received a request to stop
	Input       Fingerprint  // of the input of the start, to recognise a repeat; of its canonical text once the journal has lost it
	Begin       []Delivery   // first inputs of the run; empty after they were delivered
	Callers     []ReplyTo    // receivers of the result
	Promises    []StepNumber // open ones; only in answers and in records of older versions
	CodeVersion string       // of the program at the start of the run
	StartedAt   Time
	InputAt     Time // at which the input was accepted, or AnyTime; 0 if StartedAt will do. See InputTime
	EndedAt     Time
	Output      Payload
	Err         *Error
	Locks       []LockKey      // that the run holds or waits for, in locking order
	Chain       []Holder       // the runs that hold locks and wait for this run, directly or not
	Hold        Holder         // the run under whose locks this run was started; may be zero
	Follows     bool           // a tail call to its own id has begun it; release 0.5.0 has not recorded this
	Anew        bool           // its start has asked for new work, and it is not known to repeat another run; not before RulesDefaults
	FromBackup  bool           // it is older than a restore, although a delay or a restart has moved StartedAt past that
	Approved    Time           // the restore after which an operator has let its strands start remote runs; 0 means none
	Tombstone   bool           // its retention time has passed, or it was erased; only its id and status are stored
	Traceparent string         // of the message that started it, or of the run that it restarts
	Joined      bool           // a workflow that has not started it waits for it
	Marked      bool           // each step of a compensation in the journal has Step.Undo; earlier versions did not set it
	Lineage     *Lineage       // may be nil; replaced and never changed
	Due         Time           // of a delayed start; 0 once the run has begun
	Deadline    Time           // with Due or Queued: the run fails if it has not begun by then; 0 means none
	Next        Ref            // the target of the tail call with which the function has returned; may be zero
	NextCaller  Fingerprint    // of the address to which Next replies; zero if Next is an entity, or was asked to stop
	Unfinished  bool           // as the last Entry: the next turn is due without an input
	Yielded     bool           // the next turn is due, and takes inputs. With Unfinished a local step has ended the last one, and queries wait
	Queued      bool           // it waits for a permit. Until it has a ticket, its turn only returns Outcome.Claim for the start in Turn.Deliveries
	Sent        bool           // with Queued: another instance has sent a start, and may not read the result
	GaveWay     bool           // with Queued: it has returned a permit with which it could not begin, or is older than its queue, so its next ticket is not refused
	Permits     string         // the queues whose permits are held by the runs that wait for it, each with a slash behind it
	Progress    *Payload       // the last value that the run has published; may be nil; replaced and never changed
	Attributes  []Header       // that the run has set, as JSON, sorted; replaced and never changed
	Buried      *BuriedSignals // nil unless it has left starting signals as dead letters before RulesDefaults
	Signals     *RunSignals    // may be nil
	Seed        Fingerprint    // secret from which its ids follow. It is zero if the run began before FormatFacts; its journal then has no draws
	Starter     Starter        // of the id's run; Tail to itself and a restart keep it
	FarStarter  Starter        // like Starter, for the sender in another application whose start owns the run; may be 0
	FarSentAt   Time           // with FarStarter: the time of that start, by its sender's clock
	FirstPass   Index          // the Run of the first pass that another has followed under RulesDefaults; 0 means none
	Closed      StepNumber     // the activities up to this step begin no further attempt
}

// AttributeBytesMax limits the names and values of a run's attributes together. Each record that changes the header contains them.
const AttributeBytesMax = 4 << 10

// ProgressBytesMax limits the progress of a run. Each record that changes the header contains it.
const ProgressBytesMax = 4 << 10

// ProgressBytes returns the size of the progress and the attributes.
func (w *Workflow) ProgressBytes() (bytes int) {
	for _, a := range w.storedAttributes() {
		bytes += len(a.Name) + len(a.Value)
	}
	if w.Progress == nil {
		return bytes
	}
	return bytes + len(w.Progress.Body)
}

// Scheduled reports whether the run waits for the time of its delayed start.
func (w *Workflow) Scheduled() bool { return w.Due > 0 && w.Status == WorkflowRunning }

// AwaitsPermit reports whether the run waits in a queue.
func (w *Workflow) AwaitsPermit() bool { return w.Queued && w.Status == WorkflowRunning }

// AwaitsBeginning reports whether the run waits for its time or in a queue.
func (w *Workflow) AwaitsBeginning() bool { return w.Scheduled() || w.AwaitsPermit() }

// HandedOver reports whether the function of the run has returned with a tail call of another
// instance. The run may still wait for the result.
func (w *Workflow) HandedOver() bool { return w.Next.Kind != "" }

// Continues reports whether the next turn of the run needs no input, as between two local steps.
func (w *Workflow) Continues() bool { return w.Unfinished || w.Yielded }

// ShownStatus returns the word for the status in answers.
func (w *Workflow) ShownStatus() string {
	if w.Scheduled() {
		return WorkflowScheduled.String()
	}
	return w.Status.String()
}

// HasStatus reports whether a list selects the run.
func (w *Workflow) HasStatus(status WorkflowStatus) bool {
	if w.Scheduled() && status != WorkflowNone {
		return status == WorkflowScheduled
	}
	return status == WorkflowNone || status == w.Status
}

// Trace returns the ids of the trace and the span of a run, in hexadecimal. They follow from stored
// fields, so that all processes and nodes compute the same.
func (w *Workflow) Trace(of Ref) (traceID, spanID string) {
	own := FingerprintOf("trace", of.Kind, of.Key, strconv.FormatUint(uint64(w.Run), 10), strconv.FormatInt(int64(w.StartedAt), 10))
	return cmp.Or(traceIDOf(w.Traceparent), hex.EncodeToString(own[:])), hex.EncodeToString(own[:8])
}

// traceIDOf returns the id of the trace in a traceparent, or "" unless it is valid. A client may have sent any text.
func traceIDOf(traceparent string) string {
	const digits = 32
	parts := strings.Split(traceparent, "-")
	if len(parts) < 4 || len(parts[1]) != digits || strings.Trim(parts[1], "0123456789abcdef") != "" || strings.Trim(parts[1], "0") == "" {
		return ""
	}
	return parts[1]
}

// TraceparentOfRestart returns a Traceparent that keeps a restarted run in the trace of this one.
func (w *Workflow) TraceparentOfRestart(of Ref) string {
	if traceIDOf(w.Traceparent) != "" {
		return w.Traceparent
	}
	traceID, spanID := w.Trace(of)
	return "00-" + traceID + "-" + spanID + "-01"
}

// DeliveryKind is the type of a delivery. The numbers are stored.
type DeliveryKind uint8

// The delivery kinds.
const (
	DeliveryStart   DeliveryKind = iota + 1 // Payload is the input, and Name that of the caller
	DeliveryOutcome                         // Payload or Err is the result of Step; see also ChildRun
	DeliverySignal                          // the signal Name, with Payload
	DeliveryCancel                          // a request to stop
	DeliveryRestart                         // the journal before Step is that of an earlier run, and this run continues it
	DeliveryAccept                          // an operator has accepted the differences in Payload between the code and the journal so far; see also Assigns
)

// String returns the word for the kind in histories.
func (k DeliveryKind) String() string {
	return [...]string{"", "start", "outcome", "signal", "cancel", "restart", "accept"}[k]
}

// Delivery is an input of a run.
type Delivery struct {
	Kind       DeliveryKind
	OnConflict ConflictPolicy // of a start, while its run follows another one into a queue; conditional or zero
	OldChild   bool           // of an outcome: the start has met an ended run that the parent's id began; see StartMarks.OldAfter
	Step       StepNumber
	Name       string
	Payload    Payload
	Err        *Error
	Retries    *Retries // of an activity whose first attempt has failed; only shown
	By         *Origin  // of a signal, a request to stop, a restart, or an outcome from outside; may be nil
	Restart    *Restart // DeliveryRestart; nil in journals of earlier versions
	Headers    []Header // of a start or a starting signal: the carried ones; they need FormatRules
	Marks      Marks    // of a start: its place while the run is in a queue. Of a start or a cancellation: those that a remote child needs
}

// InheritedCancellation is the Name of a DeliveryCancel that an earlier run or pass has received. It is stored.
const InheritedCancellation = "inherited"

// WideCancellation is the Name of a DeliveryCancel for a run that does not fit into memory. It may follow an entry that is
// Unfinished, and it also refuses strands. It is stored, and needs RulesDefaults.
const WideCancellation = "wide"

// Retries describes the failed attempts of an activity before its last one.
type Retries struct {
	Count    uint32
	FailedAt []Time // of the last ones
	Err      *Error // of the last one
}

// StepKind is the type of a step. The numbers are stored.
type StepKind uint8

// The step kinds. All but StepSend, StepLocal, StepPatch and StepCancel have a result that is
// delivered later.
const (
	StepCall     StepKind = iota + 1 // a call of an entity
	StepSend                         // a message without a reply
	StepActivity                     // an activity
	StepLocal                        // code that ran within the turn; its result is Output or Err
	StepTimer                        // a timer
	StepChild                        // another workflow
	StepPromise                      // a promise
	StepPatch                        // a change of the code; Output is the version that the run uses
	StepCancel                       // stops a scope, with the earlier steps in Name; see Step.Stopped
	StepEvent                        // an event
	StepLock                         // locks
	StepFinish                       // a wait until sent messages were processed
)

// String returns the word for the kind in histories.
func (k StepKind) String() string {
	return [...]string{"", "call", "send", "activity", "local", "timer", "child", "promise", "patch", "cancel", "event", "lock", "finish"}[k]
}

// HasEffect reports whether a step of the kind may change something outside of its run.
func (k StepKind) HasEffect() bool {
	switch k {
	case StepCall, StepSend, StepActivity, StepLocal, StepChild, StepEvent:
		return true
	}
	return false
}

// Step is a step of a workflow. Its number is its position in the run.
type Step struct {
	Kind    StepKind
	Name    string        // description for users
	Hash    Fingerprint   // of all parameters
	Output  Payload       // StepLocal and StepPatch
	Err     *Error        // StepLocal
	Retries *Retries      // StepLocal, if its first attempt has failed; without times, and only shown
	Undo    Undo          // the compensation that has started it; no part of Hash
	Took    time.Duration // StepLocal: the time of its code, if the step has ended its turn; otherwise 0
	Label   string        // from the run's code; only shown

	Input      Payload     // if it has more than StepInputMax bytes, an outline of JSON, and nothing of other types
	ValueHash  Fingerprint // with an outline: Hash, with the canonical text in place of the input
	InputBytes uint64      // of the whole input; 0 if there is none, and in steps of versions that kept no input
}

// Addressee returns the target and the handler in the name of a step. A key may contain
// spaces, a handler may not.
func (s *Step) Addressee() (Ref, string) {
	last := strings.LastIndexByte(s.Name, ' ')
	if s.Kind == StepChild || last < 0 {
		return ParseRef(s.Name), ""
	}
	return ParseRef(s.Name[:last]), s.Name[last+1:]
}

// StepInputMax is the size in bytes up to which a step keeps its input. Most orders and commands
// fit, and a journal of a thousand steps grows by a megabyte at most.
const StepInputMax = 1 << 10

// Entry is the entry of one turn in the journal. To execute a run again, the program
// delivers the inputs of an entry, runs until the workflow is blocked, and compares the
// steps.
type Entry struct {
	Time          Time // of the turn, which is the current time of the workflow
	Deliveries    []Delivery
	Steps         []Step
	Draws         []Draw       // in the order of the turn
	AwaitsSignals []string     // signals for which the workflow waits after the turn, sorted; for histories
	AwaitsSteps   []StepNumber // results for which the run waits after the turn; empty means that other inputs continue it, too
	AwaitsFinish  bool         // some of AwaitsSteps are sent work. Such a wait ends with an error that is delivered as the outcome of step 0
	NoneReceived  bool         // the run follows a pass, and its code has received neither a signal nor the time so far
	Unawaited     []StepNumber // open timers and promises for which no code waits after the turn, sorted; for histories
	Cut           Index        // not 0: a restart has cut the turn after Steps; the run that made the entries since the previous cut
	Unfinished    bool         // the next entry continues the turn at the same place, and at the same time unless the last step has Took
	Rules         Rules        // that the turn has followed
	Undoing       Undo         // with Unfinished: the compensation that continues, and whose next local step may have begun; may be zero
}

// Obstacle is the reason why a step has no result yet.
type Obstacle uint8

// The obstacles.
const (
	ObstacleNone     Obstacle = iota // none: the step waits for a time or for a client
	ObstacleRuns                     // its handler, activity or workflow is running
	ObstacleRetry                    // the last attempt has failed, and the next one is later
	ObstacleQueue                    // other inputs of the entity come first
	ObstacleLock                     // the lock has other holders
	ObstacleEvent                    // an event is being applied to the entity
	ObstacleParked                   // the entity or workflow is parked
	ObstaclePaused                   // the workflow is paused
	ObstacleDeferred                 // the machine has deferred the message
	ObstacleTold                     // none: the result exists, and the next turn delivers it
	ObstaclePermit                   // the attempt or run waits for a permit of a queue
	ObstacleWorker                   // the attempt waits for a slot of a worker
	ObstacleTime                     // the item is delayed
	ObstacleStart                    // the run of the signal has not begun
	ObstacleHeld                     // the data is restored, and no attempt begins before its activation
)

// String returns the word for the obstacle in answers.
func (o Obstacle) String() string {
	return [...]string{"", "running", "retrying", "queued", "locked", "event", "parked", "paused", "deferred", "answered", "permit", "no_worker", "time", "start", "held"}[o]
}

// Pending describes a step without a result, at the instance that processes it.
type Pending struct {
	Step     StepNumber
	Obstacle Obstacle
	Reason   string       // ObstacleParked; ObstacleWorker: the pool, or the Place of the task
	Ahead    int          // ObstacleQueue: number of inputs that are processed first
	Holders  []LockHolder // ObstacleLock
	Attempt  uint32       // of an activity: the current or next one
	Err      *Error       // of the previous attempt
	Due      Time         // of the timer, the next attempt or Outcome; 0 means none
	Task     *Task        // of an activity: only Retry, Deadline, FailedAt and a small Input
	Ticket   *Ticket      // ObstaclePermit; nil until a run has asked
	At       Ref          // of a step that waits at another instance, if it has reported its place
	Outcome  *Delivery    // ObstacleTold, while the run is parked or paused; without a large result
	Began    Time         // ObstacleRuns: when the attempt got its room in the node or at a worker; 0 if that is unknown
	Beat     *Beat        // of an activity that has reported a detail
}

// Beat is the last heartbeat detail of an activity, for operators.
type Beat struct {
	Detail  Payload // only the beginning of a large one
	Bytes   int     // of the whole detail
	Changed Time    // 0 if the detail was read from storage, which has no time for it
}

// Journal holds the encoded entries of a journal. It implements Fields for an instance
// without other fields.
type Journal [][]byte

var _ Fields = Journal(nil)

// Names implements Fields.
func (j Journal) Names() []string { return []string{JournalField} }

// IsList implements Fields.
func (j Journal) IsList(string) bool { return true }

// Entry implements Fields.
func (j Journal) Entry(string, string) ([]byte, bool) { return nil, false }

// Entries implements Fields.
func (j Journal) Entries(string, func(string, []byte) bool) {}

// Items implements Fields.
func (j Journal) Items(_ string, yield func(int, []byte) bool) {
	for i, item := range j {
		if !yield(i, item) {
			return
		}
	}
}

// Len implements Fields.
func (j Journal) Len(string) int { return len(j) }

// Retry controls the attempts of an activity.
type Retry struct {
	First         time.Duration // pause before the second attempt
	Max           time.Duration // longest pause
	FactorPercent uint32        // growth of the pause; 200 doubles it
	Attempts      uint32        // maximum number; 0 means no limit
	Never         []string      // codes of errors that are not retried
}

// The defaults of Retry.
const (
	retryFirst         = 100 * time.Millisecond
	retryMax           = time.Minute
	retryFactorPercent = 200
)

// Pause returns the time between a failed attempt and the next one.
func (r *Retry) Pause(attempt uint32) time.Duration {
	pause := cmp.Or(r.First, retryFirst)
	limit, factor := cmp.Or(r.Max, retryMax), cmp.Or(r.FactorPercent, retryFactorPercent)
	for n := uint32(1); n < attempt && pause < limit && factor > 100; n++ {
		next := float64(pause) * float64(factor) / 100
		if next >= float64(limit) { // it may not fit into a Duration
			return limit
		}
		pause = time.Duration(next)
	}
	return min(pause, limit)
}

// Excludes reports whether an error has a code that is not retried.
func (r *Retry) Excludes(err *Error) bool { return slices.ContainsFunc(r.Never, err.Has) }

// Task is an unfinished activity of an instance.
type Task struct {
	Run         Index // identifies the task within its instance, together with Step
	Step        StepNumber
	Activity    string
	Input       Payload
	InputFields string // the FieldCode of each field of the type that has written Input; may be empty
	Headers     []Header
	Traceparent string
	Timeout     time.Duration // of one attempt; 0 means none
	Deadline    Time          // of all attempts; 0 means none
	Heartbeat   time.Duration // longest time between heartbeats of an attempt; 0 means no limit
	Retry       Retry
	Attempt     uint32 // the current or next one, from 1
	WorkerKey   uint32 // see WorkerKeyOf; 0 means that any worker will do
	Place       string // "pool/place": only the workers of that place run it; empty means any of its pool; it needs FormatDefaults
	Due         Time   // earliest start of the attempt
	Asked       Time   // time of the task's creation
	Detail      Payload
	Err         *Error     // of the last attempt; may be nil
	FailedAt    []Time     // of the last attempts; only shown
	Silent      bool       // the outcome has no receiver
	Once        Once       // not 0: the function begins at most once
	OneAttempt  bool       // only its Retry has given it Once, so it is not IsAtMostOnce; it needs FormatDefaults
	Handler     string     // of the entity that receives the outcome; empty if a workflow does, or none
	Claim       *Claim     // each attempt needs a permit; nil means none does
	Nonce       uint64     // takes the place of Run in the token; 0 in tasks from before FormatFacts
	TokenStep   StepNumber // takes the place of Step in the token, after a restart; 0 means that Step does
	StoppedAt   Time       // not 0: a scope or a cancellation has stopped it, and no attempt begins. The context of a running one ends at this time
	ScopeTimer  StepNumber // the timer that stops its scope; no attempt begins while that is overdue; 0 means none
	Streams     []Ref      // the keys that earlier attempts have opened; at most StreamsMax
}

// NonceOf returns the nonce of a task for a random number. It is never 0, and differs for each run.
func NonceOf(random uint64, run Index) uint64 { return (random + 2*uint64(run)) | 1 }

// TaskName identifies a task within its instance.
type TaskName struct {
	Run  Index
	Step StepNumber
}

// Compare orders tasks by run, then by step.
func (n TaskName) Compare(other TaskName) int {
	if n.Run != other.Run {
		return cmp.Compare(n.Run, other.Run)
	}
	return cmp.Compare(n.Step, other.Step)
}

// Name returns the name of the task.
func (t *Task) Name() TaskName { return TaskName{t.Run, t.Step} }

// TaskRun is one attempt of a program to run an activity.
type TaskRun struct {
	Target    Ref // the instance of the task
	Task      Task
	Partition Partition // of the target; its loop sets it
	Trial     Trial     // set before the activity runs
	Inherited bool      // it was due when its partition was recovered, so an earlier owner may have begun it
	WasDue    bool      // the same, also where the node clears Inherited, as after a restart of a single server
	Yields    bool      // its repeat waits in the queue of a Remote, so the runner may end its context to free a slot, even before it begins
	Blamed    bool      // the engine has counted crashes against the task, so it needs the Survival; false in a worker
	Unwanted  bool      // with Ticket: the task has ended. The runner does not begin the attempt, and interrupts one that it adopts
	Recalled  bool      // EffectInterrupt: the task waits for the attempt, so the runner reports an outcome when the function has returned
	Spared    bool      // with Recalled: an attempt that has begun keeps its context
	NeededBy  Time      // a timer of its run may then end the wait for it; 0 means none. It is only a hint for pacing and the crash pause

	FieldLog *FieldLog // of the log group; nil in a worker

	// Ticket is not nil if the attempt holds a permit; its runner then reports its Use. The runner never begins such an
	// attempt if it is Inherited: it adopts it, or reports its end without an outcome once no process can run it.
	Ticket *Ticket
	Weight int // with Ticket: of its key, in the wait for a slot; 0 means 1
}

// Seniority returns the time that orders an attempt in a line. A retry keeps that of its task, except after a
// deadlock: it would pass the work for which it has given up its place. Requests to another application take turns,
// because the oldest may never get an answer.
func (t *Task) Seniority() Time {
	if t.IsRemoteRepeat() || (t.Err != nil && t.Err.Has(CodeWouldDeadlock)) {
		return t.Due
	}
	return t.Asked
}

// NeverBegins reports whether an attempt is only requested for a report on its permit.
func (r *TaskRun) NeverBegins() bool { return r.Ticket != nil && (r.Inherited || r.Unwanted) }

// Stopped returns the outcome of a recalled attempt that has no result.
func (r *TaskRun) Stopped(impact Impact) *TaskOutcome {
	err := Errorf(CodeCancelled, "activity %s was stopped", r.Task.Activity)
	return &TaskOutcome{Target: r.Target, Name: r.Task.Name(), Attempt: r.Task.Attempt, Err: err.WithImpact(impact)}
}

// TaskID identifies a task. All attempts have the same id.
type TaskID struct {
	Target Ref
	Name   TaskName
}

// ID returns the id of the task.
func (r *TaskRun) ID() TaskID { return TaskID{r.Target, r.Task.Name()} }

// Token returns text that identifies the task to the outside world. All attempts have the same token.
func (r *TaskRun) Token() string {
	point := r.Point()
	point.Run = cmp.Or(Index(r.Task.Nonce), point.Run)
	point.Number = uint64(r.Task.TokenParts().Step)
	f := point.Fingerprint()
	return hex.EncodeToString(f[:])
}

// Fingerprint identifies the task if it ends the process.
func (r *TaskRun) Fingerprint() Fingerprint { return r.Point().Fingerprint() }

// Point names a task, or a turn of a workflow. It is the same if that comes again after a crash.
type Point struct {
	Target Ref
	Run    Index
	Number uint64 // the step of a task, or the entries in the journal before a turn
	Task   bool
}

// Point returns the point of the task.
func (r *TaskRun) Point() Point { return Point{r.Target, r.Task.Run, uint64(r.Task.Step), true} }

// Fingerprint returns the hash of the point. Records contain it.
func (p Point) Fingerprint() Fingerprint {
	sort := "turn"
	if p.Task {
		sort = "task"
	}
	return FingerprintOf(sort, p.Target.Namespace, p.Target.Kind, p.Target.Key, strconv.FormatUint(uint64(p.Run), 10), strconv.FormatUint(p.Number, 10))
}

// TaskOutcome is the result of an attempt of an activity.
type TaskOutcome struct {
	Target    Ref
	Name      TaskName
	Attempt   uint32
	Output    Payload
	Err       *Error        // nil after success
	Retryable bool          // another attempt may succeed
	Uncertain bool          // the function may have had its effect despite Err; it matters only to a task with Once
	Stored    uint32        // if not 0, Err comes from the stored answer to a request, and this is a hash of its identity
	Fault     string        // reason why the attempt did not run; empty if it did
	Unread    bool          // with Fault: the activity is bound, and its code cannot read the input
	Stopped   bool          // with Fault: the server is stopping, and its next start repeats the attempt
	Survived  bool          // of a heartbeat that has no detail: see TaskRun.Survival
	Once      Once          // of a heartbeat that has no detail: see TaskRun.AskToBegin
	Pause     time.Duration // before the next attempt, as the error asks; 0 means that the retry policy decides
	Calls     *Calls        // of a heartbeat that has no detail: the function has waited long, or no longer does
	Use       *Use          // nil: the attempt has no permit, or its function has not returned
	Streams   []Opened      // by the execution that gave this outcome; at most StreamsMax
	Waiter    Waiter        // receives a reply when the outcome is durable, or can never count; may be nil
}

// PromiseID identifies a promise of a run, for clients.
type PromiseID struct {
	Target Ref
	Run    Index
	Step   StepNumber
	Tag    uint64 // see OwnTag and PromiseTag
}

// PromiseTag returns the tag in the promise ids of a run with a seed, or 0 if it has none. After a restore another run
// may have the same index, and must not get the answers for the lost one.
func PromiseTag(seed Fingerprint) uint64 {
	if seed.IsZero() {
		return 0
	}
	sum := FingerprintOf("promise", string(seed[:]))
	return binary.BigEndian.Uint64(sum[:]) | 1
}

// Promise returns the id of the promise of a step, with the tag of the run. See WithTag.
func (w *Workflow) Promise(target Ref, step StepNumber) PromiseID {
	return PromiseID{Target: target, Run: w.Run, Step: step, Tag: PromiseTag(w.Seed)}
}

// String returns text for URLs.
func (p PromiseID) String() string {
	b := AppendRefField(nil, 1, &p.Target)
	b = AppendUvarintField(b, 2, uint64(p.Run))
	b = AppendUvarintField(b, 3, uint64(p.Step))
	b = AppendUvarintField(b, 4, p.Tag)
	return base64.RawURLEncoding.EncodeToString(b)
}

// ParsePromiseID returns the id with the given String.
func ParsePromiseID(s string) (PromiseID, error) {
	p, ok := parsePromiseID(s)
	if !ok {
		return PromiseID{}, fmt.Errorf("%.64q is not the id of a promise: use the id from the workflow unchanged", s)
	}
	return p, nil
}

func parsePromiseID(s string) (p PromiseID, ok bool) {
	b, err := base64.RawURLEncoding.DecodeString(s)
	if err != nil {
		return p, false
	}
	d := NewDecoder("PromiseID", b)
	for d.Next() {
		switch d.Field() {
		case 1:
			p.Target = d.Ref()
		case 2:
			p.Run = Index(d.Uvarint())
		case 3:
			p.Step = StepNumber(d.Uvarint())
		case 4:
			p.Tag = d.Uvarint()
		default:
			d.Unknown()
		}
	}
	return p, d.Err() == nil && p.Target.Kind != "" && p.Target.Key != "" && p.Run > 0 && p.Step > 0
}
