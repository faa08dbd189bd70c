package engine

import (
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file reports a run that calls an ended child of an earlier run or pass of its id, and so gets an old result. It
// only reports, because a program may use a fixed id to do something once.

// addRenewedAt adds msg.StartMarks.RenewedAt to a message, if it starts a workflow and the run has such a time.
func (f runRecord) addRenewedAt(m *msg.Message) {
	k := f.p.kinds[m.Target.Kind]
	if m.Handler != msg.HandlerRun || !k.isWorkflow() || k.isForeign() || m.OnConflict.Renews() {
		return
	}

	var at msg.Time
	switch {
	case f.w.Follows: // No header has the time at which a pass has begun, so each child that has begun by now counts.
		at = f.p.now + 1
	case f.isStartedAnew():
		at = f.w.StartedAt
	default:
		return
	}
	m.Marks.Update(func(marks *msg.RareMarks) { marks.Start.RenewedAt = at })
}

// isStartedAnew reports whether a run with a lineage follows another one, but not because it or an ancestor was restarted.
func (f runRecord) isStartedAnew() bool {
	if l := f.w.Lineage; !l.Replaced || l.Renewal != "" || l.Redoes != 0 {
		return false
	}
	if f.w.Starter == msg.StarterOutside {
		return true
	}
	earlier := f.i.earlierRuns()
	if len(earlier) == 0 {
		return false
	}
	last := earlierHeader(earlier[len(earlier)-1]).LineageOrZero()
	return !last.Superseded && !last.Verdict.Repeats
}

// reportOldChild reports a start that meets such a child.
func (in *input) reportOldChild(out *Output, child *msg.Workflow) {
	m := in.message
	renewedAt := m.Marks.Start().RenewedAt
	if renewedAt == 0 || !child.Status.Ended() {
		return
	}

	// A deputy may outlive the run for which it stands, so it surprises any parent.
	if child.Starter != msg.StarterOf(m.Sender) && !in.target.kind.isDeputy() {
		return
	}
	if child.StartedAt < renewedAt {
		out.report(msg.Reply{Unheard: &msg.Unheard{Kind: msg.UnheardOldChild, Target: m.Sender, Handler: msg.HandlerRun, Child: m.Target}})
	}
}
