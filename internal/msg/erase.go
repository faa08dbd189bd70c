package msg

// This file defines the nouns of erasures (docs/design/encryption-and-erasure.md#the-steps-of-an-erasure).
// Steps and their replies travel as JSON.

// ErasureAction is the type of a step of an erasure.
type ErasureAction string

// The actions. Each may be repeated.
const (
	ErasureStop   ErasureAction = "stop"   // terminate the run of a workflow
	ErasureFind   ErasureAction = "find"   // list the recorded answers of some targets in one partition
	ErasureForget ErasureAction = "forget" // replace recorded answers with an error
	ErasureRemove ErasureAction = "remove" // delete all else that the target has, once for each Identity
	ErasureEnd    ErasureAction = "end"    // record the result, after which steps with the same Identity do nothing
	ErasureRecall ErasureAction = "recall" // return the Family of an erased id, and change nothing
)

// ErasureStep is the payload of OperationErase.
type ErasureStep struct {
	Action   ErasureAction
	Children bool            // ErasureStop: list the children, and do not cancel them
	Child    *ErasureChild   // ErasureStop: the target is a child, whose start may be under way
	Targets  []ErasureTarget // ErasureFind
	After    []byte          // ErasureFind: only answers with a larger key
	Answers  []AnswerName    // ErasureForget
	Result   Erasure         // ErasureRemove, ErasureEnd: the result so far

	Family *Family `json:",omitempty"` // ErasureRemove: for the header that stays
}

// ErasureChild describes a start that a run has sent. Fingerprints that its journal does not yield are zero.
type ErasureChild struct {
	Ref     Ref
	Starter Starter     `json:",omitzero"` // that stands for the run
	Input   Fingerprint `json:",omitzero"` // of the bytes of the input
	Value   Fingerprint `json:",omitzero"` // of its canonical text
	Outline Fingerprint `json:",omitzero"` // of the outline of a large input
	Refused bool        `json:",omitzero"` // Ref is a remote child, and the id of its run was taken
}

// ErasureTarget selects the answers of an instance up to a record. Later ones belong to a new instance with its key.
type ErasureTarget struct {
	Ref   Ref
	UpTo  Index
	Until Time `json:",omitzero"` // after a move, which has given the answers later indexes
}

// ErasureReply is the payload of the reply to OperationErase.
type ErasureReply struct {
	Erasure
	Ended      bool           // the erasure has ended earlier, with this result
	Removed    bool           // this step, or an earlier one with its Identity, has deleted the target
	Index      Index          // ErasureStop: of the last record; with Removed: of the deletion
	Partition  Partition      // with Index
	Until      Time           `json:",omitzero"` // with Removed: the time of the deletion, if the data has moved since
	Unrelated  bool           // ErasureStop: the run is not the one that the parent has started, and stays
	More       bool           // ErasureFind, ErasureRemove: the step has reached its bound
	IsWorkflow bool           // ErasureStop
	Started    []ErasureChild // ErasureStop: the children; some occur twice
	Answers    []AnswerName   // ErasureFind: in the order of their keys

	Receipts []Receipt `json:",omitempty"` // ErasureStop: of the inputs from sources that the erasure ends

	// LacksJournal says that Started may be incomplete: the id has no run, or a run or a round of it has lost its journal.
	LacksJournal bool `json:",omitempty"`

	Relation Relation `json:",omitempty"` // ErasureStop: of a remote child
	Family   *Family  `json:",omitempty"` // ErasureStop, ErasureRecall: that an earlier erasure has left at the id
}

// Relation is the relation of a remote child to the run for which it stands. It is empty if that is unknown: the other
// application reports it only with the end of the run, and never for a sent start.
type Relation string

// The known relations.
const (
	RelationStarted Relation = "started"
	RelationJoined  Relation = "joined"
)

// Receipt names an open record of a source.
type Receipt struct {
	Source string
	Number StepNumber
}

// ErasureContentType marks an ErasureReply. As a recorded answer it has no data, and later erasures leave it.
const ErasureContentType = "application/vnd.holdfast.erasure+json"

// Erasure is the result of an erasure.
type Erasure struct {
	Found        bool // something was stored
	Children     int
	Spared       []string // ids of children whose runs the parent has not started, or may not have
	OlderAnswers bool     // answers without a target stay in the partitions
}

// AnswerName names a recorded answer under one of its keys.
type AnswerName struct {
	Key           []byte // an answers.Key
	Invocation    []byte
	SessionNumber uint64
	HasData       bool
	Target        Ref `json:",omitzero"`
}

// LaterDoubt returns the doubt about a delayed start that waits at an id beside its present run.
func LaterDoubt(id Ref, hasValue bool) Doubt {
	return Doubt{Ref: id, Earlier: true, HasValue: hasValue}
}

// IsLater reports whether LaterDoubt has made a doubt. An earlier run has always ended.
func (d Doubt) IsLater() bool { return d.Earlier && !d.Ended }

// IsErased reports whether a header, which may be nil, is all that is left of an erased id.
func (w *Workflow) IsErased() bool { return w != nil && w.Tombstone && w.Err != nil }

// HasData reports whether the answer has an output or an error.
func (a *Answer) HasData() bool { return len(a.Payload.Body) > 0 || a.Err != nil }
