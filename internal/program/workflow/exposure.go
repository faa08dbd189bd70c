package workflow

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps an id of NewID from the code of a local step until a crash can no longer change it. The id depends
// on all signals and promises that the run has received, and a turn that a crash repeats may get more of them.
// Other steps need no such care, because they follow the record of their turn. See docs/adr/0144.
//
// A request is kept from local steps in the same way, until a crash or a restart can no longer undo its receipt.
// Otherwise its caller could get msg.CodeUnhandled after an effect. The record notes the receipt itself, because
// new code may execute the same inputs without it. See docs/adr/0160.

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

// noteID notes an id of NewID. A single strand that has awaited each input alone gets the same id with any further inputs.
func (r *run) noteID() {
	e := &r.draws.exposure
	if !e.durable && (r.branched || r.draws.selects || r.hasUncountedInput()) {
		e.pending = true
		e.fresh = e.fresh || !e.recorded
	}
}

// noteRequest notes that the code has received a request.
func (r *run) noteRequest(id msg.InvocationID) {
	e := &r.drawing().exposure
	if !r.cursor.Replaying() && !e.steered && slices.ContainsFunc(r.writer.Outcome().Steps, runsCode) { // its result is an input, too
		e.steered = true
		e.recorded, e.durable = false, false
	}
	lacksReceipt := e.lacksReceipt(id)
	if lacksReceipt || !r.cursor.Replaying() {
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

// showRequests lets the run read the requests in the fields of a turn. Nil ends that.
func (r *run) showRequests(fields msg.Fields) {
	if r.definition.Requests != nil {
		r.drawing().exposure.stored = fields
	}
}

// takeReceipts returns the receipts for the record of a turn.
func (r *run) takeReceipts() (receipts []msg.InvocationID) {
	if r.draws != nil {
		receipts, r.draws.exposure.receipts = r.draws.exposure.receipts, nil
	}
	return receipts
}

// runsCode reports whether a step may have another result in a repeated turn.
func runsCode(s msg.Step) bool { return s.Kind == msg.StepLocal && s.Hash != msg.ReplyHash }

// recordInputs ends the turn before a local step, if an id or the receipt of a request depends on its inputs.
//
// Code that is executed again stops right after the last step of an unfinished entry, so the values that follow
// that step belong to the next entry. If a crash loses that one, the recorded inputs give the same values again.
func (r *run) recordInputs() {
	if r.cursor.Replaying() || r.draws == nil || !r.draws.exposure.fresh {
		return
	}
	if r.writer.HasUpdates() && !r.draws.exposure.steered { // a result that has led to a receipt must be in this record
		// The next turn may end the run, and the failure of an update becomes a dead letter only in a run's last turn.
		rest := r.writer.Postpone()
		r.suspend()
		r.writer.Resume(&rest)
		return
	}
	late := r.writer.TakeValuesAfter(r.cursor.Steps())
	r.suspend()
	r.writer.AddDraws(late...)
}

// isPastJournal reports whether the run waits in recordInputs. A query must not see it there, but where an execution
// of its journal stops.
func (r *run) isPastJournal() bool {
	return r.cursor.Continues() && r.draws != nil && r.draws.exposure.fresh
}
