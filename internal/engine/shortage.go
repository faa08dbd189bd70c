package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/change"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file refuses requests that need memory while the process is short of it (docs/adr/0059).
// A refusal comes after the search for an earlier request, and leaves no record.

var errShort = msg.MemoryShort()

// stepShortage begins, continues or ends a shortage of memory.
func (p *Partition) stepShortage(c *msg.Command) {
	if c.Short && !p.short {
		p.reportHeavy(p.listHeavy(), true)
	}
	p.short = c.Short
	if p.short {
		p.pruneAnswers()
	}
}

// pruneAnswers writes records that only delete old answers. Other records do that too, but
// there may be none while requests are refused.
func (p *Partition) pruneAnswers() {
	for range tickBatch {
		if p.prunable() == 0 {
			return
		}
		p.commit(p.record(msg.RecordStep))
	}
	p.timers.Arm(p.now+1, (*Partition).pruneAnswers)
}

// refuseIfShort refuses the request during a shortage, and reports whether it has.
func (q request) refuseIfShort() bool {
	if q.p.short {
		q.refuse(errShort)
	}
	return q.p.short
}

// refuseNewRun is refuseIfShort for the start of a workflow. A start that the present run
// answers needs no memory.
func (q request) refuseNewRun() bool {
	if !q.p.short {
		return false
	}
	i := q.p.findInstance(q.Target)
	answered := i != nil && i.workflow() != nil && !i.isReplacedBy(q.OnConflict, q.Marks, q.Payload)
	return !answered && q.refuseIfShort()
}

// refuseSubmission is refuseIfShort for a submission. Its handler runs after the
// acknowledgement, when it is too late for a refusal.
func (q request) refuseSubmission(h *handler) bool {
	if h.Mode == msg.ModeWorkflow {
		return q.refuseNewRun()
	}
	return q.refuseIfShort()
}

// needsMemory reports whether the outcome of a request from outside would hold more memory
// than it frees. An entity can only shrink for a while, so an outcome that makes it smaller may
// also send messages.
func (in *input) needsMemory(o *msg.Outcome) bool {
	if o.Exempt || in.mode() != msg.ModeUpdate {
		return false
	}
	remembered := in.message.Identity.IdempotencyKey != "" // the answer of a session replaces its last one
	if !isKept(o) {
		return remembered
	}
	if growth := in.target.growth(o); growth != 0 {
		return growth > 0
	}
	return remembered || o.Later || o.Tail != nil || len(o.Sends)+len(o.Tasks) > 0
}

// growth returns by about how many bytes an outcome makes an instance larger, or smaller if it
// is negative.
func (i *instance) growth(o *msg.Outcome) (bytes int) {
	switch {
	case o.Delete && i.exists:
		return -change.EntryBytes - i.bytes()
	case o.Delete:
		return 0
	case o.Root != nil && i.exists:
		bytes = len(o.Root.Body) - len(i.root.Body)
	case o.Root != nil:
		bytes = change.EntryBytes + len(o.Root.Body)
	}
	return bytes + change.Growth(i.fieldNamed, o.Changes) + i.reminderGrowth(o)
}

// reminderGrowth is the part of growth that reminders have.
func (i *instance) reminderGrowth(o *msg.Outcome) (bytes int) {
	size := func(r *msg.Reminder) int { return change.EntryBytes + len(r.Name) + len(r.Payload.Body) }
	names := slices.Clone(o.Forget)
	for n := range o.Remind {
		bytes += size(&o.Remind[n])
		names = append(names, o.Remind[n].Name)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if old := i.reminder(name); old != nil {
			bytes -= size(&old.Reminder)
		}
	}
	return bytes
}

// pruneCrowded deletes the answers that have expired. It writes a record of its own, because
// there may be no other one while the disk is full.
func (p *Partition) pruneCrowded() {
	if upTo := p.prunable(); upTo > 0 {
		r := p.record(msg.RecordStep)
		r.Pruned = upTo
		p.commit(r)
	}
}

// refuseCompaction answers a request that has bypassed the node, which alone has files to compact.
func (q request) refuseCompaction() {
	q.refuse(msg.Errorf(msg.CodeConflict, "partition %d has no files to compact: send the request to a server", q.p.config.Partition))
}
