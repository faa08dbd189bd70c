package engine

import (
	"strings"

	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/inventory"
)

// This file lists the stored values for the check of another program. It changes nothing.

// listedBytes is added to the size of each value and instance, so that a page takes a bounded time.
const listedBytes = 128

// isUnlisted reports whether a kind has no values for an application.
func isUnlisted(kind string) bool {
	h := msg.HiddenKindOf(kind)
	return strings.HasPrefix(kind, `\`) && (h == nil || !h.Listed)
}

// withSecrets returns the description of a kind of which the inventory lists only a part, or nil.
func withSecrets(kind string) *msg.HiddenKind {
	if h := msg.HiddenKindOf(kind); h != nil && h.Field != "" {
		return h
	}
	return nil
}

// isSecretField reports whether a field of a listed kind stays out of the inventory.
func isSecretField(kind, name string) bool {
	h := withSecrets(kind)
	return h != nil && name != h.Field
}

// isSecretInput is isSecretField for a message.
func isSecretInput(m *msg.Message) bool {
	h := withSecrets(m.Target.Kind)
	return h != nil && m.Handler != h.Input
}

// listInventory replies with the page at the cursor in the payload.
func (q request) listInventory() {
	var from inventory.Cursor
	if err := codec.Decode("Cursor", q.Payload.Body, &from); err != nil {
		q.refuse(msg.Invalid("the cursor is invalid: %v; use that of the previous page", err))
		return
	}

	page := q.p.Inventory(from)
	read := func() msg.Reply {
		p, err := page()
		if err != nil {
			return msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "the stored state cannot be read: %v", err)}
		}
		return msg.Reply{Found: true, Payload: msg.Payload{Body: codec.Append(nil, p)}}
	}

	// The page of a field or of recent runs may wait for storage, so it is read outside of the loop.
	// Other pages are valid only until the next step.
	if (from.Part == inventory.PartField || from.Part == inventory.PartRecent) && q.p.cache != nil {
		q.reply(q.p.index, msg.Reply{Read: read})
		return
	}
	q.reply(q.p.index, read())
}

// Inventory returns a function that returns the page at a cursor. For a field or the recent runs it may wait for
// storage, on any goroutine. Other pages are valid until the next step.
func (p *Partition) Inventory(from inventory.Cursor) func() (*inventory.Page, error) {
	l := &lister{Page: inventory.Page{Partitions: p.config.Partitions}, room: inventory.PageBytes}
	l.HasEnded = true
	l.Retention = p.config.Limits.WorkflowRetention
	l.HasRecent = true
	l.Now = max(p.now, p.time)

	readRest := func() {}
	switch from.Part {
	case inventory.PartRules:
		l.Rules = p.checks.fields.Rules()
		fallthrough
	case inventory.PartOutbox, inventory.PartDeadLetter:
		if l.addOutboxes(p, from) && l.addDeadLetters(p, from.Key) {
			l.Next = &inventory.Cursor{Part: inventory.PartState}
		}
	case inventory.PartField:
		p.ascend(from.Ref, isUnlisted, func(i *instance) bool {
			if f := i.fieldNamed(from.Field); f != nil && i.ref == from.Ref && !isSecretField(i.ref.Kind, f.Name) {
				view := field.ViewOf([]*field.Field{f})
				readRest = func() { l.Field = l.entries(view, from) }
			}
			return false
		})
	case inventory.PartRecent:
		if p.cache.hasRunIndex() {
			readRest = l.findRecent(p.cache, from)
		} else {
			l.visitRecent(p, from)
		}
	case inventory.PartJournal:
		l.addWanted(p, from)
	default:
		l.addInstances(p, from)
	}

	return func() (_ *inventory.Page, err error) {
		defer rows.Catch(&err)
		readRest()
		return &l.Page, nil
	}
}

// lister fills a page. Its methods report false once the page is full.
type lister struct {
	inventory.Page
	room int // bytes
}

// take takes room for the value at a cursor, or ends the page before it.
func (l *lister) take(at inventory.Cursor, bytes int) bool {
	if l.room <= 0 {
		l.Next = new(at)
		return false
	}
	l.room -= listedBytes + bytes
	return true
}

func (l *lister) addInput(at inventory.Cursor, m *msg.Message, accepted msg.Time) bool {
	if isUnlisted(m.Target.Kind) || isSecretInput(m) {
		return l.take(at, 0)
	}
	fits := l.take(at, m.Size())
	if fits {
		l.Inputs = append(l.Inputs, inventory.Input{Part: at.Part, Message: m, Time: m.InputTime(accepted)})
	}
	return fits
}

func (l *lister) addOutboxes(p *Partition, from inventory.Cursor) bool {
	for n := from.Major; from.Part <= inventory.PartOutbox && n < uint64(len(p.channels.Outboxes)); n, from.Minor = n+1, 0 {
		o := &p.channels.Outboxes[n]
		for number := max(msg.Number(from.Minor), o.Base+1); number <= o.Next; number++ {
			at := inventory.Cursor{Part: inventory.PartOutbox, Major: n, Minor: uint64(number)}
			if m := o.Get(number); m != nil && !l.addInput(at, m, p.time) {
				return false
			}
		}
	}
	return true
}

func (l *lister) addDeadLetters(p *Partition, from string) bool {
	p.deadLetters.Ascend(from, func(id string, d *msg.DeadLetter) bool {
		m := d.Message
		m.Invocation = d.ID
		return l.addInput(inventory.Cursor{Part: inventory.PartDeadLetter, Key: id}, &m, d.Time)
	})
	return l.Next == nil
}

// addInstances adds the values of the instances from a cursor on.
func (l *lister) addInstances(p *Partition, from inventory.Cursor) {
	g := p.cache.loadedInventoryPage(from)
	if g == nil { // memory has all instances
		g = &rows.Page{Skips: isUnlisted}
	}
	if x, ok := g.Chooser.(*unfinished); ok {
		l.Sampled = x.sampled
	}
	if rest := p.ascendPage(g, from.Ref, g.Skips, func(i *instance) bool { return l.addInstance(i, from) }); rest.Kind != "" {
		l.Next = &inventory.Cursor{Part: inventory.PartState, Ref: rest}
	}
}

// addInstance adds the values of an instance that are not before a cursor.
func (l *lister) addInstance(i *instance, from inventory.Cursor) bool {
	if i.ref != from.Ref {
		from = inventory.Cursor{Part: inventory.PartState}
	}

	for at := from; at.Part <= inventory.PartReminder && l.Next == nil; at = (inventory.Cursor{Part: at.Part + 1}) {
		at.Ref = i.ref
		switch {
		case at.Part == inventory.PartState:
			l.addState(i, at)
		case i.owned == nil:
		case at.Part == inventory.PartInbox:
			i.owned.inbox.From(msg.Index(at.Major))(func(id msg.Index, a *accepted) bool {
				at.Major = uint64(id)
				return l.addInput(at, a.message, a.since)
			})
		case at.Part == inventory.PartTask:
			i.owned.tasks.From(msg.TaskName{Run: msg.Index(at.Major), Step: msg.StepNumber(at.Minor)})(func(_ msg.TaskName, t *task) bool {
				at.Major, at.Minor = uint64(t.Run), uint64(t.Step)
				if isStopped(&t.Task) { // No code will read its input.
					return l.take(at, 0)
				}
				return l.addInput(at, &msg.Message{Kind: msg.MessageActivityTask, Target: i.ref, Handler: t.Activity, Payload: t.Input}, msg.AnyTime)
			})
		default:
			i.owned.reminders.From(reminderName(at.Key))(func(_ reminderName, r *reminder) bool {
				at.Key = r.Name
				return l.addInput(at, &msg.Message{Kind: msg.MessageTimer, Target: i.ref, Handler: r.Handler, Payload: r.Payload, Reminder: r.Name}, msg.AnyTime)
			})
		}
	}
	return l.Next == nil
}

// addState adds an entity or an open run, with the first entries of its fields in memory.
func (l *lister) addState(i *instance, at inventory.Cursor) {
	w := i.workflow()
	if !l.take(at, len(i.ref.Key)+len(i.root.Body)) || (w == nil && !i.exists) {
		return
	}
	if w != nil && !i.runsFunction() {
		if i.kind != nil && i.kind.HasQueries() && i.entries() > 0 { // a query can still execute the journal
			l.addEnded(i)
		}
		return
	}

	listed := inventory.Instance{Ref: i.ref, StateVersion: i.stateVersion, Root: i.root, Workflow: w}
	if withSecrets(i.ref.Kind) != nil {
		listed.Root = msg.Payload{}
	}
	if w != nil {
		l.room -= len(msg.AppendWorkflow(nil, w))
	}

	view := &field.View{Fields: i.fields[i.viewFields() : len(i.fields)-len(i.earlierRuns())]}
	for _, f := range view.Fields {
		if isSecretField(i.ref.Kind, f.Name) {
			continue
		}

		first := inventory.Cursor{Part: inventory.PartField, Ref: i.ref, Field: f.Name}

		// A partial field would have to wait for storage, so it gets only a cursor here.
		some := inventory.Field{Rest: &first}
		if !f.IsPartial() {
			some = l.entries(view, first)
		}
		some.Name = f.Name
		some.List = f.List
		some.Length = f.Len()
		listed.Collections = append(listed.Collections, some)
	}

	l.Instances = append(l.Instances, listed)
}

// addEnded adds a run whose function has returned, with its journal.
func (l *lister) addEnded(i *instance) {
	journal := l.entries(&field.View{Fields: []*field.Field{i.fieldNamed(msg.JournalField)}}, inventory.Cursor{Field: msg.JournalField})
	journal.Name = msg.JournalField
	journal.List = true
	journal.Length = i.entries()
	l.room -= len(msg.AppendWorkflow(nil, i.workflow()))
	l.Ended = append(l.Ended, inventory.Instance{Ref: i.ref, Workflow: i.workflow(), Collections: []inventory.Field{journal}})
}

// entries returns the entries from a cursor on, as far as they have room. A journal is not cut, because another run may replace it.
func (l *lister) entries(view *field.View, at inventory.Cursor) (f inventory.Field) {
	add := func(key string, value []byte) bool {
		if l.room <= 0 && at.Field != msg.JournalField {
			at.Key = key
			f.Rest = &at
			return false
		}
		l.room -= listedBytes + len(key) + len(value)
		f.Entries = append(f.Entries, inventory.Entry{Key: key, Value: value})
		return true
	}
	view.EntriesFrom(at.Field, at.Key, add)
	for view.IsList(at.Field) && at.Major < uint64(view.Len(at.Field)) && add("", view.Item(at.Field, int(at.Major))) {
		at.Major++
	}
	return f
}
