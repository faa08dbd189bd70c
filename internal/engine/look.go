package engine

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/attempts"
	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file shows the state of a partition to tests, tools and operators. It changes nothing
// that is durable.

// Dump returns the durable state as text. Partitions with the same state give the same
// text. Dump leaves out tombstones, because they have no rows. It shares no code
// with the encoding of rows, so that tests can compare both.
func (p *Partition) Dump() string {
	var b strings.Builder
	line := func(format string, args ...any) bool {
		fmt.Fprintf(&b, format+"\n", args...)
		return true
	}
	line("index %d time %d epoch %d", p.index, p.time, p.epoch)
	for n := range p.channels.Consumed {
		line("consumed of %d: up to %d, and %v", n, p.channels.Consumed[n].Low, p.channels.Consumed[n].Above())
	}
	for n := range p.channels.Outboxes {
		line("outbox to %d: last number %d, %d bytes", n, p.channels.Outboxes[n].Next, p.channels.Outboxes[n].Bytes)
	}
	p.Messages(func(m *msg.Message, waits bool) {
		line("message %v, waits %v: %x", m.ID, waits, msg.AppendMessage(nil, m))
	})
	p.dumpAnswers(line)
	p.attempts.Scan(func(f string, a attempts.Count) bool { return line("attempts %x %+v", f, a) })
	p.deadLetters.Scan(func(id string, d *msg.DeadLetter) bool {
		return line("dead letter %x %s %d %x", id, d.Reason, d.Time, msg.AppendMessage(nil, &d.Message))
	})
	p.rules.Scan(func(_ string, r msg.KindRule) bool { return line("rule %+v", r) })
	if e := p.recorded.last; e != nil {
		line("expiry %+v", *e)
	}
	p.allInstances(func(i *instance) bool {
		i.dump(line)
		if p.locks.Has(i.ref) {
			line("  locks of %s %x", i.ref, p.locks.Save(nil, i.ref, 1, 2))
		}
		return true
	})
	line("%d entities, %d runs, %d tasks, %d tickets, %d accepted bytes", p.stats.Entities, p.stats.Workflows, p.stats.Tasks, p.stats.Tickets, p.inboxes.bytes)
	return b.String()
}

// dumpAnswers writes the answers in the order of their records. Rows do not keep the order within one.
func (p *Partition) dumpAnswers(line func(string, ...any) bool) {
	var lines [2][]string
	var bytes [2]int
	for a := range p.allAnswers {
		list := 0
		if a.Pending() {
			list = 1
		}
		lines[list] = append(lines[list], fmt.Sprintf("  %20d at %d: %x", a.Index, a.Time, msg.AppendAnswer(nil, &a.Answer)))
		bytes[list] += a.Bytes
	}
	for list, count := range []int{len(lines[0]), p.answers.PendingLen()} {
		line("answers: %d, %d bytes", count, bytes[list])
		for _, text := range slices.Sorted(slices.Values(lines[list])) {
			line("%s", text)
		}
	}
}

// allAnswers yields the answers in memory, and then those in the store.
func (p *Partition) allAnswers(yield func(*answers.Entry) bool) {
	for _, list := range []*answers.List{&p.answers.Ended, &p.answers.Pending} {
		for a := list.Front(); a != nil; a = list.After(a) {
			if !p.answers.IsPruned(a) && !yield(a) {
				return
			}
		}
	}
	if !p.answers.IsWhole() {
		p.cache.storedAnswers(yield)
	}
}

// dump writes the durable state of an instance.
func (i *instance) dump(line func(string, ...any) bool) {
	if i.exists {
		line("%s: index %d version %d touched %d state version %d root %d %q %q", i.ref, i.index, i.version, i.touched,
			i.stateVersion, i.rootIndex, i.root.ContentType, i.root.Body)
	}
	for _, f := range i.fields {
		dumpField(i.ref, f, line)
	}
	if i.owned == nil {
		return
	}
	for r := range i.owned.reminders.All() {
		line("  reminder of %s %x", i.ref, msg.AppendReminder(nil, &r.Reminder))
	}
	for a := range i.owned.inbox.All() {
		line("  inbox of %s: %d at %d, dated %d", i.ref, a.id, a.since, i.owned.dated)
	}
	for t := range i.owned.tasks.All() {
		line("  task of %s %x", i.ref, msg.AppendTask(nil, &t.Task))
	}
	for _, t := range i.allTickets() {
		line("  ticket of %s %+v", i.ref, t.Ticket)
	}
	if w := i.owned.workflow; w != nil {
		line("  workflow of %s %x", i.ref, msg.AppendWorkflow(nil, w))
	}
}

// dumpField writes a map or list. The size of a partial one is a counter, so it is shown if it is wrong.
func dumpField(of msg.Ref, f *field.Field, line func(string, ...any) bool) {
	var items [][]byte
	v, bytes := field.ViewOf([]*field.Field{f}), 0
	v.Items(f.Name, func(_ int, item []byte) bool { items, bytes = append(items, item), bytes+len(item); return true })
	line("  %s of %s, %d: %q", f.Name, of, f.Len(), items)
	v.Entries(f.Name, func(key string, value []byte) bool {
		bytes += len(key) + len(value)
		return line("    %s=%q", key, value)
	})
	if f.IsPartial() && bytes != f.Bytes {
		line("  it has %d bytes and counts %d", bytes, f.Bytes)
	}
}

// Messages yields the messages in the outboxes, by destination and number, and then the
// messages in the inboxes. Waits reports whether a message is in an inbox.
func (p *Partition) Messages(yield func(m *msg.Message, waits bool)) {
	for m := range p.channels.All() {
		yield(m, false)
	}
	p.allInstances(func(i *instance) bool {
		if i.owned != nil {
			for a := range i.owned.inbox.All() {
				yield(a.message, true)
			}
		}
		return true
	})
}

// HasConsumed reports whether the partition has consumed or accepted a message.
func (p *Partition) HasConsumed(id msg.MessageID) bool {
	return p.channels.Consumed[id.Source].Has(id.Number)
}

// Entities yields the refs of all entities that exist, in order.
func (p *Partition) Entities(yield func(msg.Ref) bool) {
	p.allInstances(func(i *instance) bool { return !i.exists || yield(i.ref) })
}

// Closed reports whether reads of an entity have to wait, because a workflow has locked it
// or an event is prepared there.
func (p *Partition) Closed(ref msg.Ref) bool {
	return p.locks.IsClosed(ref)
}

// State returns the state of an entity. The snapshot never changes.
func (p *Partition) State(ref msg.Ref) msg.Snapshot {
	if i := p.peekInstance(ref); i != nil {
		return i.snapshot()
	}
	return msg.Snapshot{}
}

// Look returns the reply to a request that describes an instance, with its state.
func (p *Partition) Look(ref msg.Ref) (reply msg.Reply) {
	if i := p.peekInstance(ref); i != nil {
		state := i.snapshot()
		reply = descriptionOf(i)
		reply.State, reply.Found = &state, i.exists || reply.Workflow != nil
	}
	return reply
}

// Held describes the parts of an instance that need code.
type Held struct {
	Ref        msg.Ref
	Exists     bool     // there is an entity
	Running    bool     // there is a workflow that has not ended
	Handlers   []string // of its reminders
	Activities []string // of its tasks
}

// Survey calls yield with a description of each instance, in order. It uses the same value
// each time. The partition must not be running.
func (p *Partition) Survey(yield func(*Held)) {
	var held Held
	p.allInstances(func(i *instance) bool {
		held = Held{Ref: i.ref, Exists: i.exists, Handlers: held.Handlers[:0], Activities: held.Activities[:0]}
		if i.owned != nil {
			held.Running = i.owned.workflow != nil && !i.owned.workflow.Status.Ended()
			for r := range i.owned.reminders.All() {
				held.Handlers = append(held.Handlers, r.Handler)
			}
			for t := range i.owned.tasks.All() {
				held.Activities = append(held.Activities, t.Activity)
			}
		}
		yield(&held)
		return true
	})
}

// peekInstance returns an instance in memory or a copy of its row, or nil. The caller changes nothing.
func (p *Partition) peekInstance(ref msg.Ref) *instance {
	if p.cache.isWhole() || p.instances.get(ref) != nil {
		return p.findInstance(ref)
	}
	return p.cache.peekRow(ref)
}
