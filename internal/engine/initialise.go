package engine

import "github.com/holdfast-io/holdfast/internal/msg"

// This file creates entities with an initialiser. An initialiser runs in turns, like a
// workflow: until the entity exists, its instance has the header and the journal of a
// workflow. Other inputs wait in the queue.

// initialising reports whether an initialiser is creating the entity of an instance.
func (i *instance) initialising() bool {
	return i.workflow() != nil && i.kind != nil && i.kind.Form == msg.FormEntity
}

// startInitialiser starts the initialiser of an entity that does not exist. The input that
// needs the entity returns to the front of the queue.
func (p *Partition) startInitialiser(in *input) {
	p.queues.putBack(in)
	r := p.recordOf(in.target)
	r.Workflow = &msg.Workflow{
		Run: p.index + 1, Status: msg.WorkflowRunning, Begin: []msg.Delivery{{Kind: msg.DeliveryStart, Headers: in.target.kind.Carried.Of(in.message.Headers)}},
		CodeVersion: p.config.CodeVersion, StartedAt: p.now, Seed: p.config.Facts.seed(in.target, p.index+1),
	}
	p.commit(r)
}

// endInitialiser records the first state of an entity. If the initialiser has failed, the
// first update in the queue gets the error, and the next one starts the initialiser again.
func (p *Partition) endInitialiser(r *msg.Record, i *instance, o *msg.Outcome) {
	r.Workflow = &msg.Workflow{} // deletes the header
	r.Changes = []msg.Change{{Kind: msg.ChangeClear, Field: msg.JournalField}}
	err := o.Err
	if err == nil {
		err = p.checkState(i, len(o.Output.Body))
	}
	if err == nil {
		r.Changes = append(r.Changes, msg.Change{
			Kind: msg.ChangeRoot, Value: o.Output.Body, ContentType: o.Output.ContentType, StateVersion: o.Version})
	}
	p.commit(r)
	i.owned.previous = 0
	if err == nil {
		return
	}
	for n := range i.live.queue.Len() {
		if in := *i.live.queue.At(n); in.mode() == msg.ModeUpdate {
			p.completeInput(p.queues.remove(i, n), &msg.Outcome{Err: err})
			return
		}
	}
}
