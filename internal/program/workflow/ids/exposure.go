package ids

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps an id of NewID from the code of a local step until a crash can no longer change it. The id depends
// on all signals and promises that the run has received, and a turn that a crash repeats may get more of them.
// Other steps need no such care, because they follow the record of their turn. See docs/design/ids.md#values-depend-on-the-received-signals.
//
// A request is kept from local steps in the same way, until a crash or a restart can no longer undo its receipt.
// Otherwise its caller could get msg.CodeUnhandled after an effect. The record notes the receipt itself, because
// new code may execute the same inputs without it. See docs/design/starts-and-signals.md#requests-to-a-run.

// exposure is the state of the ids that a repeated turn could draw differently, and of the requests that it could leave.
type exposure struct {
	pending  bool // the inputs of such an id or receipt may not be durable
	fresh    bool // they are those of the present entry, which has no record yet
	recorded bool // the present entry continues another one, which has its inputs
	durable  bool // that entry is durable
	steered  bool // the result of a local step of the present entry may have led to a receipt

	receipts []msg.InvocationID // for the record of the present or next turn
	stored   msg.Fields         // of the present turn; nil without a journal, or if the workflow has no requests
}

func (e *exposure) beginEntry(continues bool) {
	e.recorded, e.durable = continues, continues && e.durable
	e.fresh = len(e.receipts) > 0
	e.steered = false
}

// NoteID notes an id of NewID. A single strand that has awaited each input alone gets the same id with any further inputs.
func (s *Source) NoteID(strand *Position) {
	e := &s.draws.exposure
	if !e.durable && (s.branched || s.draws.selects || s.hasUncountedInput(strand)) {
		e.pending = true
		e.fresh = e.fresh || !e.recorded
	}
}

// NoteRequest notes that the code has received a request. Turn is the outcome so far, or nil during replay.
func (s *Source) NoteRequest(id msg.InvocationID, turn *msg.Outcome) {
	e := &s.drawing().exposure
	if turn != nil && !e.steered && slices.ContainsFunc(turn.Steps, runsCode) {
		// The result of a local step of this turn may have led to the receipt, so it is an input too, and has no record yet.
		e.steered = true
		e.recorded, e.durable = false, false
	}

	lacksReceipt := e.lacksReceipt(id)
	if lacksReceipt || turn != nil {
		e.receipts = append(e.receipts, id)
	}
	if lacksReceipt || !e.durable {
		e.pending = true
		e.fresh = e.fresh || lacksReceipt || !e.recorded
	}
}

// lacksReceipt reports whether a request of an earlier turn is open, and no record has its receipt.
func (e *exposure) lacksReceipt(id msg.InvocationID) bool {
	if e.stored == nil {
		return false
	}
	value, isOpen := e.stored.Entry(msg.RequestsField, string(id[:]))
	return isOpen && len(value) == 0
}

// TakeReceipts returns the receipts for the record of a turn.
func (s *Source) TakeReceipts() (receipts []msg.InvocationID) {
	if s.draws != nil {
		receipts, s.draws.exposure.receipts = s.draws.exposure.receipts, nil
	}
	return receipts
}

// runsCode reports whether a step may have another result in a repeated turn.
func runsCode(s msg.Step) bool { return s.Kind == msg.StepLocal && s.Hash != msg.ReplyHash }

// ShowRequests lets the source read the requests in the fields of a turn. Nil ends that.
func (s *Source) ShowRequests(fields msg.Fields) { s.drawing().exposure.stored = fields }

// NoteFull notes that the present entry is full. Its results may lead to a receipt, and are not durable yet.
func (s *Source) NoteFull() {
	if s.draws != nil {
		s.draws.exposure.durable = false
	}
}

// NeedsRecord reports whether an id or a receipt depends on inputs that have no record yet.
func (s *Source) NeedsRecord() bool { return s.draws != nil && s.draws.exposure.fresh }

// IsSteered reports whether the result of a local step of the present entry may have led to a receipt.
func (s *Source) IsSteered() bool { return s.draws != nil && s.draws.exposure.steered }

// NeedsDurable reports whether an id or a receipt depends on records that may not be durable.
func (s *Source) NeedsDurable() bool { return s.draws != nil && s.draws.exposure.pending }

// NoteDurable notes that all records of the run are durable.
func (s *Source) NoteDurable() {
	e := &s.drawing().exposure
	e.pending, e.durable = false, e.recorded
}

// HasDrawn reports whether the run has recorded an id or a random number.
func (s *Source) HasDrawn() bool {
	return s.draws != nil && s.draws.streams[msg.DrawID].next+s.draws.streams[msg.DrawNumber].next > 0
}
