package engine

import (
	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps the choices of a run open until it begins: its queue, and the edition of a pass. Only a deployment
// changes them, so a run that has had a turn in this process needs no look. See docs/adr/0166.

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
