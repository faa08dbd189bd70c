package engine

import (
	"cmp"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/archive"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/viewrows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// saving is the part of the cache that makes batches.
//
// Invariants:
//
//  1. A batch is made between two steps, and has all changes since the last one. So the rows of a partition are
//     the fold of its records up to the index of its last batch.
//  2. At most one batch is not written yet.
type saving struct {
	next, written uint64 // numbers of batches
	flying        *Batch // nil: all are written
	savedIndex    msg.Index
	asked         bool // RequestBatch was called
	wanted        bool // rows wait for a batch to leave memory

	// The changes that no batch has.
	changed     []*instance
	unsaved     int // bytes of their records
	cost        int // of their rows at the next start
	attempts    []msg.Fingerprint
	deadLetters []msg.InvocationID
	acked       []msg.MessageID
	settings    []msg.Header
	sent        []msg.Number // by destination: the last message that batches know
	headChanged bool         // although there is no record

	deleted []*instance // whose rows are deleted; they leave memory when no page is loading

	sweepFrom string // the next key of the pass that deletes expired answers; empty: there is no pass
}

// Batch has the changed rows of a partition. The caller writes it when the log is durable at Index, and then
// calls Partition.Written.
type Batch struct {
	Index msg.Index
	Bytes int
	Asked bool // by RequestBatch

	changes   []rows.Change
	purges    viewrows.Purges
	instances []*instance
	spill     func([]rows.Change) error // writes changes early; nil: never

	sweepFrom string
	isExpired func(row []byte) bool
}

const (
	// A batch is made at this many changed rows, or bytes of records. It takes about half a millisecond.
	batchRows  = 512
	batchBytes = 512 << 10
	// stallBatches is the number of batches that may be unsaved before new work waits.
	stallBatches = 4
	// viewRowsPerRow is the number of rows of views that a batch writes in the time of an instance.
	viewRowsPerRow = 4
	// sweepRows is the number of answers that one batch examines, in about a millisecond.
	sweepRows = 2048
)

// The cost of a changed row at the next start, in bytes of the log that take as long.
const (
	newRowCost    = 128
	storedRowCost = 1024
	// A row that was loaded from a large store is in a file that no other read has opened.
	coldRowCost = 6 << 10
	largeStore  = 250_000 // entities and open runs
	// stallCost bounds the time of a start while the store is behind.
	stallCost = 1 << 20
)

// noteRecord notes the rows that a record has changed. The answers note their own.
func (p *Partition) noteRecord(r *msg.Record) {
	c := p.cache
	c.unsaved += 64 + r.Size()
	if i := p.instances.get(r.Instance); i != nil && i.index > 0 && (i.index == r.Index || i.touched == r.Time) {
		p.markChanged(i)
		i.row.noteParts(r)
		p.resize(i)
	}
	if r.Accepted != nil {
		i := p.instances.get(r.Accepted.Target)
		p.markChanged(i)
		i.row.noteAccepted(r)
		p.resize(i)
	}
	for _, a := range r.Attempts {
		c.attempts = append(c.attempts, a.Input)
	}
	for n := range r.DeadLetters {
		c.deadLetters = append(c.deadLetters, r.DeadLetters[n].ID)
	}
	c.deadLetters, c.settings = append(c.deadLetters, r.Discarded...), append(c.settings, r.Views...)
	for _, id := range r.Acked {
		if id.Number <= c.sent[id.Destination] {
			c.acked = append(c.acked, id)
		}
	}
}

// markChanged adds an instance to the next batch.
func (p *Partition) markChanged(i *instance) {
	c := p.cache
	if i.row == nil {
		i.row = new(row)
		c.clock.Push(&i.row.link, i)
	}
	if i.unsaved {
		return
	}
	i.unsaved, c.changed = true, append(c.changed, i)
	if p.out != nil {
		cost := p.costOf(i.row)
		p.out.Cost, c.cost = p.out.Cost+cost, c.cost+cost
	}
}

func (p *Partition) costOf(r *row) int {
	switch {
	case !r.stored:
		return newRowCost
	case r.last == 0 && (p.stats.Entities+p.stats.Workflows)*p.config.Partitions >= largeStore:
		return coldRowCost
	default:
		return storedRowCost
	}
}

// hasUnsaved reports whether the changes that no batch has would fill a number of batches.
func (p *Partition) hasUnsaved(batches int) bool {
	c := p.cache
	return c.unsaved >= batches*batchBytes || max(len(c.changed)+p.answers.Changed(), c.views.Changed()/viewRowsPerRow) >= batches*batchRows
}

func (p *Partition) wantsBatch() bool {
	c := p.cache
	return c.asked || c.wanted || c.sweepFrom != "" || p.hasUnsaved(1)
}

// RequestBatch lets one of the next ticks make a batch, also if nothing has changed. Crowded says that the
// disk is full: answers are then kept only for Limits.RetentionMin.
func (p *Partition) RequestBatch(crowded bool) {
	c := p.cache
	c.asked, c.tending, c.crowded = true, true, c.crowded || crowded
}

// pruneCrowded deletes the answers that are older than Limits.RetentionMin. It writes a record of its own, because
// there may be no other one while the disk is full.
func (p *Partition) pruneCrowded() {
	p.cache.crowded = false
	if upTo := p.answers.Prunable(p.now, true); upTo > 0 {
		r := p.record(msg.RecordStep)
		r.Pruned = upTo
		p.commit(r)
	}
}

// save returns the next batch.
func (p *Partition) save() *Batch {
	c := p.cache
	b := &Batch{Index: p.index, Asked: c.asked, instances: c.changed}
	if c.sweepFrom == "" && p.answers.BeginSweep() {
		c.sweepFrom, c.headChanged = c.keys.Table(rows.TableAnswer), true
	}
	if c.sweepFrom != "" {
		b.sweepFrom, b.isExpired = c.sweepFrom, p.answers.Sweeper()
	}
	b.changes = make([]rows.Change, 0, 2*(len(c.changed)+p.answers.Changed())+1)
	for _, i := range c.changed {
		p.saveRows(b, i)
	}
	p.saveTables(b)
	p.forgetLoads(b)
	p.stats.Batches++
	c.flying, c.next, c.changed, c.unsaved, c.cost, c.asked, c.wanted = b, c.next+1, nil, 0, 0, false, false
	return b
}

// spillBytes is the size at which a batch with spill writes its changes.
const spillBytes = 1 << 20

// set adds the change of a row. A nil value deletes it.
func (b *Batch) set(key string, value []byte) {
	b.changes = append(b.changes, rows.Change{Key: key, Value: value})
	if b.Bytes += len(key) + len(value); b.spill != nil && b.Bytes >= spillBytes {
		rows.Must(b.spill(b.changes))
		b.changes, b.Bytes = nil, 0
	}
}

func (b *Batch) clear(prefix string) {
	b.changes = append(b.changes, rows.Change{Key: prefix, Before: rows.End(prefix)})
}

// saveRows adds the changed rows of an instance to a batch.
func (p *Partition) saveRows(b *Batch, i *instance) {
	c, r := p.cache, i.row
	for _, prefix := range r.cleared {
		if !invariant.Mutated(invariant.KeepClearedRows) {
			b.clear(prefix)
		}
	}
	r.cleared, r.last, i.unsaved = nil, c.next, false
	for _, f := range i.fields {
		if f.Rows != nil {
			f.Save(b.set)
		} else if f.Bytes+f.Len() > c.RowBytes {
			f.SaveAll(c.keys.Field(i.ref, f.Name), b.set)
		}
	}
	p.saveParts(b, i)
	p.saveDue(b, i)
	if i.hasUnsavedUse() {
		r.used = i.owned.used
	}
	p.resize(i)
	exists := !p.isEmpty(i)
	if exists {
		b.set(c.keys.Of(rows.TableInstance, i.ref), p.encodeRow(i))
	} else if r.stored {
		b.set(c.keys.Of(rows.TableInstance, i.ref), nil)
	}
	r.stored = exists
}

// isEmpty reports whether an instance has nothing durable.
func (p *Partition) isEmpty(i *instance) bool {
	return !i.exists && len(i.fields) == 0 && !p.locks.Has(i.ref) && !i.hasTickets() &&
		(i.owned == nil || i.owned.inbox.Len()+i.owned.reminders.Len()+i.owned.tasks.Len() == 0 && i.owned.workflow == nil)
}

// saveParts adds the parts of an instance to a batch if they have rows of their own.
func (p *Partition) saveParts(b *Batch, i *instance) {
	r := i.row
	if r.partBytes = i.sizeOfParts(); r.split == nil && r.partBytes <= p.cache.RowBytes {
		return
	}
	prefix := p.cache.keys.Of(rows.TablePart, i.ref)
	if r.split != nil && !r.split.all && r.partBytes > 0 {
		slices.SortFunc(r.split.changed, func(x, y part) int {
			return cmp.Or(cmp.Compare(x.sort, y.sort), x.name.Compare(y.name), strings.Compare(x.reminder, y.reminder))
		})
		for _, x := range slices.Compact(r.split.changed) {
			b.set(x.key(prefix), p.appendPart(nil, i, x))
		}
		r.split.changed = nil
		return
	}
	if r.split != nil {
		b.clear(prefix)
	}
	if r.split = nil; r.partBytes > p.cache.RowBytes {
		r.split = new(split)
		for x := range i.allParts() {
			b.set(x.key(prefix), p.appendPart(nil, i, x))
		}
	}
}

// saveTables adds the changed answers and the head to a batch.
func (p *Partition) saveTables(b *Batch) {
	c := p.cache
	p.answers.SaveRows(func(k answers.Key, value []byte) { b.set(c.keys.Answer(k), value) })
	for _, f := range c.attempts {
		b.set(c.keys.Head(rows.HeadAttempt, string(f[:])), p.attempts.SaveOne(sliceAttempt, f))
	}
	for _, id := range c.deadLetters {
		var value []byte
		if d := p.deadLetters.Find(id); d != nil {
			value = msg.AppendDeadLetterField(nil, sliceDeadLetter, d)
		}
		b.set(c.keys.Head(rows.HeadDeadLetter, string(id[:])), value)
	}
	b.purges = c.views.Save(b.set)
	for _, s := range c.settings {
		var value []byte
		if s.Value != "" {
			value = msg.AppendHeaderField(nil, sliceView, &s)
		}
		b.set(c.keys.Head(rows.HeadView, s.Name), value)
	}
	for _, id := range c.acked {
		b.set(c.keys.Message(id.Destination, id.Number), nil)
	}
	for to := range c.sent {
		box := &p.channels.Outboxes[to]
		for n := max(c.sent[to], box.Base) + 1; n <= box.Next; n++ {
			if m := box.Get(n); m != nil {
				b.set(c.keys.Message(msg.Partition(to), n), msg.AppendMessageField(nil, sliceMessage, m))
			}
		}
		c.sent[to] = box.Next
	}
	if len(b.changes) > 0 || c.headChanged || p.index > c.savedIndex {
		b.set(c.keys.Table(rows.TableHead), p.saveTotals(p.answers.SaveHead(p.saveHead(nil, p.index), sliceAnswers)))
	}
	c.attempts, c.deadLetters, c.acked, c.settings, c.headChanged, c.savedIndex = nil, nil, nil, nil, false, p.index
}

// saveTotals appends the counters of all instances, and the state of the passes.
func (p *Partition) saveTotals(b []byte) []byte {
	b, mark := msg.OpenMessage(b, sliceTotals, 64)
	for n, total := range p.totals() {
		b = msg.AppendUvarintField(b, msg.FieldNumber(n+1), uint64(*total))
	}
	b = msg.AppendStringField(b, 6, p.cache.sweepFrom)
	b = msg.AppendStringField(b, 7, p.cache.reviewFrom)
	for _, l := range p.cache.lifetimes {
		b = l.append(b, 8)
	}
	return msg.CloseMessage(b, mark)
}

// totals returns the counters that include the instances which are not in memory.
func (p *Partition) totals() [5]*int {
	return [...]*int{&p.stats.Entities, &p.stats.Workflows, &p.stats.Tasks, &p.stats.Tickets, &p.inboxes.bytes}
}

// headOfRows reads a field of the head that no checkpoint has.
func (l *loader) headOfRows() {
	switch {
	case l.p.cache == nil:
		l.Unknown()
	case l.Field() == sliceView:
		l.Fail(l.p.setView(l.Header(), false))
	case l.Field() == sliceAnswers:
		l.p.answers.LoadHead(&l.Decoder)
	default:
		l.totals()
	}
}

// totals reads the field that saveTotals has written.
func (l *loader) totals() {
	c, totals, d := l.p.cache, l.p.totals(), l.Sub("totals")
	for d.Next() {
		switch n := d.Field(); n {
		case 1, 2, 3, 4, 5:
			*totals[n-1] = int(d.Uvarint())
		case 6:
			c.sweepFrom = d.Text()
		case 7:
			c.reviewFrom = d.Text()
		case 8:
			c.lifetimes = append(c.lifetimes, decodeLifetime(&d))
		default:
			d.Unknown()
		}
	}
	l.Fail(d.Err())
}

// Write writes the batch. First it deletes some expired answers. No newer ones can have taken their place
// meanwhile, because only batches write rows, one after the other.
func (b *Batch) Write(source rows.Reader, write func([]rows.Change) error) error {
	if err := b.purges.Write(source, write); err != nil {
		return err
	}
	var expired []rows.Change
	if from, seen := b.sweepFrom, 0; from != "" {
		b.sweepFrom = ""
		_ = source.Scan(from, rows.End(from[:rows.TableBytes]), func(key, value []byte) bool { // the store reports damage, and the next pass tries again
			if seen++; seen > sweepRows {
				b.sweepFrom = string(key)
			} else if b.isExpired(value) {
				expired = append(expired, rows.Change{Key: string(key)})
			}
			return b.sweepFrom == ""
		})
	}
	if len(expired) > 0 {
		b.changes = append(expired, b.changes...)
	}
	if len(b.changes) == 0 {
		return nil
	}
	return write(b.changes)
}

// Written notes that the last batch is written. Its rows may leave memory now.
func (p *Partition) Written() {
	c := p.cache
	b := c.flying
	c.flying, c.written, c.snapshot, c.tending = nil, c.written+1, nil, true
	c.headChanged = c.headChanged || c.sweepFrom != b.sweepFrom
	c.sweepFrom = b.sweepFrom
	p.answers.Written()
	c.views.Written()
	keep := p.keptBytes()
	for _, i := range b.instances {
		switch {
		case !i.row.link.Listed():
		case !i.row.stored:
			c.deleted = append(c.deleted, i)
		case len(i.fields) > 0 && p.usedBytes() > keep:
			p.shed(i, keep)
		}
	}
	p.dropDeleted()
}

// dropDeleted takes deleted instances out of memory, unless a page may still have their old rows.
func (p *Partition) dropDeleted() {
	c := p.cache
	if c.page != nil {
		return
	}
	for _, i := range c.deleted {
		if r := i.row; r.link.Listed() && !r.stored && !i.unsaved && r.last <= c.written && i.live == nil && (i.owned == nil || !i.owned.asleep) {
			p.drop(i)
		}
	}
	c.deleted = nil
}

// WriteRows writes all state of a partition without Config.Rows as rows, after Load and Apply. The partition
// is of no use afterwards. Sizes has no Source.
func (p *Partition) WriteRows(sizes Rows, write func([]rows.Change) error) (err error) {
	defer rows.Catch(&err)
	p.config.Rows, p.now = sizes, p.time
	c, b := newCache(p), &Batch{spill: write}
	p.cache, c.whole, c.headChanged, c.lifetimes = c, true, true, p.lifetimes()
	p.useAnswerRows(true)
	save := func(i *instance) bool {
		if i.index > 0 {
			i.row, i.fields = new(row), i.fields[i.viewFields():]
			p.saveRows(b, i)
		}
		return true
	}
	p.instances.order.Scan(save)
	p.archive.After(msg.Ref{}, func(r *archive.Run) bool {
		i := p.readRun(r)
		i.kind = p.kinds[i.ref.Kind]
		p.archive.FreeRun(r)
		return save(i)
	})
	p.noteTables()
	p.saveTables(b)
	return b.Write(nil, write)
}

// noteTables adds all attempts and dead letters to the next batch.
func (p *Partition) noteTables() {
	c := p.cache
	for _, f := range p.attempts.Keys() {
		c.attempts = append(c.attempts, msg.Fingerprint([]byte(f)))
	}
	for _, d := range p.deadLetters.Values() {
		c.deadLetters = append(c.deadLetters, d.ID)
	}
}
