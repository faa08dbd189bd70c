package msg

import "time"

// This file defines marks: the facts that the system attaches to a request or a message. Users cannot set them.
// Only marks_codec.go knows their bytes.

// Marks holds the marks of a request, a message or a delivery. The zero value has none, and needs no memory.
//
// Marks is a value: a change replaces the memory that copies share, and so never reaches them.
type Marks struct{ shared *sharedMarks }

// sharedMarks never changes, and is never zero. Each request of a client that has logged in has a caller, and each
// result of a child has a run, so those two do not pay for the memory of the others.
type sharedMarks struct {
	caller string
	run    Index
	rare   *RareMarks // nil if all are zero
}

// RareMarks has the marks that few messages have, by subject.
type RareMarks struct {
	Call    CallMarks
	Start   StartMarks
	Restart RestartMarks
	Queue   QueueMarks
	Remote  RemoteMarks
	Letter  LetterMarks
}

// CallMarks tells who has sent a message, why, and what the sender waits for.
type CallMarks struct {
	Reason     string       // of a request to a workflow: why the caller has sent it
	Request    InvocationID // of a request to a run: the invocation that the run's reply completes
	Parent     Ref          // with HasParent; zero for a client
	HasParent  bool         // the object of a service passes on this start or cancellation, which has come from Parent
	StillWaits bool         // of the cancellation of a child: a parent that has only joined the run still gets its result

	// LacksKind marks a delete whose sender lacks the kind. Such a delete gives up the messages before it. Without
	// the mark, an owner that lacks the kind only has an older program, and those messages wait for the newer one.
	LacksKind bool
}

// StartMarks describes a start. See docs/design/starts-and-signals.md#renewing-starts for those whose policy renews.
type StartMarks struct {
	// OldAfter marks the start of a parent that follows another run or pass. An ended run that the parent's id has begun
	// after this time may be a child of those. Earlier ones belong to a run that the parent repeats.
	OldAfter Time

	// OldBefore, with OldAfter, is the beginning of the parent's run or pass, which has sent all later starts itself. Only
	// the start of a remote child has it.
	OldBefore Time

	// Delay, with HasDelay, is that of an invocation which a client books at an object. It replaces the time in the
	// input, which is by the clock of the node that the client has asked.
	Delay    time.Duration
	HasDelay bool

	OwnRun bool // it renews, and its input must not be dropped, so an open run is a conflict
	NoWait bool // it renews, and its sender does not wait for the result, so it may join a run with too many callers
}

// RestartMarks tells a child about the restarts of its ancestors.
type RestartMarks struct {
	Renewal    string         // of a start: Lineage.Renewal of the parent
	Undone     Time           // of a start: the child's work before this time may have been undone
	Replaced   UndoneChildren // of a start: those of the parent, unless the child is among them
	Superseded bool           // of a cancellation: another run replaces the parent
	Repeat     bool           // of a start with ConflictRejectIfOpen: the parent may be repeating its steps
}

// UndoneChildren has the completed children of earlier runs that a compensation may have undone. The zero value means none.
type UndoneChildren struct {
	Hashes string // as in Lineage.Undone
	At     Time   // Lineage.UndoneAt
}

// QueueMarks has the marks that queues need.
type QueueMarks struct {
	Place   string // of a start, of the first delivery of its run, and of its QueueAsk; see package burst
	Permits string // of a call: Workflow.Permits of the caller
}

// RemoteMarks describes the work between two applications (docs/design/calls-between-applications.md#the-calling-side and
// docs/design/calls-between-applications.md#the-called-side).
type RemoteMarks struct {
	// StartKey is the idempotency key of a start. A remote child sends the start with it. A cancellation from another
	// application stops only a run that this start owns.
	StartKey string

	// Submitted marks a message that another application has submitted to an entity. The sender awaits the result,
	// and keeps the dead letter if the message has had no effect.
	Submitted bool

	Restarted bool // of a start from another application: a restart there has started the child over
	Kept      bool // of a remote child: the child outlives its parent, which may never read a refusal
	Follows   bool // of a remote child: the parent's id has had an earlier run, as after a restart
}

// LetterMarks describes a message that is a dead letter, or is to become one.
type LetterMarks struct {
	// Failure marks the copy of an update that has failed without a reader, and has its error. The target keeps it as a
	// dead letter, and runs no handler.
	Failure string

	// The dead letter of an activity keeps these fields of its task for a redelivery.
	Claim       Claim // zero means none
	AtMostOnce  bool
	InputFields string
}

// The readers of marks that are absent get these zero values.
var (
	noMarks     sharedMarks
	noRareMarks RareMarks
)

func (m Marks) common() *sharedMarks {
	if m.shared == nil {
		return &noMarks
	}
	return m.shared
}

func (m Marks) rare() *RareMarks {
	if m.shared == nil || m.shared.rare == nil {
		return &noRareMarks
	}
	return m.shared.rare
}

// IsZero reports whether there is no mark.
func (m Marks) IsZero() bool { return m.shared == nil }

// Caller returns the name of the client that has logged in, or "".
func (m Marks) Caller() string { return m.common().caller }

// Run returns the number of the run whose outcome a reply has, or 0.
func (m Marks) Run() Index { return m.common().run }

// Call returns the marks about the sender.
func (m Marks) Call() CallMarks { return m.rare().Call }

// Start returns the marks of a start.
func (m Marks) Start() StartMarks { return m.rare().Start }

// Restart returns the marks about restarts.
func (m Marks) Restart() RestartMarks { return m.rare().Restart }

// Queue returns the marks for queues.
func (m Marks) Queue() QueueMarks { return m.rare().Queue }

// Remote returns the marks about another application.
func (m Marks) Remote() RemoteMarks { return m.rare().Remote }

// Letter returns the marks of a dead letter.
func (m Marks) Letter() LetterMarks { return m.rare().Letter }

// MarksOf returns the given marks, without a caller and a run.
func MarksOf(rare RareMarks) (m Marks) {
	m.setRare(rare)
	return m
}

// SetCaller sets the result of Caller.
func (m *Marks) SetCaller(name string) {
	next := *m.common()
	next.caller = name
	m.replace(next)
}

// SetRun sets the result of Run.
func (m *Marks) SetRun(run Index) {
	next := *m.common()
	next.run = run
	m.replace(next)
}

// Update lets a function change a copy of the rare marks, and then takes that copy.
func (m *Marks) Update(change func(*RareMarks)) {
	rare := *m.rare()
	change(&rare)
	m.setRare(rare)
}

func (m *Marks) setRare(rare RareMarks) {
	if rare == *m.rare() {
		return
	}

	next := *m.common()
	next.rare = nil
	if rare != (RareMarks{}) {
		next.rare = new(rare)
	}
	m.replace(next)
}

func (m *Marks) replace(next sharedMarks) {
	m.shared = nil
	if next != (sharedMarks{}) {
		m.shared = new(next)
	}
}
