package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file changes the edition of an open run: when an operator asks for it, or after a deployment if the run has not begun.
// See docs/design/changing-workflows.md#a-run-is-bound-when-it-begins.
//
// For an operator, a check replays the journal with the header that the run would get, and only a run that fits gets it.

// setEdition serves msg.OperationSetEdition and its dry run.
func (q request) setEdition() {
	i := q.runningWorkflow(msg.WorkflowNone)
	if i == nil {
		return
	}

	w, edition := i.workflow(), msg.Edition(q.Version)
	var err *msg.Error
	switch {
	case q.Version == 0 || q.Version > msg.Index(msg.LastEdition):
		err = msg.Invalid("the edition is %d: want a number from 1 to %d", q.Version, int(msg.LastEdition))
	case i.kind == nil || i.kind.Edition == 0:
		err = msg.Errorf(msg.CodeConflict, "%s has no editions: only workflows in Go do", i.ref)
	case msg.EditionOf(msg.Journal(i.journal())) != 0 && rewind.IdlePass(w, i.snapshot().Fields) == nil:
		q.checkEdition(i, edition)
		return
	case edition != i.kind.Edition:
		err = msg.Errorf(msg.CodeConflict, "%s has not begun, so it takes the newest edition, which is %d", i.ref, int(i.kind.Edition))
	}

	q.reply(i.index, msg.Reply{Err: err})
}

// checkEdition begins the check of a run in an edition.
func (q request) checkEdition(i *instance, edition msg.Edition) {
	handler := msg.HandlerSetEdition
	if q.Operation == msg.OperationTryEdition {
		handler = msg.HandlerTryEdition
	}
	q.beginCheck(i, withAssignment(i.workflow(), edition.Assignment(q.origin())), handler)
}

// withAssignment returns a header whose first delivery assigns an edition. It replaces one that no turn has recorded yet.
func withAssignment(w *msg.Workflow, assignment msg.Delivery) *msg.Workflow {
	next := *w
	others := slices.DeleteFunc(slices.Clone(w.Begin), func(d msg.Delivery) bool { return d.Assigns() != 0 })
	next.Begin = append([]msg.Delivery{assignment}, others...)
	next.Attributes = attributesAfter(w, &msg.Outcome{Attributes: []msg.Header{assignment.Assigns().Attribute()}})
	return &next
}

// endEditionCheck processes the outcome of checkEdition, and returns the error of its request.
func endEditionCheck(p *Partition, t *msg.Turn, o *msg.Outcome) *msg.Error {
	ref, assignment := t.Message.Target, t.Workflow.Begin[0]
	switch {
	case o.Unfit:
		return msg.Errorf(msg.CodeConflict, "%s does not replay in %v: %s", ref, assignment.Assigns(), msg.Private(o.Fault))
	case o.Fault != "":
		return msg.Errorf(msg.CodeUnavailable, "%s: %s", ref, msg.Private(o.Fault))
	case t.Message.Handler == msg.HandlerTryEdition:
		return nil
	}

	i := p.findInstance(ref)
	if !i.hasJournalOf(t) {
		return msg.Errorf(msg.CodeUnavailable, "%s has changed during its check: try again", ref)
	}
	if i.workflow().Edition(msg.Journal(i.journal())) != assignment.Assigns() {
		i.owned.previous = 0 // the run that the program keeps in memory has the old function
		p.continueWith(i, withAssignment(i.workflow(), assignment))
	}
	return nil
}

// The functions below keep the choices of a run open until it begins: its queue, and the edition of a pass. Only a deployment changes
// them, so a run that has had a turn in this process needs no look.

// adoptCode gives an open run that is in no turn the choices of the present program.
func (i *instance) adoptCode(p *Partition) {
	if i.entries() == 0 {
		i.joinQueue(p)
	} else if deliveries := i.outdatedPass(); deliveries != nil {
		i.renewPass(p, deliveries)
	}
}

// joinQueue lets a run without a turn wait for a permit, if it was accepted before its workflow had a queue.
func (i *instance) joinQueue(p *Partition) {
	if w := i.workflow(); !i.kind.isQueued() || w.Queued || w.Follows || i.runTicket() != nil {
		return
	}
	r := p.recordOf(i)
	r.Workflow = new(*i.workflow())
	r.Workflow.Queued = true
	r.Workflow.GaveWay = true // its starter does not expect a refusal
	p.commit(r)
}

// outdatedPass returns the deliveries of an idle pass whose edition is not the newest, or nil.
func (i *instance) outdatedPass() []msg.Delivery {
	if i.kind == nil || i.kind.Edition == 0 {
		return nil
	}

	// Each query comes here until the run has had a turn in this process. IdlePass goes first because it stops at
	// the first entry with work, while Edition reads the whole journal.
	deliveries := rewind.IdlePass(i.workflow(), i.snapshot().Fields)
	if deliveries == nil || i.workflow().Edition(msg.Journal(i.journal())) == i.kind.Edition {
		return nil
	}
	return deliveries
}

// renewPass takes an idle pass back to its beginning. The record is that of a tail call with the same input.
func (i *instance) renewPass(p *Partition, deliveries []msg.Delivery) {
	w := *i.workflow()
	f := runRecord{p.recordOf(i), p, i, &w}
	w.Begin = f.carry(deliveries)
	f.clearJournal()
	f.numberNextPass()
	w.Seed = p.config.Facts.seed(i, w.Run)
	w.CodeVersion = p.config.CodeVersion
	f.Workflow = &w
	p.commit(f.Record)
}

// wakePass starts an outdated pass that the check of all runs has found, since its new code may not wait for an input.
func (q request) wakePass(found *instance) {
	p := q.p
	q.reply(0, msg.Reply{Found: true, Workflow: found.workflow()})
	if p.cache != nil {
		p.cache.installListed(found.ref)
	}
	i := p.findInstance(found.ref)
	p.queueInbox(i)
	p.startNext(i)
}
