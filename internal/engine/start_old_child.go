package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/burst"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

// This file notices a start that meets an ended child of an earlier run or pass of its sender
// (docs/design/workflows.md#children-of-an-earlier-pass). The reply says so, and the sender's code decides whether it wants the old
// outcome. A tail call has no code left, and is refused.

// markLaterStart adds msg.StartMarks.OldAfter to a start without a policy, if the run is meant to do new work.
func (f runRecord) markLaterStart(m *msg.Message) {
	k := f.p.kinds[m.Target.Kind]
	if m.Handler != msg.HandlerRun || m.OnConflict != msg.ConflictAttach || !k.isWorkflow() || k.isForeign() {
		return
	}

	var after msg.Time
	switch replaced := f.w.LineageOrZero().Replaced; {
	case f.w.Anew, replaced && f.isStartedAnew(), !replaced && f.w.Follows:
		after = msg.AnyTime
	case f.w.Follows: // A loop that repeats another one keeps that one's children, but not those of its own passes.
		after = f.w.StartedAt
	default:
		return
	}

	var before msg.Time
	if k.isRemoteChild() {
		before = f.i.journalBeginsAt(f.p.now)
	}
	m.Marks.Update(func(marks *msg.RareMarks) { marks.Start.OldAfter, marks.Start.OldBefore = after, before })
}

// beginsAnew returns msg.Workflow.Anew for the run that a start is about to begin. The last run may have expired, while its
// children have not. The policy then tells whether the start would have followed a completed one.
func (i *instance) beginsAnew(next *msg.Workflow, start *msg.Message) bool {
	if last := i.workflow(); last != nil {
		return !isRepeatOf(next, last)
	}

	policy := start.OnConflict
	followsCompleted := policy == msg.ConflictReplace || policy == msg.ConflictRenew || policy == msg.ConflictRejectIfOpen
	return followsCompleted && !isRedone(next) && !start.Marks.Restart().Repeat && !start.Marks.Remote().Restarted
}

// isStartedAnew is msg.Workflow.Anew for a run that has replaced another one, and may have begun before msg.RulesDefaults.
func (f runRecord) isStartedAnew() bool {
	earlier := f.i.earlierRuns()
	return len(earlier) > 0 && !isRepeatOf(f.w, earlierHeader(earlier[len(earlier)-1]))
}

// isRepeatOf reports whether a run does the work of the one that it replaces. A run after a failed one is a retry, and
// the restart of an ancestor repeats its descendants.
func isRepeatOf(next, last *msg.Workflow) bool {
	l := last.LineageOrZero()
	return isRedone(next) || last.Status == msg.WorkflowFailed || (next.Starter != msg.StarterOutside && (l.Superseded || l.Verdict.Repeats))
}

// isRedone reports whether the start of a run has named the restart of an ancestor.
func isRedone(w *msg.Workflow) bool {
	l := w.LineageOrZero()
	return l.Renewal != "" || l.Redoes != 0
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
func (in *input) meetsOldChild() bool {
	after := in.message.Marks.Start().OldAfter
	if after == 0 {
		return false
	}
	w := in.target.workflow()
	return w != nil && w.Status.Ended() && w.Starter == msg.StarterOf(in.message.Sender) && w.StartedAt > after
}

// farStartOf returns msg.Workflow.FarStarter and FarSentAt for the run that a start begins.
func (p *Partition) farStartOf(start *msg.Message) (msg.Starter, msg.Time) {
	if !start.Invocation.IsRemoteStart() {
		return 0, 0
	}
	return burst.FarStart(start.Marks.Queue().Place)
}

// meetsOldChildOfFarSender is meetsOldChild for a start from another application, whose remote child may have expired before the run.
func (in *input) meetsOldChildOfFarSender(p *Partition) bool {
	m, w := in.message, in.target.workflow()
	if w == nil || w.FarStarter == 0 || !w.Status.Ended() || m.OnConflict != msg.ConflictAttach {
		return false
	}
	starter, _ := p.farStartOf(m)
	return starter == w.FarStarter
}

// isOldRemoteChildOf reports whether an ending run is the remote child of a marked start of a caller, and has met such a run.
func (f runRecord) isOldRemoteChildOf(caller msg.Ref) bool {
	if !f.i.kind.isRemoteChild() || f.w.Starter != msg.StarterOf(caller) {
		return false
	}
	start, _ := f.i.firstDelivery()
	marks := start.Marks.Start()
	if marks.OldAfter == 0 {
		return false
	}

	fate := crossing.FateOf(f.i.journal())
	for n := range f.Changes {
		if c := &f.Changes[n]; c.Kind == msg.ChangeAppend && c.Field == msg.JournalField {
			fate.Add(c.Value)
		}
	}

	if fate.Last.Old == nil {
		return false
	}

	// All these times are by this application's clock.
	sent := msg.TimeOf(fate.Last.Old.SentAt)
	return marks.OldAfter < sent && sent < marks.OldBefore && !f.mayRepeatLostStart(sent, marks.OldBefore)
}

// mayRepeatLostStart reports whether the parent of a remote child may have sent a start in work that a restore or a loss of frames
// has undone. The start has to be recent. A run or pass that has begun since may repeat a lost one, however late it calls.
func (f runRecord) mayRepeatLostStart(sent, parentBegan msg.Time) bool {
	rewound, repeated := f.p.checks.fields.RewoundAt(), f.w.StartedAt
	if parentBegan >= rewound {
		repeated = parentBegan
	}
	return sent < rewound && repeated < sent.Add(f.p.config.Limits.WorkflowRetention)
}

// oldChildError returns the error of a tail call that meets such a run.
func oldChildError(child msg.Ref) *msg.Error {
	return msg.StartConflict(child, "and has ended in an earlier run or pass: use another id, or Call with OnConflict(Attach) for the old outcome")
}
