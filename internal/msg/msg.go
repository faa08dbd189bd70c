package msg

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/value"
)

// Partition numbers a partition of the deployment, from 0.
type Partition uint16

// Within returns the partition that stands for p in a deployment that may have fewer partitions
// than when p was stored.
func (p Partition) Within(partitions int) Partition { return Partition(int(p) % partitions) }

// Index numbers the records of a partition, from 1 and without gaps. 0 means before the
// first record.
type Index uint64

// Compare orders the records of a partition.
func (i Index) Compare(other Index) int { return cmp.Compare(i, other) }

// Position numbers the records of a log group, from 1 and without gaps. Only durability
// and trimming use positions.
type Position uint64

// FrameNumber numbers the frames of a log group, from 1 and without gaps.
type FrameNumber uint64

// Epoch numbers the owners of a log group. A log refuses appends of an older epoch than
// the newest one.
type Epoch uint64

// Number numbers the messages from one partition to another, from 1 and without gaps. 0
// means that the input comes from a client.
type Number uint64

// Time is a number of nanoseconds since 1970 in UTC. 0 means no time.
type Time int64

// Std returns the time as a time.Time in UTC.
func (t Time) Std() time.Time { return time.Unix(0, int64(t)).UTC() }

// Ref names an entity or a run of a workflow.
type Ref struct {
	Namespace string // reserved; empty
	Kind      string
	Key       string
}

// String returns "kind/key", for logs and errors.
func (r Ref) String() string { return r.Kind + "/" + r.Key }

// ParseRef returns the Ref with the given String, without a namespace. It returns the zero
// Ref for invalid text. Names of kinds have no slashes.
func ParseRef(s string) Ref {
	kind, key, ok := strings.Cut(s, "/")
	if !ok {
		return Ref{}
	}
	return Ref{Kind: kind, Key: key}
}

// Compare orders refs by namespace, kind and key.
func (r Ref) Compare(o Ref) int {
	if c := strings.Compare(r.Namespace, o.Namespace); c != 0 {
		return c
	}
	if c := strings.Compare(r.Kind, o.Kind); c != 0 {
		return c
	}
	return strings.Compare(r.Key, o.Key)
}

// Payload is an encoded value. An empty content type means JSON; an empty body means no
// value. The body must not be modified.
type Payload struct {
	ContentType string
	Body        []byte
}

// Header is a header that a user has given to a request. Lists of headers are sorted by name. The facts that the
// system adds are Marks.
type Header struct{ Name, Value string }

// InvocationID names an invocation. Its first two bytes are the partition that stores the
// result, unless the entities were placed anew since.
type InvocationID [16]byte

// NewInvocationID returns an id for a nonce of the process and a counter.
func NewInvocationID(p Partition, nonce, counter uint64) (id InvocationID) {
	binary.BigEndian.PutUint16(id[:], uint16(p))
	binary.BigEndian.PutUint64(id[2:], nonce) // the next line overwrites two of its bytes
	binary.BigEndian.PutUint64(id[8:], counter)
	return id
}

// IsZero reports whether the id is missing.
func (id InvocationID) IsZero() bool { return id == InvocationID{} }

// Partition returns the partition that stores the result.
func (id InvocationID) Partition() Partition { return Partition(binary.BigEndian.Uint16(id[:])) }

// String returns 32 hexadecimal digits.
func (id InvocationID) String() string { return hex.EncodeToString(id[:]) }

// ParseInvocationID returns the id with the given String.
func ParseInvocationID(s string) (id InvocationID, err error) {
	if len(s) != 2*len(id) {
		return id, fmt.Errorf("the invocation id has %d characters, want %d hexadecimal digits", len(s), 2*len(id))
	}
	if _, err = hex.Decode(id[:], []byte(s)); err != nil {
		return id, fmt.Errorf("invalid invocation id %q: want hexadecimal digits", s)
	}
	return id, nil
}

// SessionID names a session: a sequence of requests of one client, one at a time. Request
// n confirms that the answers to requests 1 to n-1 have arrived, so the partition stores
// one answer for each session.
type SessionID [16]byte

// IsZero reports whether the request has no session.
func (id SessionID) IsZero() bool { return id == SessionID{} }

// Identity identifies the repeats of a request. A request has an idempotency key, a
// session, or neither; in that case each repeat is a new request.
type Identity struct {
	IdempotencyKey string // unique for the target and handler
	Session        SessionID
	SessionNumber  uint64 // from 1
}

// IsZero reports whether the request has no identity.
func (i Identity) IsZero() bool { return i.IdempotencyKey == "" && i.Session.IsZero() }

// Operation is the type of a request.
type Operation uint8

// The operations. Each has a row in the table of operation.go.
const (
	OperationCall        Operation = iota // run an update or a read and return its output
	OperationSubmit                       // run an update later; the reply comes when the request is durable
	OperationPeek                         // run a read on the committed state, without waiting for updates
	OperationInspect                      // return the committed state of an entity; Reply.State
	OperationExists                       // report whether an entity exists; Reply.Found
	OperationDelete                       // delete an entity
	OperationReminders                    // list the reminders of an entity; Reply.Reminders
	OperationList                         // list keys of a kind in order; Reply.Keys
	OperationResult                       // return the status and result of an invocation; Reply.Status
	OperationParked                       // list parked instances; Reply.Parked
	OperationResume                       // let a parked instance process inputs again, or end the pause of a workflow
	OperationSkip                         // give up the input for which an instance is parked
	OperationDeadLetters                  // list dead letters; Reply.DeadLetters
	OperationRedeliver                    // process a dead letter again
	OperationDiscard                      // delete a dead letter
	OperationDescribe                     // return the state of a workflow; Reply.Workflow
	OperationHistory                      // return the state and the journal of a workflow, or of its earlier run Holder.Run; Reply.Workflow, State, Workflows
	OperationCancel                       // ask a workflow to stop
	OperationTerminate                    // end a workflow at once
	OperationPause                        // prevent new steps of a workflow until OperationResume
	OperationRestart                      // end the run of a workflow and start another one: from the step in Steps, or with Payload, or with the same input
	OperationResolve                      // complete Promise with Payload or Err
	OperationRaise                        // apply the event Handler to Refs; Target is the first one
	OperationLocks                        // list the held locks; Reply.Locks
	OperationRelease                      // release the lock of Holder on Target, or all locks on it
	OperationPending                      // return the state of Steps of the run Holder at Target; Reply.Pending
	OperationSurvey                       // return a slice of Survey; Reply.Findings
	OperationRetryStep                    // begin the next attempt of the activity in Steps now
	OperationFailStep                     // end the activity in Steps with an error
	OperationWatch                        // return the version of an entity or run, and its state unless that is Version
	OperationDetails                      // return the queue and last changes of an entity; Reply.Details, Locks, Parked
	OperationCheck                        // execute the journal of the partition's next open run, and park the run if it is unfit; Reply.Found if there was one, Parked
	OperationAccept                       // let an unfit run continue with the steps that it has recorded; Reply.Found if it was unfit
	OperationProgress                     // return Status, Due and Progress of a run in Reply.Workflow, and their version; with Wait, when that is not Version or the run has ended
	OperationFind                         // return a page of a view in one partition; see package view
	OperationViews                        // change or describe the views of one partition; see package view
	OperationRebuild                      // do the next slice of a view's build
	OperationWaiting                      // return a slice of Survey with the subject SubjectWaiting; Reply.Findings
	OperationEnd                          // end the item of Target whose ItemID is in Holder.Run and Steps
	OperationCompact                      // compact the log group of the partition in Survey; its node answers, with an answer.Compaction
	OperationErase                        // do the ErasureStep in Payload at Target; the reply has an ErasureReply
	OperationInventory                    // return a page of the stored values of the partition in Survey; see package inventory
	OperationAsk                          // send the request Handler to a run, once for its idempotency key; reply with its answer, and with Wait after it has one
	OperationAnswer                       // as OperationAsk for a request that was sent before
	OperationSetEdition                   // continue a run in the edition with the number Version, if its journal replays there
	OperationTryEdition                   // the dry run of OperationSetEdition
	OperationFrontend                     // ask the frontend of the kind of Target, at the node that owns the partition in Survey
	OperationOpenStream                   // store a key of a stream in a task of Target; see OpeningRequest
	OperationAwait                        // return the ends of Starts; with Wait, when one may have ended; see StartEnd
	OperationActivate                     // end the hold of restored data in the log group of the partition in Survey; its node answers, with Found if the data was held
	OperationHeld                         // as OperationActivate, but only report the hold
	OperationCount                        // number of operations
)

// Request is a request to a partition.
type Request struct {
	Target      Ref
	Handler     string
	Payload     Payload
	Headers     []Header
	Marks       Marks
	Traceparent string
	Identity    Identity
	NotBefore   Time // OperationSubmit: do not run the handler earlier
	At          Time // the date that the caller has named for that, even a past one; see ChangeClock
	Deadline    Time // do not run the handler later
	Invocation  InvocationID
	After       string         // of lists: only keys after this one or, for parked instances, dead letters and locks, places after it
	Limit       int            // of lists: maximum number of entries; 0 means no limit, except for OperationList
	Promise     PromiseID      // OperationResolve; Target is its workflow
	Err         *Error         // OperationResolve: rejects the promise; with OnlyRepeat: the refusal of the input
	Version     Index          // OperationWatch: the last one seen, or 0 if the target did not exist. OperationDelete: if not 0, the required one. OperationSkip: likewise, as Parked.Since
	Survey      *Survey        // OperationSurvey, OperationWaiting
	Refs        []Ref          // OperationRaise
	Starts      []NamedStart   // OperationAwait
	Holder      Holder         // OperationRelease, OperationPending; in a request that changes a run, a Run that is not 0 must be the present one
	Steps       []StepNumber   // OperationPending, OperationRestart, OperationRetryStep, OperationFailStep
	Plan        *RestartPlan   // OperationRestart; nil until a refusal with Reply.Workflow has asked for it
	Restart     RestartOptions // OperationRestart
	AgeSeconds  uint32         // with Remote: the time since the first attempt that may have arrived; 0 means that none has

	// The small fields stand together, because a Request above 512 bytes is dearer to allocate.
	Operation  Operation
	Wait       bool // OperationResult, OperationDescribe, OperationRaise: reply after the end; OperationWatch: after a change
	Mode       Mode // not 0: Target must be a workflow, and Handler must have this mode
	OnConflict ConflictPolicy
	Status     WorkflowStatus // OperationList: only runs with this status, or all for WorkflowNone; only nodes of release 0.9.0 send one
	Parked     bool           // OperationList: only parked runs
	Exact      bool           // refuse an input with unknown fields
	Lossless   bool           // refuse an input with a value in an unknown field, until a deployment reads or drops it
	Anonymous  bool           // a node has made Identity: a repeat by the caller gets another one
	Hidden     bool           // a node has chosen Target, whose kind is hidden from callers
	Bare       bool           // OperationWatch: the reply needs only Version. OperationPending: activities need no values and errors
	IfStarted  bool           // OperationSubmit of a signal: refuse it unless the id has a run or an accepted start
	Remote     bool           // another application sends it: a start owns the run that it begins, and a refused submission is remembered
	OnlyRepeat bool           // the program refuses the input, so the request gets the answer of one that it repeats, or else Err
	Lasting    bool           // its caller may retry for longer than the retention, so a repeat renews the idempotency key
	Children   bool           // OperationErase of a bulk action: also the children of the runs; it stays in its process
}

// Reply is the reply to a request. The operation determines the fields that are set.
type Reply struct {
	Invocation  InvocationID
	Payload     Payload
	Err         *Error
	Found       bool
	Rules       Rules // OperationHistory: those that a restart would follow; only release 0.10.0 reads them
	Version     Index // OperationInspect: index of the last change
	State       *Snapshot
	Status      Status
	Keys        []string
	More        string      // OperationList: not empty if the partition stopped early; the last key that it has checked
	Workflow    *Workflow   // OperationDescribe, OperationHistory; OperationCall of a workflow, after its end
	Workflows   []*Workflow // OperationList of a workflow: one for each of Keys; Parked has the parked ones, too. OperationHistory: the kept runs of the id, oldest first, without outputs
	Reminders   []Reminder
	Parked      []Parked
	DeadLetters []DeadLetter
	Findings    *Findings
	Details     *Details
	Locks       []Lock
	Failing     []Failing // EffectReport
	Pending     []Pending // OperationPending: the steps that Target knows, in order
	Unheard     *Unheard  // EffectReport
	Ticket      *Ticket   // OperationDescribe, OperationHistory: of a run that waits for a permit
	Permits     []string  // OperationWatch: the queues whose permits an invocation holds, in the order of their grants

	// Read returns the real reply, and may wait for storage. The node of the partition calls it; see field.WithRows.
	Read func() Reply `json:"-"`
}

// Status is the status of an invocation.
type Status uint8

// The statuses of an invocation.
const (
	StatusUnknown Status = iota
	StatusPending
	StatusCompleted
	StatusFailed
)

func (s Status) String() string {
	return [...]string{"unknown", "pending", "completed", "failed"}[s]
}

// Parked describes a parked instance: it does not process inputs.
type Parked struct {
	Target  Ref
	Reason  string
	Since   Time
	Waiting int  // inputs in its queue
	Unfit   bool // it is a run whose journal does not fit the code
}

// Place returns the sort key of a parked instance in lists: its namespace, kind and key.
func (p *Parked) Place() string {
	return p.Target.Namespace + "\x00" + p.Target.Kind + "\x00" + p.Target.Key
}

// Failing describes an activity or an input that has failed several times and will be
// retried.
type Failing struct {
	Target   Ref    // the instance that has started the activity or has the input
	Activity string // empty for an input
	Handler  string // of the input
	Attempt  uint32 // the failed one, from 1
	Err      *Error
	Next     Time // of the next attempt; 0 means the next start of the process
}

// DeadLetter is a message that will not be retried.
type DeadLetter struct {
	ID      InvocationID
	Message Message
	Reason  string
	Time    Time
	State   Payload // root of a machine at that time; empty if there was none or it was large
}

// Place returns the sort key of a dead letter in lists: its invocation id.
func (d *DeadLetter) Place() string { return string(d.ID[:]) }

// MessageKind is the type of a message. The numbers are stored.
type MessageKind uint8

// The message kinds. MessageLockGrant and MessageEventAck are reserved: replies have
// replaced them.
const (
	MessageCall MessageKind = iota + 1
	MessageSend
	MessageTailCall
	MessageReply
	MessageCancel
	MessageLockRequest
	MessageLockGrant
	MessageLockRelease
	MessageEventPrepare
	MessageEventCommit
	MessageEventAbort
	MessageEventAck
	MessageActivityTask
	MessageActivityOutcome
	MessageSignal
	MessageTimer
	MessageDelete     // a call that deletes the entity
	MessageExists     // a call that reports whether the entity exists, as JSON
	MessagePermit     // from a queue: see Note
	MessageVerdict    // from a restart: see RunVerdict
	MessageVerdictAck // confirms the MessageVerdict with the same Handler
)

// MessageID identifies a message between two partitions. Number 0 means no message.
type MessageID struct {
	Source      Partition
	Destination Partition
	Number      Number
}

// ReplyTo is the receiver of a reply: a step of the workflow Target or, without a Target,
// an invocation of the partition Origin. The zero value means that the sender does not
// wait.
type ReplyTo struct {
	Origin     Partition
	Invocation InvocationID
	Target     Ref
	Run        Index // of the workflow
	Step       StepNumber
}

// IsZero reports whether the sender does not wait.
func (r *ReplyTo) IsZero() bool { return r.Invocation.IsZero() && r.Target.Kind == "" }

// Workflow reports whether the receiver is a step of a workflow.
func (r *ReplyTo) Workflow() bool { return r.Target.Kind != "" }

// Entity reports whether the receiver is an entity, which has no runs. It gets the reply as a
// message to HandlerReplied. Workflow is true for it, too.
func (r *ReplyTo) Entity() bool { return r.Workflow() && r.Run == 0 }

// SourceKind is the hidden kind of sources. A key is the name of a source.
const SourceKind = `\source`

// Receipt reports whether the receiver is a source, which does not wait for a result. Its reply comes when
// the handler has run or the run has begun. It has an error only if the message has had no effect, and then
// takes the place of a dead letter.
func (r *ReplyTo) Receipt() bool { return r.Target.Kind == SourceKind }

// HandlerReplied gets the reply to a message that an entity has sent with Outgoing.Step. Its
// input is that number in decimal, with Message.Err. The output of the callee is left out.
const HandlerReplied = `\replied`

// Message is an input of an instance. It comes from another partition (ID.Number > 0), a
// client or a timer.
type Message struct {
	ID          MessageID
	Sender      Ref // the sending instance; zero for a client
	Target      Ref
	Handler     string
	Payload     Payload
	Headers     []Header
	Marks       Marks
	Traceparent string
	Deadline    Time
	NotBefore   Time
	ReplyTo     ReplyTo
	Err         *Error // MessageReply: the error, if there is one
	Identity    Identity
	Invocation  InvocationID
	Reminder    string    // MessageTimer: name of the reminder
	Hold        Holder    // the run under whose locks the message is processed; of a lock message: the run that requests or releases them
	Chain       []Holder  // the runs that hold locks and wait for the result, directly or not
	Keys        []LockKey // of messages for locks and events: the keys that they visit, in order; of a tail call: see lock.HolderOf

	// The small fields stand together, because each request allocates a Message.
	Kind       MessageKind
	OnConflict ConflictPolicy
	Sent       bool   // of events and tail calls: the sender does not wait; ReplyTo only records the result
	Cancelling bool   // MessageTailCall: the run that has made it was asked to stop
	Unawaited  bool   // of calls and their tail calls: the code that has started it has returned, so an error may stay unread; of a reply: its error has no dead letter
	OldChild   bool   // MessageReply: see Delivery
	Detour     uint32 // of events: if not 0, the event holds nothing, and starts again when Keys[Detour-1] is free
	Hops       uint32 // MessageSignal: number of runs that have passed it on after their tail calls
}

// Reminder is a named timer that sends a message to its instance.
type Reminder struct {
	Name     string
	Handler  string
	Payload  Payload
	Due      Time     // time of the next message
	Schedule Schedule // zero means once

	Traceparent string // of the turn that has set it; empty without tracing
}

// Schedule repeats a reminder. At most one field is set.
type Schedule struct {
	Every time.Duration // at Due + n·Every
	Cron  string        // five fields; in UTC, unless CronIn has made it
}

// RecordKind is the reason for a record. The numbers are stored.
type RecordKind uint8

// The record kinds.
const (
	RecordStep       RecordKind = iota + 1 // an input was processed
	RecordAccept                           // an input was stored because it has to wait
	RecordAck                              // messages were removed from the outbox
	RecordAttempt                          // an attempt of an input was counted
	RecordEpoch                            // a new owner has started
	RecordKinds                            // the kind table
	RecordCheckpoint                       // a checkpoint became current
	RecordUpgrade                          // the format or hash version changed
	RecordViews                            // a view was changed or rebuilt
)

// Record is the result of one step of a partition. The durable state follows from the
// records. It depends on their fields, not on Kind. Each field may be empty.
type Record struct {
	Kind        RecordKind
	Partition   Partition
	Index       Index
	Time        Time
	Instance    Ref            // to which the inputs, changes and reminders belong
	Consumed    []MessageID    // numbered messages that were processed or stored
	Accepted    *Message       // a message for the inbox of its target, where Index is its id
	Finished    []Index        // inbox messages that were processed
	Changes     []Change       // to the instance
	Outbox      []*Message     // numbered messages to other partitions
	Acked       []MessageID    // outbox messages that their receivers have
	Remind      []Reminder     // new reminders
	Forget      []string       // names of deleted reminders
	Answers     []Answer       // answers to store for repeated requests
	DeadLetters []DeadLetter   // messages that will not be retried
	Discarded   []InvocationID // deleted dead letters
	Attempts    []AttemptCount // number of attempts of inputs that will be retried
	Pruned      Index          // final answers of this index or earlier are deleted
	Kinds       []KindRule     // the kind table
	Epoch       Epoch
	CodeVersion string
	Workflow    *Workflow    // new state of the instance, a workflow; nil means unchanged
	Tasks       []Task       // new or retried tasks of the instance
	TasksEnded  []TaskName   // of the instance
	Tickets     []Ticket     // new or changed tickets of the instance
	Released    []TicketName // tickets of the instance that have ended
	Locks       []LockChange // to the instance
	Prepared    *Prepared    // changes of an event to the instance, if the event is committed
	Decided     InvocationID // the event that was committed or aborted at the instance
	Views       []Header     // settings of views, as JSON; an empty value deletes one
	Dated       bool         // the retention of the signals in the inbox of the instance begins no earlier than Time
	Erases      bool         // the data that the record deletes must also leave all files
	Expiry      *Expiry      // replaces that of the partition; nil means unchanged
}

// AttemptCount is the number of attempts of an input. Count 0 deletes the entry.
type AttemptCount struct {
	Input Fingerprint
	Count uint32
}

// Fingerprint identifies an input after a restart. It is 16 bytes of a SHA-256.
type Fingerprint [16]byte

// IsZero reports whether the fingerprint is missing.
func (f Fingerprint) IsZero() bool { return f == Fingerprint{} }

// Answer is the stored answer to a request that can be repeated or whose result can be
// read later. Its status is StatusPending until the request has ended.
type Answer struct {
	Invocation InvocationID
	Status     Status
	Submitted  bool // OperationResult can read it
	OldChild   bool // of a start from another application: it has met an ended run that its sender's id began
	Payload    Payload
	Err        *Error

	// The keys of the answer. Each may be zero.
	Session       SessionID
	SessionNumber uint64
	Idempotency   Fingerprint // of target, handler and Idempotency-Key
	Body          Fingerprint // of the body of the request
	Verbatim      uint64      // hash of the bytes of that body; 0 if Body is their fingerprint, or if it was not recorded

	// Target is the target of a request that has an idempotency key, has not ended, or has an output or error. The
	// answer follows it to another partition, and is erased with it. Earlier versions stored it less often, or never.
	Target Ref
}

// ChangeKind is the type of a change. The numbers are stored.
type ChangeKind uint8

// The change kinds.
const (
	ChangeRoot   ChangeKind = iota + 1 // Value is the new root
	ChangePatch                        // replace Remove bytes at Offset of the root of Base by Value
	ChangePut                          // entry Key of map Field is Value
	ChangeRemove                       // entry Key of map Field is deleted
	ChangeClear                        // map or list Field is empty
	ChangeAppend                       // Value is appended to list Field
	ChangeDelete                       // state, maps, lists and reminders are deleted
	ChangeRetire                       // the header and the journal of a workflow become an earlier run; the record has the next header
	ChangeCarry                        // the last Offset signals named Key in the journal come to the front of map Field
	ChangeBury                         // the signals that the SignalLetters in Value select, from number Offset on, are copied to map Field
)

// Change is one change to the state of an instance.
type Change struct {
	Kind         ChangeKind
	Field        string
	Key          string
	Value        []byte
	ContentType  string // ChangeRoot
	StateVersion uint32 // ChangeRoot and ChangePatch: version of the state's type
	Base         Index  // ChangePatch: index of the previous change to the root
	Offset       uint32
	Remove       uint32
}

// KindRule is the entry of a kind in the kind table. It must not change while the kind has
// data.
type KindRule struct {
	Kind      string
	Affinity  string // empty means placement by kind and key
	HashKind  uint32 // version of the placement hash
	Partition uint32 // number of partitions
	Form      Form
}

// Mode is the type of a handler.
type Mode uint8

// The modes.
const (
	ModeUpdate Mode = iota + 1
	ModeRead
	ModeWorkflow // HandlerRun: the function of a workflow
	ModeSignal   // buffered, and delivered to the workflow
	ModeQuery    // reads the state of a workflow between its steps
	ModeEvent    // an update by an event, which is kept only if all updates by the event succeed
)

// Form is the type of the instances of a kind. The numbers are stored.
type Form uint8

// The forms.
const (
	FormEntity Form = iota
	FormWorkflow
	FormMachine // its handlers are messages, which have no reply
)

// StateBytesDefault bounds the root of a state whose kind has no StateBytesMax.
const StateBytesDefault = 1 << 20

// Kind describes a kind of entities, or a workflow, of a program.
type Kind struct {
	Name          string
	Form          Form
	Affinity      string
	Doc           string
	StateVersion  uint32
	StateBytesMax int           // of the root; 0 means StateBytesDefault
	IdleTTL       time.Duration // 0 means no limit
	Strict        bool          // only handlers with Creates create entities
	Initialised   bool          // HandlerCreate creates entities, in turns of ModeWorkflow
	Retention     time.Duration // of runs that have ended; 0 means the default
	Tombstones    bool          // the id of a run cannot be used again after its retention
	BuriesSignals bool          // signals that a run has not received become dead letters at its end
	Edition       Edition       // that new runs take; 0 if the kind has no editions
	Queue         string        // whose permits its runs need; empty means none
	Prompt        bool          // turns are short and never block, so they run on the loop of the partition
	Foreign       bool          // its runs are invocations of services: a start joins a run with any input
	Wide          bool          // its turns may write WideTurnBytes, and its activities may return WideResultBytes
	Progress      []byte        // JSON schema of the progress of runs; nil means that none is declared
	Carried       Carried       // the headers that its runs keep from their starts
	Attributes    []string      // the names of those that a workflow declares
	Handlers      []Handler     // sorted by name
	Remote        *Remote       // to which its instances pass requests on; nil for any other kind
}

// Hidden reports whether a kind is internal: its name begins with a backslash. Clients
// cannot use it, no document shows it, and it has no affinity.
func (k *Kind) Hidden() bool { return strings.HasPrefix(k.Name, `\`) }

// Handler describes a handler of a kind.
type Handler struct {
	Name      string
	Aliases   []string
	Mode      Mode
	Creates   bool
	Replies   bool // with ModeSignal: it is a request, to which the run replies
	StartsRun bool // with ModeSignal: it begins a run if its id has no open one
	Steers    bool // a start, or an operator who reduces work, needs its calls: waiting work does not refuse them
	Doc       string
	Input     []byte      // JSON schema; nil means no input
	Output    []byte      // JSON schema; nil means no output
	Type      *value.Type // of the input, to compare inputs by value; may be nil
}

// Snapshot is the state of an instance at one index. It does not change when the instance
// does. Its memory must not be modified.
type Snapshot struct {
	Exists       bool
	Version      Index
	StateVersion uint32
	Root         Payload
	Fields       Fields // maps and lists; may be nil
	Machine      bool   // the root is {"stack":[…],"data":…}, and Fields belong to data

	fieldLog *FieldLog // stays in its node
}

// Fields reads the maps and lists of a snapshot. One goroutine may use it while the
// instance changes.
type Fields interface {
	Names() []string                                          // of the maps and lists that are not empty, sorted
	IsList(field string) bool                                 // reports whether the field is a list
	Entry(field, key string) ([]byte, bool)                   // returns an entry of a map
	Entries(field string, yield func(string, []byte) bool)    // yields a map in the order of its keys
	Items(field string, yield func(index int, v []byte) bool) // yields a list in order
	Len(field string) int                                     // returns the number of entries or items
}

// Turn is one attempt of a program to process an input with a handler.
type Turn struct {
	Run       uint64    // identifies the turn in its partition until the process ends
	Partition Partition // of the target; its loop sets it
	Mode      Mode
	Direct    bool // of a read: Seen is durable, so the executor may call Waiter; otherwise it sends CommandRead
	Awaited   bool // it begins the work of a caller from outside who waits; this only orders turns
	Message   *Message
	State     Snapshot
	Now       Time
	Gaps      Gaps        // that no retention counts; they stay in their node
	Attempt   uint32      // from 1
	Trial     Trial       // set before the handler runs
	Input     Fingerprint // identifies the input if it ends the process; see Fingerprint
	Facts     bool        // set in each turn that can store something; without it, a run writes as before FormatFacts
	Rules     Rules       // the newest that the format of the data allows; set where Facts is

	// Cause is the trace that the events or entries of the turn keep. Package tracing sets it in a copy of the turn, so
	// it is empty exactly if the program does not trace.
	Cause string

	// ModeWorkflow and ModeQuery. The journal is in State.
	Entries        uint32 // in the journal; ModeWorkflow
	HasPermit      bool   // the run holds a permit of a queue; ModeWorkflow
	Unsettled      bool   // the run has results of work that are not durable yet, in the records up to Seen; its loop sets it
	OpenTasks      uint32 // the number of activities of the instance that have not ended; ModeWorkflow
	NeededKiB      uint32 // that of the last Outcome, unless an operator has asked for this turn; ModeWorkflow
	Workflow       *Workflow
	FieldLog       *FieldLog  // of the log group; may be nil
	Deliveries     []Delivery // new inputs of the workflow; ModeWorkflow
	Previous       uint64     // Run of the turn that made the last entry of the journal; 0 means unknown
	BytesMax       int        // of a value; a turn ends once it has written BatchBytes of it; ModeWorkflow; 0 means no limit
	ResultBytesMax int        // of the result of the run, or the first state of the entity
	Senders        []string   // Traceparent of each input after Message that has one; ModeWorkflow

	Queries *WaitingQueries // ModeWorkflow; may be nil

	// Only for reads, except as Unsettled says. The outcome of an update is a CommandOutcome instead.
	Waiter Waiter // gets the reply
	Seen   Index  // index of the last change in State, which must be durable before the reply
}

// NewRead returns memory for the turn of a read and its message. After a reply without an
// error, the memory may be used for another read.
func NewRead() *Turn {
	read := new(struct {
		turn    Turn
		message Message
	})
	read.turn.Message = &read.message
	return &read.turn
}

// Trial describes the start of a turn or activity for package suspects. It is zero in a
// process without suspects.
type Trial struct {
	Series uint32 // of the turns that start in one stage of a search
	Deaths uint8  // successive processes that have ended while the input ran
}

// Fingerprint identifies the input of a turn if it ends the process. For an input without
// an identity, it depends on the content or the Point, and is computed here to save time.
func (t *Turn) Fingerprint() Fingerprint {
	if t.Input != (Fingerprint{}) {
		return t.Input
	}
	if t.Mode == ModeWorkflow {
		return t.Point().Fingerprint()
	}
	return t.Message.ContentFingerprint()
}

// Point returns the point of a turn of ModeWorkflow.
func (t *Turn) Point() Point {
	return Point{Target: t.Message.Target, Run: t.Workflow.Run, Number: uint64(t.Entries)}
}

// ContentFingerprint returns the fingerprint of the content of a message, without its sender.
func (m *Message) ContentFingerprint() Fingerprint {
	return FingerprintOf([]byte(m.Target.Namespace), []byte(m.Target.Kind), []byte(m.Target.Key), []byte(m.Handler), m.Payload.Body)
}

// Ended returns the command that reports the outcome of the turn to its partition.
func (t *Turn) Ended(o *Outcome) Command {
	if t.Waiter != nil {
		return Command{Kind: CommandRead, Turn: t, Outcome: o}
	}
	return Command{Kind: CommandOutcome, Outcome: o}
}

// Returned is Ended for a caller that is the last user of the turn and its message. The
// partition may use their memory again.
func (t *Turn) Returned(o *Outcome) Command {
	c := t.Ended(o)
	c.Turn = t
	return c
}

// GivenUp returns the command that reports a turn that has not ended in time.
func (t *Turn) GivenUp() Command {
	if t.Waiter != nil {
		return t.Ended(Abandoned(0))
	}
	return Command{Kind: CommandAbandon, Run: t.Run}
}

// Withdrawn returns the outcome of a turn that has not begun: see EffectWithdraw.
func (t *Turn) Withdrawn() *Outcome {
	return &Outcome{Run: t.Run, Fault: "the turn was withdrawn", Passing: true}
}

// Answer returns the reply to a read with an outcome.
func (t *Turn) Answer(o *Outcome) Reply {
	return Reply{Invocation: t.Message.Invocation, Payload: o.Output, Err: o.Err, Found: true}
}

// Outgoing is a message from a program.
type Outgoing struct {
	Target    Ref
	Affinity  string // of the kind; empty means placement by kind and key
	Handler   string
	Payload   Payload
	Headers   []Header
	Marks     Marks
	NotBefore Time
	Deadline  Time
	Identity  Identity

	Traceparent string // empty means that of the input

	// Of workflows.
	Kind       MessageKind // 0 means MessageCall with a Step, and MessageSend without one
	Step       StepNumber  // that gets the reply; 0 means none
	OnConflict ConflictPolicy
	Hold       bool // processed under the locks of the run, or those of its parent
	Kept       bool // it starts a child that is not cancelled when the run ends
	Reads      bool // it is a call that changes nothing
	Unawaited  bool // see Message
	StartsRun  bool // it is a signal that may begin a run, and so inherits carried headers
	Crosses    bool // it goes to another application, and so gets a Serial
	Drawn      bool // a strand of Go has generated the key of its target, or its idempotency key, since the last restore
	Serial     Serial
	// The deadline in the hash of the step: its nanoseconds since 1970, modulo 2^64. Journals
	// have this number also for a deadline outside the range of Time.
	HashedDeadline uint64

	// MessageEventPrepare: Handler is the event.
	Refs []Ref // entities of the event
}

// Outcome is the result of a turn.
type Outcome struct {
	Run     uint64
	Output  Payload
	Err     *Error     // of the handler; without Keep, the other fields are ignored
	Fault   string     // reason why the input was not processed and will be retried; empty if it was
	Root    *Payload   // the state after the turn; nil means unchanged
	Changes []Change   // of maps and lists, in order
	Rows    []Change   // of the indexes, for the sources that the turn has changed; the engine asks for those of a view without any
	Sends   []Outgoing // in order
	Tail    *Outgoing  // the reply to this message is the reply to the input
	Remind  []Reminder
	Forget  []string
	Tasks   []Task       // activities to run; the engine sets the fields that it knows
	Stop    []StepNumber // activities to stop; the steps of an entity count from 1 in each turn

	// Replies that are later than the turn of their input.
	Replies []LateReply
	Unheard []Unheard // for operators; the engine sets Target and Handler

	// DeadLetter is the reason why the input of a machine becomes a dead letter; the other fields are then ignored.
	// With Ended, it is that of a letter which only names the run.
	DeadLetter string

	// ModeWorkflow.
	Steps         []Step       // new steps for the journal
	Draws         []Draw       // new ones, for the journal
	Promises      []StepNumber // new ones
	Lock          *LockKeys    // keys to lock; may be nil
	AwaitsSignals []string     // for which the run waits, sorted
	AwaitsSteps   []StepNumber // results for which the run waits; empty means that other inputs continue it, too
	Unawaited     []StepNumber // see Entry
	Begin         []Delivery   // with Ended: the signals that the run has not received; a Tail to the same workflow passes them on
	LateSignals   int          // the last so many of those have come after the last wait, and count as sent to an ended run
	Waiting       SignalCounts // see RunSignals; only with RulesDefaults
	Sought        *Sought      // with Ended, if the workflow has signals with StartsRun
	Drain         []StepNumber // activities of earlier turns to stop, as a scope does
	Progress      *Payload     // the last value that the code has set, also in an earlier turn; may be nil
	Attributes    []Header     // that the code has set, also in an earlier turn; sorted
	CleanupErr    *Error       // with Ended: of the cleanups, unless the run fails with it; it becomes a dead letter
	Accept        *Delivery    // with Unfit: lets the run continue all the same; nil if nothing does
	Claim         *Claim       // the only result of the turn of a run that is Queued; nil if the code has no queue for it

	PromiseTags map[StepNumber][]byte // of those Promises that record their tags
	Received    []InvocationID        // requests that the code has received, unless RequestsField says so already

	// The small fields stand together, because each turn allocates an Outcome.
	Version  uint32 // version of the state's type
	Keep     bool   // store the changes and messages although Err is set
	Panicked bool   // Err describes a panic
	Delete   bool   // delete the instance
	Park     bool   // with Fault: park the instance at once
	Passing  bool   // with Fault: the cause is not in the instance and will end, so the input is tried until then
	Exempt   bool   // keep it during a shortage of memory: it continues, stops or deletes accepted work
	Erases   bool   // see Record
	Later    bool   // the input gets no reply now: the program stores its ReplyTo and replies in a later turn of any instance

	// Those of machines.
	Defer bool // defer the input until a turn sets Offer; the other fields are stored
	Offer bool // process the deferred inputs again, before all others; a deletion does so, too

	// Those of ModeWorkflow.
	Ended        bool       // the workflow has ended with Output or Err, or Tail begins a new run
	UndoFailed   bool       // with Ended: Err has the error of a compensation, so the run fails even if it was cancelled
	Unfinished   bool       // see Entry
	Yielded      bool       // see Workflow
	Undoing      Undo       // see Entry
	HasResults   bool       // local code of later turns must wait until this one is durable
	AwaitsLog    bool       // the next turn begins only when such results are durable
	Widens       bool       // the next turn begins only when this one is durable, because its attempts take no memory before
	TakesReplies bool       // with Unfinished: the next turn gets the replies that wait, and no other inputs; see WideCancellation
	AwaitsReply  bool       // with TakesReplies: there is no next turn until a reply waits
	Rules        Rules      // see Entry
	AwaitsFinish bool       // see Entry
	NoneReceived bool       // see Entry
	Recall       bool       // end the contexts of the running attempts of Closed
	Grace        bool       // a cancellation has caused Drain, so running attempts keep their contexts for StopFinishTime
	Unmarked     bool       // the journal has a step of a compensation without Step.Undo
	Unfit        bool       // with Fault: the journal does not fit the code
	NeededKiB    uint32     // with Fault: the run is too wide for the memory, and a repeat of the turn needs at least so much; 0 otherwise
	Closed       StepNumber // see Workflow; each of those activities gets an outcome. 0 means unchanged
}

// LateReply is the reply to an input whose turn has set Outcome.Later.
type LateReply struct {
	To      ReplyTo // of the message
	Payload Payload
	Err     *Error
}

// Abandoned returns the outcome of a turn that has not ended in time.
func Abandoned(run uint64) *Outcome {
	return &Outcome{Run: run, Fault: "the handler has not returned in time: use an activity for long or blocking work"}
}

// Waiter receives the reply to a request.
type Waiter interface{ Answer(Reply) }

// CommandKind is the type of a command.
type CommandKind uint8

// The command kinds.
const (
	CommandRequest       CommandKind = iota // Request, Waiter; Turn: nil, or from NewRead for a read of an entity
	CommandDeliver                          // Message, from any partition
	CommandAck                              // Ack
	CommandOutcome                          // Outcome; Turn, if its memory is free
	CommandAbandon                          // Run: the turn has not ended in time
	CommandTick                             // for timers
	CommandLeave                            // Waiter no longer waits
	CommandTask                             // TaskOutcome
	CommandHeartbeat                        // TaskOutcome: Output is the detail of a heartbeat
	CommandRead                             // Turn, Outcome: of a read whose reply must wait
	CommandProbe                            // Probe
	CommandResend                           // Partition: messages to it may be lost
	CommandShortage                         // Short; it is repeated during a shortage
	CommandHold                             // Drain: the process has begun to hold its runs, so refuse the calls that wait for them
	CommandSettle                           // Waiter: hold the runs, and reply once all is durable: Found if one has a turn, StatusPending if a call advances
	CommandRecordRestore                    // Waiter: record the rules of an activation, and reply once they are durable
	CommandActivate                         // Waiter: end the hold of restored data, and reply
	CommandCount                            // number of kinds
)

// Command is an input of a partition. It contains the time and random ids, so that the
// partition is deterministic.
type Command struct {
	Kind      CommandKind
	Short     bool      // the process is short of memory
	Shed      bool      // CommandRequest: refuse the call with Overloaded, unless it repeats accepted work
	Drain     bool      // CommandHold: held runs answer queries as paused ones do
	Partition Partition // CommandResend
	Now       Time
	Request   *Request
	Waiter    Waiter
	Message   *Message
	Ack       MessageID
	Outcome   *Outcome
	Turn      *Turn
	Run       uint64
	Task      *TaskOutcome
	Probe     *Probe
}

// EffectKind is the type of an effect.
type EffectKind uint8

// The effect kinds.
const (
	EffectRun       EffectKind = iota // Turn; when the partition is durable at Index, which is mostly 0
	EffectDeliver                     // Message to Message.ID.Destination; after append
	EffectAck                         // Ack to Ack.Source; after append
	EffectReply                       // Reply to Waiter; when the partition is durable at Index
	EffectReport                      // a new entry of Reply.Parked, DeadLetters, Failing, Unheard or Findings.Heavy, for operators; after append
	EffectPerform                     // Task; when the partition is durable at Index
	EffectInterrupt                   // Task: stop its attempt; after append
	EffectProbe                       // Probe to Probe.To; after append
	EffectWithdraw                    // Turn of a workflow: it need not begin, and then ends with a passing fault; after append
)

// Effect is an action outside the partition. It happens after the record of its step was
// appended or, for some kinds, is durable.
type Effect struct {
	Kind    EffectKind
	Index   Index // EffectReply: of the last change that the reply depends on; EffectPerform: of the record of the task
	Turn    *Turn
	Message *Message
	Ack     MessageID
	Reply   Reply
	Waiter  Waiter
	Task    *TaskRun
	Probe   *Probe
}

// PartitionOf returns the partition of an entity. It depends on the affinity of the kind,
// or the kind if that is empty, and the key. The hash is FNV-1a, version 1 of the
// placement (KindRule.HashKind).
func PartitionOf(r Ref, affinity string, partitions int) Partition {
	return SpaceOf(r.Namespace, r.Kind, affinity).PartitionOf(r.Key, partitions)
}

// Space is the part of the hash of PartitionOf that all keys of a kind share.
type Space uint64

// SpaceOf returns the space of a kind, whose affinity may be empty.
func SpaceOf(namespace, kind, affinity string) Space {
	const offset = 14695981039346656037
	if affinity == "" {
		affinity = kind
	}
	return Space(offset).with(namespace).with(affinity)
}

// PartitionOf returns the partition of a key.
func (s Space) PartitionOf(key string, partitions int) Partition {
	h := uint64(s.with(key))
	return Partition((h ^ h>>32) % uint64(partitions))
}

func (s Space) with(part string) Space {
	const prime = 1099511628211
	for i := range len(part) {
		s = (s ^ Space(part[i])) * prime
	}
	return (s ^ 0xff) * prime // separates the parts: UTF-8 never contains 0xff
}
