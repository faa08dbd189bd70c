package engine

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Load adds a slice of a checkpoint to a new partition. The caller loads all slices of the
// checkpoint in order, then applies the records after its start. Only earlier releases took checkpoints. They took
// them between steps, so a slice may already contain some of those records.
func (p *Partition) Load(slice []byte) error {
	l, d := loader{p: p, Decoder: msg.NewDecoder("slice", slice)}, &p.instances
	for l.Next() {
		switch l.Field() {
		case sliceHeader:
			l.header()
		case sliceConsumed:
			p.channels.LoadConsumed(&l.Decoder)
		case sliceOutbox:
			p.channels.LoadOutbox(&l.Decoder)
		case sliceMessage:
			p.channels.LoadMessage(&l.Decoder)
		case sliceRule:
			rule := l.KindRule()
			p.rules.Set(rule.Kind, rule)
		case sliceAttempt:
			p.attempts.Load(&l.Decoder)
		case sliceDeadLetter:
			p.deadLetters.Load(l.DeadLetter())
		case sliceAnswer:
			p.answers.Load(&l.Decoder)
		case sliceInstance:
			d.loaded = l.instance()
		case sliceEntry, sliceItem, sliceAccepted, sliceTask, sliceReminder, sliceTicket:
			l.content(d.loaded, l.Field())
		case sliceTotals, sliceAnswers, sliceView:
			l.headOfRows()
		default:
			l.Unknown()
		}
	}
	if err := l.Err(); err != nil {
		return fmt.Errorf("partition %d: checkpoint: %w", p.config.Partition, err)
	}
	return nil
}

// loader decodes a slice into a partition.
type loader struct {
	p *Partition
	msg.Decoder
	shares bool // items of lists and inputs of tasks point into the decoded bytes
}

// header reads the fields that saveHead has written.
func (l *loader) header() {
	p, d := l.p, l.Sub("header")
	for d.Next() {
		switch d.Field() {
		case 1:
			if n := d.Uint16(); n != uint16(p.config.Partition) {
				d.Fail(fmt.Errorf("it is of partition %d", n))
			}
		case 2:
			p.index = msg.Index(d.Uvarint())
		case 3:
			p.time = d.Time()
		case 4:
			p.epoch = msg.Epoch(d.Uvarint())
		case 5:
			if n := d.Uvarint(); n != uint64(p.config.Partitions) {
				d.Fail(fmt.Errorf("it was taken with %d partitions, this program has %d", n, p.config.Partitions))
			}
		case 2440:
			p.answers.Dropped = d.Time()
		case 2480:
			p.AdoptExpiry(d.Expiry())
		default:
			d.Unknown()
		}
	}
	l.Fail(d.Err())
}

// instance adds an instance, which saveInstance has written, to the partition.
func (l *loader) instance() *instance {
	p, i := l.p, &instance{}
	i.decode(&l.Decoder, p.locks)
	if i.kind = p.kinds[i.ref.Kind]; i.kind != nil {
		i.ref.Kind = i.kind.Name
	}
	p.instances.byRef[i.ref] = i
	p.instances.order.Load(i)
	if w := i.workflow(); w != nil && !w.Status.Ended() {
		p.stats.Workflows++
	}
	if i.exists {
		p.stats.Entities++
	}
	return i
}

// content adds an accepted message, a task, a ticket, a reminder, an entry or an item to an instance.
func (l *loader) content(i *instance, kind msg.FieldNumber) {
	switch {
	case i == nil:
		l.Fail(fmt.Errorf("field %d before any instance", kind))
	case kind == sliceAccepted:
		l.accepted(i)
	case kind == sliceTask && l.shares:
		l.p.setTask(i, new(l.SharedTask()))
	case kind == sliceTask:
		l.p.setTask(i, new(l.Task()))
	case kind == sliceTicket:
		l.p.tickets.setTicket(i, l.Ticket())
	case kind == sliceReminder:
		i.decodeReminder(&l.Decoder)
	default:
		l.entry(i, kind)
	}
}

// decode sets an instance, with its locks, to the value that saveInstance has written.
func (i *instance) decode(outer *msg.Decoder, locks *lock.Table) {
	d := outer.Sub("instance")
	for d.Next() {
		switch d.Field() {
		case 1:
			i.ref = d.Ref()
		case 2:
			i.index = msg.Index(d.Uvarint())
		case 3:
			i.version = msg.Index(d.Uvarint())
		case 4:
			i.touched = d.Time()
		case 5:
			i.exists = d.Bool()
		case 6:
			i.stateVersion = d.Uint32()
		case 7:
			i.root = d.Payload()
		case 8:
			i.rootIndex = msg.Index(d.Uvarint())
		case 9: // only in checkpoints
			i.decodeReminder(&d)
		case 10:
			i.ensureOwned().workflow = d.Workflow()
		case 11:
			locks.AddHolder(i.ref, d.LockHolder())
		case 12:
			locks.Prepare(i.ref, d.Prepared())
		case 1000:
			i.ensureOwned().dated = d.Time()
		default:
			d.Unknown()
		}
	}
	outer.Fail(d.Err())
}

// decodeReminder sets a reminder that saveReminder has written.
func (i *instance) decodeReminder(outer *msg.Decoder) {
	r := i.ensureOwned().setReminder(outer.Reminder())
	var late moment
	d := outer.Sub("reminder")
	for d.Next() {
		switch d.Field() {
		case 2000:
			late.time = d.Time()
		case 2001:
			late.index = msg.Index(d.Uvarint())
		}
	}
	outer.Fail(d.Err())
	if late.time > 0 {
		r.late = new(late)
	}
}

// accepted adds a message, which saveAccepted has written, to the inbox of an instance.
func (l *loader) accepted(i *instance) {
	var id msg.Index
	var since msg.Time
	var m *msg.Message
	d := l.Sub("accepted message")
	for d.Next() {
		switch d.Field() {
		case 1:
			id = msg.Index(d.Uvarint())
		case 2:
			m = d.Message()
		case 1000:
			since = d.Time()
		default:
			d.Unknown()
		}
	}
	if m == nil {
		d.Fail(fmt.Errorf("there is no message"))
	}
	if l.Fail(d.Err()); l.Err() == nil {
		l.p.inboxes.add(i, id, since, m)
	}
}

// entry adds an entry to a map or an item to a list, which saveEntry has written.
func (l *loader) entry(i *instance, kind msg.FieldNumber) {
	var field, key string
	var value []byte
	d := l.Sub("entry")
	for d.Next() {
		switch d.Field() {
		case 1:
			field = d.Text()
		case 2:
			key = d.Text()
		case 3:
			if l.shares && kind == sliceItem {
				value = slices.Clip(d.View())
			} else {
				value = d.Bytes()
			}
		default:
			d.Unknown()
		}
	}
	l.Fail(d.Err())
	switch _, f := i.field(field); {
	case f != nil && f.List != (kind == sliceItem):
		l.Fail(fmt.Errorf("field %s of %s is a map and a list", field, i.ref))
	case kind == sliceItem:
		i.listField(field).Append(value)
	default:
		i.mapField(field).Put(key, value)
	}
}
