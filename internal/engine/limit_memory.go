package engine

import (
	"math"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/change"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file refuses requests that need memory while the process is short of it
// (docs/design/memory-pressure.md#a-shortage-refuses-new-work), and names the runs that fill it.
// A refusal comes after the search for an earlier request, and leaves no record.

// memoryPressure is what a partition knows of the memory of its process. It is not stored: the node repeats a
// shortage, and loading their tasks finds the heavy runs again.
//
// A run is heavy if the inputs of its open activities have passed Limits.HeavyRunBytes. Such a run is only named, and
// nothing is refused for it. A sum for each run would cost every activity time and memory. Instead, the partition counts
// the bytes of all new tasks, and measures the run whose task completes a portion. A heavy run completes many.
type memoryPressure struct {
	*present
	limits    *Limits
	instances *instances

	short       bool // the process is short of memory
	untilSample int  // bytes of inputs that complete the present portion
	heavy       []msg.Holder
}

const (
	// heavySamples is the number of portions in Limits.HeavyRunBytes. A run that is alone is found at most one portion late.
	heavySamples = 128
	// heavyRunsMax bounds the remembered runs. Four of them fill the memory.
	heavyRunsMax = 16
)

func (m *memoryPressure) isShort() bool { return m.short }

// setShort notes whether the process is short of memory. The beginning of a shortage names the heavy runs again.
func (m *memoryPressure) setShort(short bool) {
	begins := short && !m.short
	m.short = short
	if begins {
		m.reportHeavy(m.listHeavy())
	}
}

// countInput counts the input of a task that an instance has just got.
func (m *memoryPressure) countInput(i *instance, bytes int) {
	m.untilSample -= bytes
	if m.untilSample < 0 {
		m.sampleInputs(i)
	}
}

// sampleInputs measures an instance that has just got a task, and reports each heavy run once.
func (m *memoryPressure) sampleInputs(i *instance) {
	if m.limits.HeavyRunBytes == 0 {
		m.untilSample = math.MaxInt
		return
	}
	m.untilSample = m.limits.HeavyRunBytes / heavySamples

	if i.workflow() == nil {
		return
	}
	run := msg.Holder{Workflow: i.ref, Run: i.workflow().Run}
	if slices.Contains(m.heavy, run) {
		return
	}

	weight, isHeavy := m.weigh(i, run.Run)
	if !isHeavy {
		return
	}

	// Make room in a full list by forgetting the runs that are no longer heavy.
	if len(m.heavy) == heavyRunsMax {
		m.heavy = slices.DeleteFunc(m.heavy, func(old msg.Holder) bool {
			_, still := m.weigh(m.instances.byRef[old.Workflow], old.Run)
			return !still
		})
	}
	if len(m.heavy) < heavyRunsMax {
		m.heavy = append(m.heavy, run)
		m.reportHeavy([]msg.HeavyRun{weight})
	}
}

// weigh sums the open inputs of an instance, which may be nil. It reports whether they are too many, and the
// instance still has the run.
func (m *memoryPressure) weigh(i *instance, run msg.Index) (weight msg.HeavyRun, isHeavy bool) {
	if i == nil || i.workflow() == nil || i.workflow().Run != run {
		return weight, false
	}
	weight = msg.HeavyRun{Ref: i.ref, Activities: i.owned.tasks.Len()}
	for t := range i.owned.tasks.All() {
		weight.Bytes += len(t.Input.Body)
	}
	return weight, weight.Bytes > m.limits.HeavyRunBytes
}

// listHeavy returns the runs that are heavy now. It loads none, because a run on disk takes no memory.
func (m *memoryPressure) listHeavy() (list []msg.HeavyRun) {
	for _, run := range m.heavy {
		if weight, isHeavy := m.weigh(m.instances.byRef[run.Workflow], run.Run); isHeavy {
			list = append(list, weight)
		}
	}
	return list
}

// reportHeavy passes runs to the log of the node. A recovery has no output.
func (m *memoryPressure) reportHeavy(list []msg.HeavyRun) {
	if len(list) > 0 && m.out != nil {
		m.out.report(msg.Reply{Findings: &msg.Findings{Heavy: list, Short: m.short}})
	}
}

var errShort = msg.MemoryShort()

// stepShortage begins, continues or ends a shortage of memory.
func (p *Partition) stepShortage(c *msg.Command) {
	p.memory.setShort(c.Short)
	if c.Short {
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
	if q.p.memory.isShort() {
		q.refuse(errShort)
	}
	return q.p.memory.isShort()
}

// refuseNewRun is refuseIfShort for the start of a workflow. A start that the present run
// answers needs no memory.
func (q request) refuseNewRun() bool {
	if !q.p.memory.isShort() {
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
