package engine

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/engine/openrows"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/runrows"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/compressed"
)

// This file writes and reads the rows of an instance. They have the fields of a checkpoint's slice.

// part names an accepted message, a task, a ticket or a reminder of an instance.
type part struct {
	sort     msg.FieldNumber
	name     msg.TaskName // Run is the id of an accepted message
	reminder string
}

// split describes parts that are too large for the row of their instance. Each has its own.
type split struct {
	changed []part // some occur twice
	all     bool   // many are deleted: the next batch writes the rest again
}

func (x part) key(prefix string) string {
	b := binary.BigEndian.AppendUint64(append([]byte(prefix), byte(x.sort)), uint64(x.name.Run))
	return string(append(binary.BigEndian.AppendUint64(b, uint64(x.name.Step)), x.reminder...))
}

// allParts yields the parts of an instance, with the bytes of their values.
func (i *instance) allParts() iter.Seq2[part, int] {
	return func(yield func(part, int) bool) {
		if i.owned == nil {
			return
		}
		more := true
		for a := range i.owned.inbox.All() {
			more = more && yield(part{sort: sliceAccepted, name: msg.TaskName{Run: a.id}}, a.size)
		}
		for t := range i.owned.tasks.All() {
			more = more && yield(part{sort: sliceTask, name: t.Name()}, len(t.Input.Body)+len(t.Detail.Body)+t.Err.Size())
		}
		for _, t := range i.allTickets() {
			more = more && yield(part{sort: sliceTicket, name: t.Name}, len(t.Key))
		}
		for r := range i.owned.reminders.All() {
			more = more && yield(part{sort: sliceReminder, reminder: r.Name}, len(r.Name)+len(r.Payload.Body))
		}
	}
}

// sizeOfParts returns the memory of the parts of an instance.
func (i *instance) sizeOfParts() (bytes int) {
	for _, size := range i.allParts() {
		bytes += partBytes + size
	}
	return bytes
}

// isContinuing reports whether the last turn of a run was full, and the next one is due.
func (i *instance) isContinuing() bool {
	w := i.workflow()
	return w != nil && w.Unfinished && i.isDue()
}

// isWidening reports whether a run with many parts is continuing. Each of its turns may make a batch,
// so batches read only its changed parts. The first batch after that reads all.
func (i *instance) isWidening() bool {
	return i.isContinuing() && i.row != nil && i.row.split != nil && !i.row.split.all
}

// noteParts notes the parts of its instance that a record has changed.
func (r *row) noteParts(record *msg.Record) {
	if count := len(record.Remind) + len(record.Tasks) + len(record.Tickets); count > 0 {
		r.partBytes += count*partBytes + record.WorkSize()
	}

	s := r.split
	if s == nil {
		return
	}
	add := func(sort msg.FieldNumber, names ...msg.TaskName) {
		for _, name := range names {
			s.changed = append(s.changed, part{sort: sort, name: name})
		}
	}

	for _, id := range record.Finished {
		add(sliceAccepted, msg.TaskName{Run: id})
	}
	add(sliceTask, record.TasksEnded...)
	for n := range record.Tasks {
		add(sliceTask, record.Tasks[n].Name())
	}
	add(sliceTicket, record.Released...)
	for n := range record.Tickets {
		add(sliceTicket, record.Tickets[n].Name)
	}
	for _, name := range record.Forget {
		s.changed = append(s.changed, part{sort: sliceReminder, reminder: name})
	}
	s.changed = slices.Grow(s.changed, len(record.Remind))
	for n := range record.Remind {
		s.changed = append(s.changed, part{sort: sliceReminder, reminder: record.Remind[n].Name})
	}
}

// noteAccepted notes the message that a record has added to the inbox of the instance.
func (r *row) noteAccepted(record *msg.Record) {
	r.partBytes += partBytes + record.Accepted.Size()
	if r.split != nil {
		r.split.changed = append(r.split.changed, part{sort: sliceAccepted, name: msg.TaskName{Run: record.Index}})
	}
}

// noteDropped notes that an instance loses any number of its parts.
func (i *instance) noteDropped() {
	if i.row != nil && i.row.split != nil {
		i.row.split.all = true
	}
}

// noteCleared notes that an instance loses a field.
func (i *instance) noteCleared(f *field.Field) {
	if f.Rows != nil {
		i.clearRows(f.Rows.Prefix)
	}
}

// appendPart appends a part, if the instance has it.
func (c *cache) appendPart(b []byte, i *instance, x part) []byte {
	switch x.sort {
	case sliceAccepted:
		if a := i.owned.inbox.Get(x.name.Run); a != nil {
			return saveAccepted(b, a)
		}
	case sliceTask:
		if t := i.task(x.name); t != nil {
			return msg.AppendTaskField(b, sliceTask, &t.Task)
		}
	case sliceTicket:
		if t := i.ticket(x.name); t != nil {
			return msg.AppendTicketField(b, sliceTicket, &t.Ticket)
		}
	default:
		if r := i.reminder(x.reminder); r != nil {
			return saveReminder(b, r)
		}
	}
	return b
}

// wholeRows times Rows.RowBytes is the size of the largest field of an entity that is loaded with it.
const wholeRows = 4

// packedRows times Rows.RowBytes is the size of the largest journal that stays in a packed row.
const packedRows = 16

// packs reports whether an instance is stored as one compressed value. An ended run is rarely written again, and its
// steps repeat each other's values (docs/design/ended-runs.md#an-ended-run-is-one-compressed-value).
func (c *cache) packs(i *instance) bool {
	w := i.workflow()
	return w != nil && w.Status.Ended()
}

// storedRow returns the value for the store of an instance whose other rows are saved.
func (c *cache) storedRow(i *instance, packs bool) []byte {
	if packs {
		var shorter bool
		c.scratch = slices.Grow(c.scratch[:0], min(i.row.bytes, packedRows*c.RowBytes))
		c.scratch = c.appendRow(c.scratch, i)
		c.spare, shorter = compressed.Compress(c.spare, c.scratch)
		if shorter {
			return slices.Clone(c.spare)
		}
		return slices.Clone(c.scratch)
	}

	size := 96 + len(i.ref.Key) + len(i.root.Body)
	if i.owned != nil || len(i.fields) > 0 {
		size = min(i.row.bytes-instanceBytes, size+c.RowBytes)
	}
	return c.appendRow(make([]byte, 0, size), i)
}

func (c *cache) appendRow(b []byte, i *instance) []byte {
	r := i.row
	b, mark := msg.OpenMessage(b, sliceRow, 16)
	b = msg.AppendTimeField(b, 1, r.due)
	b = msg.AppendTimeField(b, 2, r.used)
	b = msg.AppendBoolField(b, 3, r.split != nil)
	for _, f := range i.fields {
		if f.Rows != nil {
			whole := (i.workflow() != nil && !f.IsPartial()) || f.Bytes <= wholeRows*c.RowBytes
			b = rows.LargeField{Name: f.Name, List: f.List, Whole: whole, Length: f.Len(), Bytes: f.Bytes}.Append(b, 4)
		}
	}
	b = msg.AppendUvarintField(b, rows.FieldClass, uint64(i.listing().Class))

	b = saveInstance(msg.CloseMessage(b, mark), i, c.locks)
	b = msg.AppendStringField(b, fieldOpen, string(i.openEntries()))
	if r.split == nil {
		for x := range i.allParts() {
			b = c.appendPart(b, i, x)
		}
	}

	for _, f := range i.fields {
		switch {
		case f.Rows != nil:
		case f.List:
			for _, item := range f.Items {
				b = rows.AppendEntry(b, sliceItem, f.Name, "", item)
			}
		default:
			f.Entries.Scan(func(key string, value []byte) bool {
				b = rows.AppendEntry(b, sliceEntry, f.Name, key, value)
				return true
			})
		}
	}
	return b
}

// row reads an instance without its large fields. The counters of the partition include it already.
func (l *loader) row(more [][]byte) (_ *instance, h rows.Header, _ error) {
	p, i := l.p, &instance{row: &row{stored: true}}

	// Decoding counts each part again, so the counters are restored afterwards.
	tasks := p.stats.Tasks
	tickets := p.stats.Tickets
	accepted := p.inboxes.bytes
	for l.Next() {
		switch l.Field() {
		case sliceRow:
			h = rows.DecodeHeader(&l.Decoder)
		case sliceInstance:
			i.decode(&l.Decoder, p.locks)
		case fieldOpen:
			i.row.ensureRare().open = openrows.Entries(l.Text())
		case sliceEntry, sliceItem, sliceAccepted, sliceTask, sliceReminder, sliceTicket:
			l.content(i, l.Field())
		default:
			l.Unknown()
		}
	}
	for n := 0; n < len(more) && l.Err() == nil; n++ {
		l.piece(i, more[n])
	}
	p.stats.Tasks = tasks
	p.stats.Tickets = tickets
	p.inboxes.bytes = accepted

	i.kind = p.kinds[i.ref.Kind]
	if i.kind != nil {
		i.ref.Kind = i.kind.Name
	}
	return i, h, l.Err()
}

// sharedBytesMin is the size from which an item stays in its piece. The cache does not count the rest of that.
const sharedBytesMin = 1 << 10

// piece adds an element of rows.Value.More to an instance.
func (l *loader) piece(i *instance, piece []byte) {
	l.Decoder = msg.NewDecoder("row", piece)
	l.shares = len(piece) >= sharedBytesMin
	for l.Next() {
		switch l.Field() {
		case sliceEntry, sliceItem, sliceAccepted, sliceTask, sliceReminder, sliceTicket:
			l.content(i, l.Field())
		default:
			l.Unknown()
		}
	}
}

// decodeRow returns the instance that rows.ReadInstance has read.
func (c *cache) decodeRow(encoded rows.Value) *instance {
	i, h, err := c.decode(encoded)
	for _, large := range h.Fields {
		err = cmp.Or(err, c.addLargeField(i, large))
	}
	if err != nil || i.index == 0 {
		rows.Must(fmt.Errorf("%w: partition %d: the row of %s: %w", host.ErrCorrupt, c.config.Partition, i.ref, err))
	}

	i.row.due, i.row.used = h.Due, h.Used
	if h.Used > 0 {
		i.ensureOwned().used = h.Used
	}
	if h.Class != 0 && i.workflow() != nil {
		i.owned.listing = scan.ListingOf(runrows.Class(h.Class), i.workflow(), i.bytes())
	}
	if h.Split {
		i.row.split = new(split)
	}
	i.row.size = i.entitySize()
	return i
}

// addLargeField adds a field with rows to an instance, which has its entries already if it is whole.
func (c *cache) addLargeField(i *instance, large rows.LargeField) error {
	prefix := c.keys.Field(i.ref, large.Name)
	switch place, f := i.field(large.Name); {
	case !large.Whole && f == nil:
		i.insertField(place, field.Stored(large.Name, large.List, large.Length, large.Bytes, prefix, c))
	case large.Whole && f != nil && f.Len() == large.Length:
		f.MarkSaved(prefix)
	default:
		return fmt.Errorf("field %s lacks some of its %d rows", large.Name, large.Length)
	}
	return nil
}

// clearRows makes the next batch begin by deleting the rows with a prefix.
func (i *instance) clearRows(prefix string) {
	r := i.row.ensureRare()
	r.cleared = append(r.cleared, prefix)
}
