package world

import (
	"bytes"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/compressed"
	"github.com/holdfast-io/holdfast/internal/testkit/world/trace"
)

// watch follows the log and the output of the loops, and checks these claims, for
// every program:
//
//   - The records of a partition are dense, and their time does not go back.
//   - No record is larger than recordBound.
//   - A message is consumed once, after it was sent (I1).
//   - A message leaves the outbox after its consumption is in the log (I2).
//   - An inbox message is finished once, after it was accepted.
//   - A reminder fires while it is set, and not before it is due.
//   - Schedules obey the claims of dueTimes.
//   - A delayed message runs no earlier than it may.
//   - A message or acknowledgement leaves its loop after its record is in the buffer.
//   - A direct read sees only durable records, and an activity begins after the
//     record that asks for it is durable.
//   - A durable record is never lost.
//   - A checkpoint contains only durable records.
type watch struct {
	world     *World
	sent      map[msg.MessageID]msg.Position
	consumed  map[msg.MessageID]msg.Position
	inbox     map[inboxID]bool
	reminders map[reminderID]msg.Time // when they are due
	dueTimes  dueTimes
	last      []recorded                     // by partition
	hashes    []uint64                       // by partition: hash of its records, for Explore
	logs      []watchedLog                   // by log group
	answers   map[msg.InvocationID]msg.Epoch // the newest epoch that has answered
	tickets   tickets
	account   account
	kept      []*entry // of a cluster: all durable records, in the order in which they became so
}

// watchedLog is the log of a log group.
type watchedLog struct {
	epoch  msg.Epoch    // the newest
	open   []*entry     // records of that epoch that are not durable
	stored msg.Position // the log is durable up to it
	base   msg.Position // where the log ended when the epoch began
	writes []firstWrite // by epoch
}

// logOf returns the log of a partition.
func (o *watch) logOf(p msg.Partition) *watchedLog { return &o.logs[int(p)%len(o.logs)] }

// inboxID identifies a message in an inbox.
type inboxID struct {
	partition msg.Partition
	index     msg.Index
}

// reminderID identifies a reminder.
type reminderID struct {
	target msg.Ref
	name   string
}

// recorded is the newest record of a partition.
type recorded struct {
	index msg.Index
	time  msg.Time
}

// entry is a record with the functions that undo its effects on the watch.
type entry struct {
	position msg.Position
	record   *msg.Record
	at       time.Duration // when it was appended
	order    int           // among the records of all log groups
	before   recorded
	undo     []func()
}

func (o *watch) init(w *World) {
	w.twins = nil
	for p := range w.config.Partitions {
		w.twins = append(w.twins, newTwin(w, msg.Partition(p)))
	}
	*o = watch{
		world: w, sent: map[msg.MessageID]msg.Position{}, consumed: map[msg.MessageID]msg.Position{},
		inbox: map[inboxID]bool{}, reminders: map[reminderID]msg.Time{}, last: make([]recorded, w.config.Partitions),
		hashes: make([]uint64, w.config.Partitions), logs: make([]watchedLog, w.config.Groups), answers: map[msg.InvocationID]msg.Epoch{},
		tickets: newTickets(w), account: newAccount(w), dueTimes: o.dueTimes.withoutRecords(),
	}
}

// append notes and checks a record that a loop appends.
func (o *watch) append(position msg.Position, stored []byte) {
	w := o.world
	encoded, err := compressed.Expand(stored)
	if err != nil {
		w.fail(ByLog, "a new record cannot be expanded: %v", err)
	}
	r, err := msg.DecodeRecord(bytes.Clone(encoded))
	if err != nil {
		w.fail(ByLog, "a new record cannot be decoded: %v", err)
	}
	o.count(r, len(stored))
	if bound := recordBound(w.config.Limits.WithDefaults().RecordBytesMax); len(encoded) > bound {
		w.fail(ByBounds, "record %d of %s has %d bytes, the bound is %d", r.Index, r.Instance, len(encoded), bound)
	}
	if w.trace.On() {
		w.trace.Line(w.clock, "record %d is %s", position, trace.Record(r))
	}
	e := &entry{position: position, record: r, at: w.clock, order: w.result.Records, before: o.last[r.Partition]}
	l := o.logOf(r.Partition)
	l.open = append(l.open, e)
	if before := e.before; r.Index != before.index+1 || r.Time < before.time {
		w.fail(ByLog, "record %d of partition %d at %d follows record %d at %d", r.Index, r.Partition, r.Time, before.index, before.time)
	}
	o.last[r.Partition] = recorded{r.Index, r.Time}
	if hash := &o.hashes[r.Partition]; w.config.script != nil {
		before := *hash
		*hash = mix(before, hashOf(r))
		e.undo = append(e.undo, func() { *hash = before })
	}
	o.checkMessages(e)
	o.checkInboxes(e)
	o.noteReminders(e)
	o.dueTimes.check(w, e)
}

// recordBound returns the size of the largest record, for the limit of one value. The last turn of
// a run has 3.5 times that: a batch of inputs and one more, a batch of steps, the result, and replies.
// The rest is for names and addresses.
func recordBound(bytesMax int) int { return 4*bytesMax + 4<<10 }

// count counts a record for the result.
func (o *watch) count(r *msg.Record, bytes int) {
	c := &o.world.result
	c.Records++
	c.Attempts += len(r.Attempts)
	if bytes > frameBytes {
		c.Split++
	}
	if r.Accepted != nil {
		c.Accepted++
	}
	for i := range r.Changes {
		if r.Changes[i].Kind == msg.ChangeDelete {
			c.Deleted++
		}
	}
}

// checkMessages checks that messages are sent once, consumed once after that, and
// leave the outbox after that.
func (o *watch) checkMessages(e *entry) {
	w, r := o.world, e.record
	for _, m := range r.Outbox {
		if _, known := o.sent[m.ID]; known {
			w.fail(ByMessages, "message %s is sent twice", trace.ID(m.ID))
		}
		note(e, o.sent, m.ID, e.position)
	}
	for _, id := range r.Consumed {
		sent, known := o.sent[id]
		if !known || sent >= e.position && o.logOf(id.Source) == o.logOf(r.Partition) {
			w.fail(ByMessages, "message %s is consumed at %d, but was sent at %d", trace.ID(id), e.position, sent)
		}
		if at, twice := o.consumed[id]; twice {
			w.fail(ByMessages, "message %s is consumed twice, at %d and %d", trace.ID(id), at, e.position)
		}
		note(e, o.consumed, id, e.position)
	}
	for _, id := range r.Acked {
		if _, done := o.consumed[id]; !done {
			w.fail(ByMessages, "message %s leaves the outbox at %d, but was not consumed", trace.ID(id), e.position)
		}
	}
}

// checkInboxes checks that an inbox message is finished once, after it was accepted.
func (o *watch) checkInboxes(e *entry) {
	r := e.record
	if r.Accepted != nil {
		note(e, o.inbox, inboxID{r.Partition, r.Index}, true)
	}
	for _, index := range r.Finished {
		id := inboxID{r.Partition, index}
		if !o.inbox[id] {
			o.world.fail(ByInboxes, "inbox message %d of partition %d is finished, but is not in the inbox", index, r.Partition)
		}
		forget(e, o.inbox, id)
	}
}

// noteReminders notes which reminders are set.
func (o *watch) noteReminders(e *entry) {
	r := e.record
	for i := range r.Changes {
		if r.Changes[i].Kind == msg.ChangeDelete {
			o.forgetReminders(e)
		}
	}
	if w := r.Workflow; w != nil && (w.Run == r.Index || w.Status != msg.WorkflowRunning) {
		o.forgetReminders(e) // a run ends with its timers
	}
	for _, name := range r.Forget {
		forget(e, o.reminders, reminderID{r.Instance, name})
	}
	for i := range r.Remind {
		note(e, o.reminders, reminderID{r.Instance, r.Remind[i].Name}, r.Remind[i].Due)
	}
}

// forgetReminders forgets all reminders of the record's entity.
func (o *watch) forgetReminders(e *entry) {
	for id := range o.reminders {
		if id.target == e.record.Instance {
			forget(e, o.reminders, id)
		}
	}
}

// note sets a value in a map, and adds the function that undoes that.
func note[K comparable, V any](e *entry, to map[K]V, key K, value V) {
	before, had := to[key]
	to[key] = value
	e.undo = append(e.undo, func() {
		if delete(to, key); had {
			to[key] = before
		}
	})
}

// forget deletes a key of a map, and adds the function that undoes that.
func forget[K comparable, V any](e *entry, from map[K]V, key K) {
	before, had := from[key]
	if had {
		delete(from, key)
		e.undo = append(e.undo, func() { from[key] = before })
	}
}

// output checks the output of a loop before it is carried out.
func (o *watch) output(out *partition.Output) {
	for n := range out.Routed {
		o.routed(&out.Routed[n])
	}
	for _, t := range out.Turns {
		o.turn(t)
	}
	for _, r := range out.Tasks {
		o.task(r)
	}
	for n := range out.Batches {
		o.checkpoint(&out.Batches[n].Checkpoint)
	}
}

// turn checks a turn before it runs: its message was sent, its time has come, and a
// direct read sees only durable records.
func (o *watch) turn(t *msg.Turn) {
	m, w := t.Message, o.world
	if t.Direct {
		o.checkSeen(t.Partition, t.Seen)
	}
	if m == nil {
		return
	}
	o.dueTimes.noteTurn(t)
	if id := m.ID; id.Number > 0 && o.sent[id] == 0 {
		w.fail(ByOrder, "message %s runs, but is not in the log", trace.ID(id))
	}
	if m.NotBefore > t.Now {
		w.fail(ByTimers, "%s for %s runs at %v, which is before %v", m.Handler, m.Target, t.Now.Std(), m.NotBefore.Std())
	}
	if m.Kind != msg.MessageTimer {
		return
	}
	due, set := o.reminders[reminderID{m.Target, m.Reminder}]
	switch {
	case !set:
		w.fail(ByTimers, "reminder %s of %s fires, but is not set", m.Reminder, m.Target)
	case due > t.Now:
		w.fail(ByTimers, "reminder %s of %s fires at %v, which is before %v", m.Reminder, m.Target, t.Now.Std(), due.Std())
	}
}

// checkSeen checks that a partition's records up to an index are durable.
func (o *watch) checkSeen(p msg.Partition, index msg.Index) {
	for _, e := range o.logOf(p).open {
		if e.record.Partition == p && e.record.Index <= index {
			o.world.fail(ByDurability, "record %d of partition %d is visible to a client, but is not durable", e.record.Index, p)
		}
	}
}

// task checks an attempt of an activity before it begins: the record that asks for it
// is durable.
func (o *watch) task(r *msg.TaskRun) {
	for _, e := range o.logOf(r.Partition).open {
		for i := range e.record.Tasks {
			asked := &e.record.Tasks[i]
			if asked.StoppedAt != r.Task.StoppedAt { // the record stops the task, and an earlier one has asked for it
				continue
			}
			if e.record.Instance == r.Target && asked.Name() == r.Task.Name() && asked.Attempt == r.Task.Attempt {
				o.world.fail(ByDurability, "attempt %d of activity %s of %s begins, but its record is not durable", asked.Attempt, asked.Activity, r.Target)
			}
		}
	}
}

// routed checks a command for another loop: the record that causes it is in the log.
func (o *watch) routed(r *partition.Routed) {
	cause := max(r.Cause, o.logOf(r.Partition).base)
	switch r.Command.Kind {
	case msg.CommandDeliver:
		if at := o.sent[r.Command.Message.ID]; at == 0 || at > cause {
			o.world.fail(ByOrder, "message %s leaves its loop at %d, but is in the log at %d", trace.ID(r.Command.Message.ID), r.Cause, at)
		}
	case msg.CommandAck:
		if at := o.consumed[r.Command.Ack]; at == 0 || at > cause {
			o.world.fail(ByOrder, "the acknowledgement of %s leaves its loop at %d, but is in the log at %d", trace.ID(r.Command.Ack), r.Cause, at)
		}
	}
}

// checkpoint checks the checkpoint of a batch before that is written: its records are durable.
func (o *watch) checkpoint(c *host.Checkpoint) {
	for _, e := range o.logOf(c.Partition).open {
		if e.record.Partition == c.Partition && e.record.Index <= c.End {
			o.world.fail(ByCheckpoint, "a checkpoint of partition %d contains record %d, which is not durable", c.Partition, e.record.Index)
		}
	}
}

// durable notes that the log is durable up to a position, and runs the checks that
// must always hold.
func (o *watch) durable(group uint16, position msg.Position) {
	o.foldDurable(&o.logs[group], position)
	switch {
	case !o.world.trace.On():
	case len(o.logs) > 1:
		o.world.trace.Line(o.world.clock, "log group %d is durable up to %d", group, position)
	default:
		o.world.trace.Line(o.world.clock, "the log is durable up to %d", position)
	}
	o.world.checkAlways()
}

// foldDurable gives the records up to a position to the twins.
func (o *watch) foldDurable(l *watchedLog, position msg.Position) {
	n := 0
	for ; n < len(l.open) && l.open[n].position <= position; n++ {
		if o.world.hasTwins() {
			o.world.twins[l.open[n].record.Partition].fold(l.open[n].record)
			o.tickets.fold(l.open[n])
			o.account.fold(l.open[n].record)
			o.world.checkOwed(l.open[n].record)
		}
	}
	if o.world.center != nil {
		o.kept = append(o.kept, l.open[:n]...)
	}
	l.open = l.open[n:]
	l.stored = position
}

// recovered checks that the log still has every durable record after a start, and
// forgets the lost ones.
func (o *watch) recovered(group uint16, epoch msg.Epoch, position msg.Position) {
	l := &o.logs[group]
	if position < l.stored {
		o.world.fail(ByDurability, "the log was durable up to %d, but ends at %d", l.stored, position)
	}
	o.foldDurable(l, position)
	for _, e := range slices.Backward(l.open) {
		for _, undo := range slices.Backward(e.undo) {
			undo()
		}
		o.last[e.record.Partition] = e.before
	}
	l.open = nil
	l.epoch, l.base = epoch, position
}
