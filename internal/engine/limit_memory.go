package engine

import (
	"math"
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

// This file names the runs whose open activities fill the memory with their inputs. It refuses nothing.
//
// A sum for each run would cost every activity time and memory. Instead, the partition counts the bytes of all new
// tasks, and measures the run whose task completes a portion. A heavy run completes many.

const (
	// heavySamples is the number of portions in Limits.HeavyRunBytes. A run that is alone is found at most one portion late.
	heavySamples = 128
	// heavyRunsMax bounds the remembered runs. Four of them fill the memory.
	heavyRunsMax = 16
)

// heavyRuns has the runs of a partition that have passed Limits.HeavyRunBytes. It is not stored, because loading
// their tasks finds them again.
type heavyRuns struct {
	untilSample int // bytes
	found       []msg.Holder
}

// sampleInputs measures an instance that has just got a task, and reports each heavy run once.
func (p *Partition) sampleInputs(i *instance) {
	h := &p.heavy
	if p.config.Limits.HeavyRunBytes == 0 {
		h.untilSample = math.MaxInt
		return
	}
	h.untilSample = p.config.Limits.HeavyRunBytes / heavySamples

	if i.workflow() == nil {
		return
	}
	run := msg.Holder{Workflow: i.ref, Run: i.workflow().Run}
	if slices.Contains(h.found, run) {
		return
	}

	weight, isHeavy := p.weigh(i, run.Run)
	if !isHeavy {
		return
	}

	// Make room in a full list by forgetting the runs that are no longer heavy.
	if len(h.found) == heavyRunsMax {
		h.found = slices.DeleteFunc(h.found, func(old msg.Holder) bool {
			_, still := p.weigh(p.instances.byRef[old.Workflow], old.Run)
			return !still
		})
	}
	if len(h.found) < heavyRunsMax {
		h.found = append(h.found, run)
		p.reportHeavy([]msg.HeavyRun{weight}, p.short)
	}
}

// weigh sums the open inputs of an instance, which may be nil. It reports whether they are too many, and the
// instance still has the run.
func (p *Partition) weigh(i *instance, run msg.Index) (weight msg.HeavyRun, isHeavy bool) {
	if i == nil || i.workflow() == nil || i.workflow().Run != run {
		return weight, false
	}
	weight = msg.HeavyRun{Ref: i.ref, Activities: i.owned.tasks.Len()}
	for t := range i.owned.tasks.All() {
		weight.Bytes += len(t.Input.Body)
	}
	return weight, weight.Bytes > p.config.Limits.HeavyRunBytes
}

// listHeavy returns the runs that are heavy now. It loads none, because a run on disk takes no memory.
func (p *Partition) listHeavy() (list []msg.HeavyRun) {
	for _, run := range p.heavy.found {
		if weight, isHeavy := p.weigh(p.instances.byRef[run.Workflow], run.Run); isHeavy {
			list = append(list, weight)
		}
	}
	return list
}

// reportHeavy passes runs to the log of the node. A recovery has no output.
func (p *Partition) reportHeavy(list []msg.HeavyRun, short bool) {
	if len(list) > 0 && p.out != nil {
		p.out.report(msg.Reply{Findings: &msg.Findings{Heavy: list, Short: short}})
	}
}
