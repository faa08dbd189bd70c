package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file makes the verdicts on children that began after a restart had read their parent. The plan lacks such a
// child, so its own partition decides whether the verdict applies. See docs/adr/0165.

// lateRepeat is the verdict on a refund that has completed during a restart, and on its descendants.
var lateRepeat = msg.Verdict{Unread: 1, Repeats: true}

// verdictsToSend returns the verdicts of a restart's plan, and one for each other child that the restart cancels.
func (q request) verdictsToSend(i *instance, cut *rewind.Cut) []msg.RunVerdict {
	if q.Plan == nil {
		return nil
	}

	list := slices.DeleteFunc(slices.Clone(q.Plan.Verdicts), rewind.IsForLineage)
	if !i.runsFunction() {
		return list
	}

	judged := map[msg.Ref]bool{i.ref: true}
	for _, v := range list {
		judged[v.Run.Workflow] = true
	}
	unread := msg.Verdict{Unread: 1}
	if q.Restart.Has(msg.RestartKeepCompleted) {
		unread.Unread = msg.AllRead
	}

	// A busy run may have called further children since the plan was made. Their verdicts name no run number.
	for _, c := range i.callsFrom(cut.From) {
		if c.Awaited && !judged[c.Target] {
			list = append(list, msg.RunVerdict{Run: msg.Holder{Workflow: c.Target}, Verdict: unread})
		}
	}
	return list
}

// takesVerdict reports whether a verdict applies to the present run. One without a number is for the sender's own child.
// One on an open loop also applies to its later passes.
func (i *instance) takesVerdict(v msg.RunVerdict, sender msg.Ref) bool {
	w := i.workflow()
	if w == nil || w.Tombstone {
		return false
	}

	isOwn := w.Starter == msg.StarterOf(sender) && i.kind != nil && !i.kind.isForeign()
	switch {
	case v.Verdict == lateRepeat:
		// If the run has handed over, the reply has come from the target of its tail call.
		isCalled := v.Run.Run == w.Run || v.Run.Run == 0 || w.HandedOver()
		return isOwn && isCalled && w.Status == msg.WorkflowCompleted && !i.kind.Tombstones && !w.LineageOrZero().Verdict.Repeats
	case v.Run.Run == 0:
		return isOwn && i.runsFunction()
	}

	sameRun := v.Run.Run == w.Run
	laterPass := w.Follows && w.Run > v.Run.Run
	return sameRun || (laterPass && !v.Verdict.Repeats)
}

// forLaterPass returns the verdict on a loop for one of its passes that the restart has not read.
func forLaterPass(v msg.Verdict) msg.Verdict {
	if v.Unread != msg.AllRead {
		v.Unread = min(v.Unread, 1)
	}
	return v
}

// passVerdictOn writes the verdicts that follow from one which the run has just taken.
func (f runRecord) passVerdictOn(v msg.Verdict) {
	switch {
	case v == msg.VerdictRepaired: // the run does not start over
	case v == lateRepeat:
		f.repeatChildren(func(c rewind.Call) bool { return c.Succeeded || c.Tail })
	case v.Unread != msg.AllRead && f.w.Status.Ended():
		// The cancellation was faster than the verdict, so the run's last record has not marked its refunds.
		f.repeatRefunds()
	}
}

// repeatRefunds lets the children of the compensations run again, for a run that starts over. Its next failure needs them.
func (f runRecord) repeatRefunds() {
	f.repeatChildren(func(c rewind.Call) bool { return c.Succeeded && c.Undoes })
}

func (f runRecord) repeatChildren(selects func(rewind.Call) bool) {
	// The record is not applied yet, so its entries are missing from the stored journal.
	stored := slices.Clip(f.i.journal())
	for _, c := range f.Changes {
		if c.Kind == msg.ChangeAppend && c.Field == msg.JournalField {
			stored = append(stored, c.Value)
		}
	}
	journal, _ := rewind.Decode(stored) // no restart could read more of it

	var list []msg.RunVerdict
	for _, c := range rewind.Read(f.w, journal, nil).Calls(0) {
		if selects(c) && f.p.kinds[c.Target.Kind].isWorkflow() {
			list = append(list, msg.RunVerdict{Run: msg.Holder{Workflow: c.Target, Run: c.Run}, Verdict: lateRepeat})
		}
	}
	verdicts{f.p}.send(f.Record, list)
}
