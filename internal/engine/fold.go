package engine

import (
	"fmt"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/change"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/placement"
)

// Apply applies a record that was read back from the log. The caller applies all records
// after the start of the checkpoint, in order, between Open or Load and Recover.
func (p *Partition) Apply(r *msg.Record) (err error) {
	defer rows.Catch(&err)
	if r.Partition != p.config.Partition {
		return fmt.Errorf("record of partition %d applied to %d", r.Partition, p.config.Partition)
	}
	if r.Index != p.index+1 && !invariant.Mutated(invariant.ApplyPastHole) {
		return fmt.Errorf("partition %d: record %d follows %d", r.Partition, r.Index, p.index)
	}
	if err := p.checkRecord(r); err != nil {
		return fmt.Errorf("partition %d record %d: %w", r.Partition, r.Index, err)
	}
	p.fold(r)
	return nil
}

// checkRecord returns an error if fold cannot apply a record.
func (p *Partition) checkRecord(r *msg.Record) error {
	for n := range r.Changes {
		if kind := r.Changes[n].Kind; kind < msg.ChangeRoot || kind > msg.ChangeBury {
			return fmt.Errorf("has a change of unknown kind %d", kind)
		}
	}
	return p.channels.CheckRecord(r)
}

// fold applies a record to the durable state, in a step and in a replay alike. Apart from
// Load, nothing else changes durable state. A checkpoint may already contain the record
// that a replay applies: instances then skip it, and everything else stays the same if it
// is applied twice.
func (p *Partition) fold(r *msg.Record) {
	p.index = r.Index
	p.time = max(p.time, r.Time)
	if r.Epoch > 0 {
		p.epoch = r.Epoch
	}
	p.channels.Fold(r)
	own := p.foldInstances(r)
	p.answers.Fold(r)
	p.attempts.Fold(r)
	p.deadLetters.Fold(r)
	for _, rule := range r.Kinds {
		p.rules.Set(rule.Kind, rule)
	}
	if r.Expiry != nil {
		p.AdoptExpiry(r.Expiry)
	}
	for _, s := range r.Views {
		if err := p.indexes.Apply(s, true); err != nil {
			rows.Must(fmt.Errorf("%w: record %d: %w", host.ErrCorrupt, r.Index, err))
		}
	}
	if p.cache != nil {
		if own == nil {
			own = p.instances.get(r.Instance)
		}
		p.cache.noteRecord(r, own)
	}
}

// foldInstances applies a record to the instance that it is about, and to the target of the
// message that it accepts. An instance skips a record that it already contains. The result is
// the first instance if the record has changed it, or nil.
func (p *Partition) foldInstances(r *msg.Record) (own *instance) {
	var target *instance
	if r.Accepted != nil {
		if target = p.instance(r.Accepted.Target); target.index >= r.Index {
			target = nil
		}
	}
	if r.Instance.Kind != "" && changesInstance(r) {
		if own = p.instance(r.Instance); own.index >= r.Index {
			own = nil
		}
	}
	if len(p.views) > 0 {
		p.showChanging(own, target)
	}
	if r.Kind == msg.RecordStep && r.Instance.Kind != "" { // a turn, which counts for the TTL
		touched := own
		if touched == nil {
			touched = p.findInstance(r.Instance)
		}
		if touched != nil {
			touched.touched = max(touched.touched, r.Time)
			if touched.owned != nil && touched.expires() {
				touched.owned.touchedBy = r.Index
			}
		}
	}
	if own != nil {
		folding{p, own, r}.apply()
	}
	if target != nil {
		p.inboxes.add(target, r.Index, r.Time, r.Accepted)
		target.index = r.Index
	}
	if own != nil {
		own.index = r.Index
	}
	return own
}

// changesInstance reports whether a record changes the instance that it is about.
func changesInstance(r *msg.Record) bool {
	return len(r.Changes) > 0 || len(r.Finished) > 0 || len(r.Remind) > 0 || len(r.Forget) > 0 ||
		r.Workflow != nil || len(r.Tasks) > 0 || len(r.TasksEnded) > 0 || len(r.Locks) > 0 ||
		len(r.Tickets) > 0 || len(r.Released) > 0 || r.Prepared != nil || r.Decided != (msg.InvocationID{}) || r.Dated
}

// folding applies a record to the instance that the record is about.
//
// Invariants:
//
//  1. The counters of the partition change with the state that they count.
//  2. In a step folding also arms and stops the timers and activities that the record sets
//     and deletes. In a replay it arms nothing, because Recover arms everything that is left.
type folding struct {
	p *Partition
	i *instance
	r *msg.Record
}

// apply applies each part of the record.
func (f folding) apply() {
	p, i, r := f.p, f.i, f.r
	stepping := p.out != nil
	if i.owned != nil {
		for _, id := range r.Finished {
			p.inboxes.remove(i, id)
		}
		if r.Dated {
			i.owned.dated = r.Time
		}
	}
	before, existed, changed := i.root, i.exists, false
	for n := range r.Changes {
		c := &r.Changes[n]
		f.applyChange(c)
		changed = changed || c.Field == "" || changesState(*c)
	}
	if changed {
		if i.version, i.view = r.Index, nil; existed || i.exists || r.Erases {
			p.revisions.Add(r, before, i.root)
		}
	}
	for _, name := range r.Forget {
		f.forgetReminder(name)
	}
	for _, entry := range r.Remind {
		f.forgetReminder(entry.Name)
		set := i.ensureOwned().setReminder(entry)
		if entry.Due <= r.Time {
			set.late = &moment{r.Time, r.Index}
		}
		if stepping {
			p.armReminder(i, set)
		}
	}
	if r.Workflow != nil {
		f.replaceHeader(r.Workflow)
	}
	if len(r.Released)+len(r.TasksEnded)+len(r.Tasks)+len(r.Tickets) > 0 {
		f.applyTasks()
	}
	p.locks.Fold(i.ref, r)
	if stepping {
		p.armTTL(i)
	}
}

// applyTasks applies the tasks and tickets of the record.
func (f folding) applyTasks() {
	p, i, r := f.p, f.i, f.r
	for _, name := range r.Released {
		f.endTicket(name)
	}
	for _, name := range r.TasksEnded {
		f.endTask(name)
	}
	for n := range r.Tasks {
		if t, isNew := p.setTask(i, &r.Tasks[n]); isNew && p.out != nil {
			activity{t, i, p}.schedule(r.Index)
		}
	}
	for n := range r.Tickets {
		p.tickets.setTicket(i, r.Tickets[n])
	}
	if p.out != nil {
		f.linkTickets()
	}
}

// forgetReminder deletes a reminder and its timer.
func (f folding) forgetReminder(name string) {
	if r := f.i.reminder(name); r != nil {
		f.p.timers.Disarm(r.timer)
		f.i.owned.reminders.Remove(reminderName(name))
	}
}

// endTask deletes a task and stops its attempt.
func (f folding) endTask(name msg.TaskName) {
	if t := f.i.task(name); t != nil {
		f.i.owned.tasks.Remove(name)
		f.p.stats.Tasks--
		activity{t, f.i, f.p}.stop()
	}
}

// replaceHeader replaces the header of a workflow. If the new header ends the run or begins
// another one, it deletes the timers, activities and promises of the old run.
func (f folding) replaceHeader(w *msg.Workflow) {
	p, i := f.p, f.i
	known := i.workflow()
	if known != nil && (known.Run != w.Run || w.Status.Ended() || w.HandedOver()) {
		p.dropReminders(i)
		p.dropTasks(i)
		i.clear(msg.PromisesField)
		i.view = nil
	}
	if known != nil && (known.Due > 0 || w.Due > 0) { // armTTL arms the timer of the new header
		p.timers.Disarm(i.owned.ttl)
		i.owned.ttl = nil
	}
	if i.live != nil {
		i.live.passed = 0 // inputs that waited for another header may begin
	}
	if w.Status == msg.WorkflowNone { // an initialiser has ended
		w = nil
	}
	f.setHeader(w)
}

// setHeader sets the header of a workflow, or removes it if w is nil, and counts the
// workflows that have not ended.
func (f folding) setHeader(w *msg.Workflow) {
	if known := f.i.workflow(); known != nil && !known.Status.Ended() {
		f.p.stats.Workflows--
	}
	if w != nil && !w.Status.Ended() {
		f.p.stats.Workflows++
	}
	f.i.ensureOwned().workflow = w
}

// applyChange applies one change.
func (f folding) applyChange(c *msg.Change) {
	switch i := f.i; c.Kind {
	case msg.ChangeRoot:
		f.createEntity()
		i.root.ContentType, i.root.Body = c.ContentType, c.Value
		i.rootIndex, i.stateVersion = f.r.Index, c.StateVersion
	case msg.ChangePatch:
		f.patchRoot(c)
	case msg.ChangePut:
		if c.Field != msg.PromisesField && c.Field != msg.RequestsField && c.Field != msg.VerdictsField && changesState(*c) { // these are not the state of an entity
			f.createEntity()
		}
		to := i.mapField(c.Field)
		f.p.cache.fillEntry(to, c.Key)
		f.replaceRows(to, c.Key, c.Value)
		to.Put(c.Key, c.Value)
	case msg.ChangeRemove:
		if c.Field == msg.JournalField {
			f.removeRequest(c.Key)
		} else if _, known := i.field(c.Field); known != nil && !known.List {
			f.p.cache.fillEntry(known, c.Key)
			f.replaceRows(known, c.Key, nil)
			if known.Remove(c.Key); known.Len() == 0 {
				i.clear(c.Field)
			}
		}
	case msg.ChangeClear:
		f.clearRows(i.fieldNamed(c.Field))
		i.clear(c.Field)
	case msg.ChangeAppend:
		if c.Field != msg.JournalField { // a journal is not the state of an entity
			f.createEntity()
		}
		i.listField(c.Field).Append(c.Value)
	case msg.ChangeDelete:
		f.deleteInstance()
	case msg.ChangeRetire:
		f.retire()
	case msg.ChangeCarry:
		f.carrySignals(c)
	case msg.ChangeBury:
		f.oweLetters(c)
	}
}

// patchRoot applies a ChangePatch.
func (f folding) patchRoot(c *msg.Change) {
	i := f.i
	if c.Base != i.rootIndex {
		invariant.Check(false, "%s: patch of the root of record %d, which is of %d", i.ref, c.Base, i.rootIndex)
	}
	body, err := change.Patch(i.root.Body, c)
	if err != nil {
		invariant.Check(false, "%s: %v", i.ref, err)
	}
	i.root.Body = body
	i.rootIndex, i.stateVersion = f.r.Index, c.StateVersion
}

// createEntity marks an entity as existing, and counts it.
func (f folding) createEntity() {
	if !f.i.exists {
		f.i.exists = true
		f.p.stats.Entities++
	}
}

// deleteInstance deletes the state, fields and reminders of an instance. Its inbox stays,
// because messages belong to the key.
func (f folding) deleteInstance() {
	i := f.i
	if i.exists {
		i.exists = false
		f.p.stats.Entities--
	}
	for _, old := range i.fields {
		f.clearRows(old)
		i.noteCleared(old)
	}
	i.root, i.rootIndex, i.stateVersion, i.fields = msg.Payload{}, 0, 0, nil
	if i.owned != nil {
		f.p.dropReminders(i)
		f.setHeader(nil)
	}
}

// CheckKinds compares the kinds of the application with the recorded rules, and returns the
// new rules. It returns an error if a rule has changed that must stay as it is.
func (p *Partition) CheckKinds(list []msg.Kind) ([]msg.KindRule, error) {
	return placement.Check(&p.rules, p.config.Partitions, list)
}

// AddKinds records new rules.
func (p *Partition) AddKinds(now msg.Time, rules []msg.KindRule, out *Output) {
	p.beginStep(now, out)
	r := p.record(msg.RecordKinds)
	r.Kinds = rules
	p.commit(r)
	p.out = nil
}
