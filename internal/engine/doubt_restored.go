package engine

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file parks a run from a backup before it starts work in another application under an id that a strand has generated.
// The lost server may have started the same work under another id, which no application can recognise. See docs/adr/0244.

// doubtfulStart returns the first such start in the outcome of the turn, or nil.
func (g *group) doubtfulStart(o *msg.Outcome) *msg.Outgoing {
	n := slices.IndexFunc(o.Sends, func(out msg.Outgoing) bool { return out.Drawn && out.Crosses })
	if n < 0 {
		return nil
	}

	w, restored := g.i.workflow(), g.p.checks.fields.RestoredAt()
	isLaterPass := w.Follows && !g.i.hasEntryBefore(restored) // It shares no ids with the lost work.
	if !predates(w, restored) || isLaterPass || w.Approved == restored {
		return nil
	}
	return &o.Sends[n]
}

// hasEntryBefore reports whether the journal begins before a time.
func (i *instance) hasEntryBefore(at msg.Time) bool { return i.journalBeginsAt(at) < at }

// journalBeginsAt returns the time of the first entry of a run or pass, or the given one if it has none.
func (i *instance) journalBeginsAt(otherwise msg.Time) msg.Time {
	journal := i.journal()
	if len(journal) == 0 {
		return otherwise
	}
	first, _ := msg.DecodeEntry(journal[0]) // The turn has executed it.
	return first.Time
}

// parkBefore discards the turn with a doubtful start, and parks its run.
func (g *group) parkBefore(start *msg.Outgoing) {
	g.handleFault(fmt.Sprintf("a strand starts work in %s under a generated id, and may have done so under another one before the restore: "+
		"look for that work in the other application; workflow resume lets all strands start theirs", msg.WorkflowOfDeputy(start.Target.Kind)), true)
	g.i.live.doubted = true
}

// approveStarts records that an operator lets the run make such starts, until another restore.
func (q request) approveStarts(i *instance) {
	w := *i.workflow()
	w.Approved = q.p.checks.fields.RestoredAt()
	r := q.p.recordOf(i)
	r.Workflow = &w
	q.p.commit(r)
}
