package engine

import "github.com/holdfast-io/holdfast/internal/msg"

// This file lets RenewIfFailed look past a start that a queue has refused. Such a start is stored as a failed run, and
// would otherwise hide a completed one.

// standingRun returns msg.StandingRun for a start with RenewIfFailed, and nil for any other.
func (i *instance) standingRun(policy msg.ConflictPolicy) *msg.Workflow {
	if w := i.workflow(); policy != msg.ConflictRenewIfFailed || w == nil || !w.IsRefusedStart() {
		return nil
	}

	var runs []*msg.Workflow
	for _, f := range i.earlierRuns() {
		runs = append(runs, earlierHeader(f))
	}
	return msg.StandingRun(append(runs, i.workflow()))
}

// standingOutcome returns the outcome that a start gets from such a run, or nil.
func (i *instance) standingOutcome(start *msg.Message) *msg.Outcome {
	w := i.standingRun(start.OnConflict)
	if w == nil || renews(start, w) {
		return nil
	}
	if err := i.conflictWithEarlier(w, start.Payload); err != nil {
		return &msg.Outcome{Err: err}
	}
	return &msg.Outcome{Output: w.Output, Err: w.Err}
}

// conflictWithStandingRun returns the conflict of a submitted start with such a run, or nil. The instance may be nil.
func (q request) conflictWithStandingRun(i *instance) *msg.Error {
	if i == nil {
		return nil
	}
	if w := i.standingRun(q.OnConflict); w != nil {
		return i.conflictWithEarlier(w, q.Payload)
	}
	return nil
}

// conflictWithEarlier returns the reason why a start cannot get the outcome of an earlier run, or nil.
func (i *instance) conflictWithEarlier(w *msg.Workflow, input msg.Payload) *msg.Error {
	switch {
	case !i.wasEarlierStartedWith(w, input):
		return msg.StartConflict(i.ref, "with another input and is "+w.ShownStatus()+"; use another id")
	case hasNoResult(w, i.kind.handlers[msg.HandlerRun]):
		return handedOverTo(i.ref, w.Next)
	}
	return nil
}

// wasEarlierStartedWith is wasStartedWith for an earlier run.
func (i *instance) wasEarlierStartedWith(w *msg.Workflow, input msg.Payload) bool {
	value := i.valueFingerprint(input)
	if w.Input == bodyFingerprint(input) || w.Input == value {
		return true
	}

	// The same value may have been written in another way.
	first := w.Begin
	if journal := i.fieldNamed(msg.EarlierField(w.Run)).Items[1:]; len(journal) > 0 {
		entry, _ := msg.DecodeEntry(journal[0]) // an unreadable input equals none
		first = entry.Deliveries
	}
	return len(first) > 0 && bodyFingerprint(first[0].Payload) == w.Input && i.valueFingerprint(first[0].Payload) == value
}
