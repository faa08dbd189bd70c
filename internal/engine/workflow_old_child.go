package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file notices a start that meets an ended child of an earlier run or pass of its sender (docs/adr/0242). The reply
// says so, and the sender's code decides whether it wants the old outcome. A tail call has no code left, and is refused.

// markLaterStart adds msg.StartMarks.OldAfter to a start without a policy, if the run is meant to do new work.
func (f runRecord) markLaterStart(m *msg.Message) {
	k := f.p.kinds[m.Target.Kind]
	if m.Handler != msg.HandlerRun || m.OnConflict != msg.ConflictAttach || !k.isWorkflow() || k.isForeign() || !f.p.config.Facts.rules().Defaults() {
		return
	}

	var after msg.Time
	switch replaced := f.w.LineageOrZero().Replaced; {
	case replaced && f.isStartedAnew(), !replaced && f.w.Follows:
		after = msg.AnyTime
	case f.w.Follows: // A loop that repeats another one keeps that one's children, but not those of its own passes.
		after = f.w.StartedAt
	default:
		return
	}
	m.Marks.Update(func(marks *msg.RareMarks) { marks.Start.OldAfter = after })
}

// isStartedAnew reports whether a run that has replaced another one is known to be no repeat of it. A run after a failed one
// is a retry, and the restart of an ancestor repeats its descendants.
func (f runRecord) isStartedAnew() bool {
	earlier := f.i.earlierRuns()
	if l := f.w.Lineage; l.Renewal != "" || l.Redoes != 0 || len(earlier) == 0 {
		return false
	}

	last := earlierHeader(earlier[len(earlier)-1])
	if last.Status == msg.WorkflowFailed {
		return false
	}
	l := last.LineageOrZero()
	return f.w.Starter == msg.StarterOutside || (!l.Superseded && !l.Verdict.Repeats)
}

// spareOwnChild removes the mark from a tail call whose target the run itself has started. Last has the steps of the
// run's last turn. It reads the whole journal, but only once in a run.
func (f runRecord) spareOwnChild(tail *msg.Message, last []msg.Step) {
	if tail.Marks.Start().OldAfter == 0 {
		return
	}

	startsTarget := func(s msg.Step) bool {
		to, handler := s.Addressee()
		return to.Kind == tail.Target.Kind && to.Key == tail.Target.Key &&
			(s.Kind == msg.StepChild || (s.Kind == msg.StepSend && handler == msg.HandlerRun))
	}
	hasStart := func(item []byte) bool {
		entry, _ := msg.DecodeEntry(item) // the run has just executed it
		return slices.ContainsFunc(entry.Steps, startsTarget)
	}
	if slices.ContainsFunc(last, startsTarget) || slices.ContainsFunc(f.i.journal(), hasStart) {
		tail.Marks.Update(func(marks *msg.RareMarks) { marks.Start.OldAfter = 0 })
	}
}

// meetsOldChild reports whether an input is a marked start, and its target an ended run that the sender's id has begun.
func (in *input) meetsOldChild(p *Partition) bool {
	after := in.message.Marks.Start().OldAfter
	if after == 0 || !p.config.Facts.rules().Defaults() {
		return false
	}
	w := in.target.workflow()
	return w != nil && w.Status.Ended() && w.Starter == msg.StarterOf(in.message.Sender) && w.StartedAt > after
}

// oldChildError returns the error of a tail call that meets such a run.
func oldChildError(child msg.Ref) *msg.Error {
	return msg.StartConflict(child, "and has ended in an earlier run or pass: use another id, or Call with OnConflict(Attach) for the old outcome")
}
