package engine

import (
	"cmp"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/channel"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/viewrows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file writes the changed rows of a partition in batches, and lets a compaction delete the data that is no longer needed.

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
	changed         []*instance
	unsaved         int // bytes of their records
	cost            int // of their rows at the next start
	changedAttempts []msg.Fingerprint
	acked           []msg.MessageID
	settings        []msg.Header
	sent            []msg.Number // by destination: the last message that batches know
	headChanged     bool         // although there is no record

	deleted []*instance // whose rows are deleted; they leave memory when no page is loading

	scratch, spare []byte // see storedRow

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
	// A partition that holds too much makes a batch when its records reach the pressedPart of its memory, and have
	// pressedBytesMin, beside which the head of a batch costs little.
	pressedPart     = 4
	pressedBytesMin = 32 << 10
	// pressedRowsMin keeps one busy or wide instance, which would not leave anyway, from holding up other keys.
	pressedRowsMin = 8
	// viewRowsPerRow is the number of rows of views that a batch writes in the time of an instance.
	viewRowsPerRow = 4
	// discardedBytes is the memory that a discarded dead letter takes until its batch is written.
	discardedBytes = 128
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

// noteRecord notes the rows that a record has changed. The answers and the dead letters note their own. Its instance may be nil.
func (c *cache) noteRecord(r *msg.Record, i *instance) {
	c.unsaved += 64 + r.Size()
	if i != nil && i.index > 0 && (i.index == r.Index || i.touched == r.Time) {
		c.markChanged(i)
		i.row.noteParts(r)
		c.resize(i)
		if r.Workflow != nil {
			c.noteFailedJournal(i)
		}
		if len(r.Remind)+len(r.Tasks)+len(r.Outbox) >= batchRows && i.isContinuing() {
			// Its rows fill a batch. The run then waits for the store, so that it stalls no other key.
			c.unsaved = max(c.unsaved, batchBytes)
		}
	}

	if r.Accepted != nil {
		i := c.instances.get(r.Accepted.Target)
		c.markChanged(i)
		i.row.noteAccepted(r)
		c.resize(i)
	}

	for _, a := range r.Attempts {
		c.changedAttempts = append(c.changedAttempts, a.Input)
	}
	for n := range r.DeadLetters {
		c.unsaved += len(r.DeadLetters[n].State.Body)
	}
	if len(r.Discarded)+len(r.Views) > 0 {
		c.unsaved += discardedBytes * len(r.Discarded)
		c.settings = append(c.settings, r.Views...)
	}

	// Only a message that a batch has stored has a row to delete.
	for _, id := range r.Acked {
		if id.Number <= c.sent[id.Destination] {
			c.acked = append(c.acked, id)
		}
	}
}

// noteUnsaved counts bytes that were added to a record after noteRecord.
func (c *cache) noteUnsaved(bytes int) { c.unsaved += bytes }

// markChanged adds an instance to the next batch.
func (c *cache) markChanged(i *instance) {
	if i.row == nil {
		i.row = new(row)
		c.clock.Push(&i.row.link, i)
	}
	if i.unsaved {
		return
	}
	i.unsaved = true
	c.changed = append(c.changed, i)
	if c.out != nil {
		cost := c.costOf(i.row)
		c.out.Cost += cost
		c.cost += cost
	}
}

func (c *cache) costOf(r *row) int {
	switch {
	case !r.stored:
		return newRowCost
	case r.last == 0 && (c.stats.Entities+c.stats.Workflows)*c.config.Partitions >= largeStore:
		return coldRowCost
	default:
		return storedRowCost
	}
}

// hasUnsaved reports whether the changes that no batch has would fill a number of batches.
func (c *cache) hasUnsaved(batches int) bool {
	return c.unsaved >= batches*batchBytes || max(len(c.changed)+c.answers.Changed(), c.views.Changed()/viewRowsPerRow) >= batches*batchRows
}

func (c *cache) wantsBatch() bool {
	return c.asked || c.wanted || c.sweepFrom != "" || c.hasUnsaved(1)
}

// wantBatch lets this step make a batch, or the first one after the last batch is written.
func (c *cache) wantBatch() { c.wanted, c.tending = true, true }

// RequestBatch lets one of the next ticks make a batch, also if nothing has changed. Crowded says that the
// disk is full: a record then deletes the expired answers.
func (p *Partition) RequestBatch(crowded bool) {
	c := p.cache
	c.asked = true
	c.tending = true
	c.crowded = c.crowded || crowded
}

// save returns the next batch.
func (c *cache) save() *Batch {
	b := &Batch{Index: c.index, Asked: c.asked, instances: c.changed}
	if c.sweepFrom == "" && c.answers.BeginSweep() {
		c.sweepFrom = c.keys.Table(rows.TableAnswer)
		c.headChanged = true
	}
	if c.sweepFrom != "" {
		b.sweepFrom = c.sweepFrom
		b.isExpired = c.answers.Sweeper()
	}

	b.changes = make([]rows.Change, 0, c.estimateRows())
	for _, i := range c.changed {
		c.saveRows(b, i)
	}
	c.scratch, c.spare = nil, nil // each partition would keep its largest row
	c.saveTables(b)
	c.held.ForgetLoads(b.changes)

	c.stats.Batches++
	c.flying = b
	c.next++
	c.changed = nil
	c.unsaved = 0
	c.cost = 0
	c.asked = false
	c.wanted = false
	return b
}

// estimateRows returns about the number of rows of the next batch.
func (c *cache) estimateRows() int {
	count := 2*(len(c.changed)+c.answers.Changed()) + len(c.acked) + 1
	for _, i := range c.changed {
		if i.workflow() != nil {
			count++
		}
		if s := i.row.split; s != nil {
			count += len(s.changed)
		}
	}
	for to, sent := range c.sent {
		box := &c.channels.Outboxes[to]
		count += int(box.Next - min(max(sent, box.Base), box.Next))
	}
	return count + count/8 // entries, items and due rows
}

// spillBytes is the size at which a batch with spill writes its changes.
const spillBytes = 1 << 20

// set adds the change of a row. A nil value deletes it.
func (b *Batch) set(key string, value []byte) { b.add(rows.Change{Key: key, Value: value}) }

func (b *Batch) add(change rows.Change) {
	b.changes = append(b.changes, change)
	b.Bytes += len(change.Key) + len(change.Value)
	if b.spill != nil && b.Bytes >= spillBytes {
		rows.Must(b.spill(b.changes))
		b.changes, b.Bytes = nil, 0
	}
}

func (b *Batch) clear(prefix string) {
	b.changes = append(b.changes, rows.Change{Key: prefix, Before: rows.End(prefix)})
}

// saveRows adds the changed rows of an instance to a batch.
func (c *cache) saveRows(b *Batch, i *instance) {
	r := i.row
	if r.rare != nil {
		for _, prefix := range r.rare.cleared {
			if !invariant.Mutated(invariant.KeepClearedRows) {
				b.clear(prefix)
			}
		}
		r.rare.cleared = nil
	}
	r.last = c.next
	i.unsaved = false

	packs, room := c.packs(i), c.RowBytes
	if packs {
		room *= packedRows
	}
	for _, f := range i.fields {
		if f.Rows != nil {
			f.Save(b.set)
		} else if f.Bytes+f.Len() > room {
			f.SaveAll(c.keys.Field(i.ref, f.Name), b.set)
		}
	}

	c.saveParts(b, i)
	c.saveDue(b, i)
	c.saveListing(b, i)
	c.saveOpen(b, i)
	if i.hasUnsavedUse() {
		r.used = i.owned.used
	}
	c.resize(i)

	exists := !i.isEmpty(c.locks)
	if exists {
		b.add(rows.Change{Key: c.keys.Of(rows.TableInstance, i.ref), Value: c.storedRow(i, packs), History: packs})
	} else if r.stored {
		b.set(c.keys.Of(rows.TableInstance, i.ref), nil)
	}
	r.stored = exists
}

// saveParts adds the parts of an instance to a batch if they have rows of their own.
func (c *cache) saveParts(b *Batch, i *instance) {
	r := i.row
	if !i.isWidening() {
		r.partBytes = i.sizeOfParts()
	}
	if r.split == nil && r.partBytes <= c.RowBytes {
		return
	}

	prefix := c.keys.Of(rows.TablePart, i.ref)
	if r.split != nil && !r.split.all && r.partBytes > 0 {
		slices.SortFunc(r.split.changed, func(x, y part) int {
			return cmp.Or(cmp.Compare(x.sort, y.sort), x.name.Compare(y.name), strings.Compare(x.reminder, y.reminder))
		})
		for _, x := range slices.Compact(r.split.changed) {
			b.set(x.key(prefix), c.appendPart(nil, i, x))
		}
		r.split.changed = nil
		return
	}

	// Write all parts anew. If they have become small enough, they return to the row of the instance.
	if r.split != nil {
		b.clear(prefix)
	}
	r.split = nil
	if r.partBytes > c.RowBytes {
		r.split = new(split)
		for x := range i.allParts() {
			b.set(x.key(prefix), c.appendPart(nil, i, x))
		}
	}
}

// saveTables adds the changed answers and the head to a batch.
func (c *cache) saveTables(b *Batch) {
	c.answers.SaveRows(func(k answers.Key, value []byte) { b.set(c.keys.Answer(k), value) })
	for _, f := range c.changedAttempts {
		b.set(c.keys.Head(rows.HeadAttempt, string(f[:])), c.attempts.SaveOne(sliceAttempt, f))
	}

	c.deadLetters.SaveRows(b.set, b.clear)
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
		box := &c.channels.Outboxes[to]
		for n := max(c.sent[to], box.Base) + 1; n <= box.Next; n++ {
			if m := box.Get(n); m != nil {
				b.set(c.keys.Message(msg.Partition(to), n), msg.AppendMessageField(nil, sliceMessage, m))
			}
		}
		c.sent[to] = box.Next
	}

	if len(b.changes) > 0 || c.headChanged || c.index > c.savedIndex {
		b.set(c.keys.Table(rows.TableHead), c.saveTotals(c.answers.SaveHead(c.saveHead(nil, c.index), sliceAnswers)))
	}

	c.changedAttempts = nil
	c.acked = nil
	c.settings = nil
	c.headChanged = false
	c.savedIndex = c.index
}

// totalsRunIndex is the field of the totals that has the groups of the index of runs.
const totalsRunIndex msg.FieldNumber = 1200

// saveTotals appends the counters of all instances, and the state of the passes.
func (c *cache) saveTotals(b []byte) []byte {
	b, mark := msg.OpenMessage(b, sliceTotals, 64)
	for n, total := range c.totals() {
		b = msg.AppendUvarintField(b, msg.FieldNumber(n+1), uint64(*total))
	}
	b = msg.AppendStringField(b, 6, c.sweepFrom)
	b = msg.AppendStringField(b, 7, c.reviewFrom)
	for _, l := range c.lifetimes {
		b = l.append(b, 8)
	}
	b = msg.AppendBoolField(b, 1170, c.deadLetters.IsSpilled())
	b = c.runIndex.Append(b, totalsRunIndex)
	b = c.openIndex.Append(b, totalsOpenIndex)
	return msg.CloseMessage(b, mark)
}

// totals returns the counters that include the instances which are not in memory.
func (c *cache) totals() [5]*int {
	return [...]*int{&c.stats.Entities, &c.stats.Workflows, &c.stats.Tasks, &c.stats.Tickets, &c.inboxes.bytes}
}

// headOfRows reads a field of the head that no checkpoint has.
func (l *loader) headOfRows() {
	switch {
	case l.p.cache == nil:
		l.Unknown()
	case l.Field() == sliceView:
		l.Fail(l.p.indexes.Apply(l.Header(), false))
	case l.Field() == sliceAnswers:
		l.p.answers.LoadHead(&l.Decoder)
	default:
		l.totals()
	}
}

// totals reads the field that saveTotals has written.
func (l *loader) totals() {
	c := l.p.cache
	totals := c.totals()
	d := l.Sub("totals")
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
		case 1170:
			if d.Bool() {
				c.deadLetters.LoadSpilled()
			}
		case totalsRunIndex:
			c.runIndex.Load(&d)
		case totalsOpenIndex:
			c.openIndex.Load(&d)
		default:
			d.Unknown()
		}
	}
	l.Fail(d.Err())
	l.p.assumeTTLs(c.lifetimes)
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
			seen++
			if seen > sweepRows {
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
func (p *Partition) Written() { p.cache.noteWritten() }

func (c *cache) noteWritten() {
	b := c.flying
	c.flying = nil
	c.written++
	c.snapshot = nil
	c.tending = true
	c.headChanged = c.headChanged || c.sweepFrom != b.sweepFrom
	c.sweepFrom = b.sweepFrom
	c.answers.Written()
	c.views.Written()
	c.deadLetters.Written()

	keep := c.keptBytes()
	for _, i := range b.instances {
		if len(c.large) > 0 && i.row.link.Listed() && !i.unsaved && !c.isLarge(i.row.bytes) {
			c.noteLarge(i, false)
		}
		switch {
		case !i.row.link.Listed():
		case !i.row.stored:
			c.deleted = append(c.deleted, i)
		case c.evictionLists != nil && i.owned != nil && i.kind.isWorkflow():
			c.listForEviction(i)
		case c.evictionLists != nil && c.page == nil && i.onlyAwaitsRemotePermit():
			c.dropIfIdle(i)
		case len(i.fields) > 0 && c.usedBytes() > keep:
			c.shed(i, keep)
		}
	}
	c.dropDeleted()
}

// dropDeleted takes deleted instances out of memory, unless a page may still have their old rows.
func (c *cache) dropDeleted() {
	if c.page != nil {
		return
	}
	for _, i := range c.deleted {
		if r := i.row; r.link.Listed() && !r.stored && !i.unsaved && r.last <= c.written && i.live == nil && (i.owned == nil || !i.owned.asleep) {
			c.drop(i)
		}
	}
	c.deleted = nil
}

// WriteRows writes all state of a partition without Config.Rows as rows, after Load and Apply. The partition
// is of no use afterwards. Sizes has no Source.
func (p *Partition) WriteRows(sizes Rows, write func([]rows.Change) error) (err error) {
	defer rows.Catch(&err)

	p.config.Rows = sizes
	p.now = p.time
	c := newCache(p)
	b := &Batch{spill: write}
	p.cache = c
	c.whole = true
	c.headChanged = true
	c.lifetimes = c.wantedLifetimes()
	p.cache.useAnswerRows(true)

	p.instances.order.Scan(func(i *instance) bool {
		if i.index > 0 {
			i.row = new(row)
			i.fields = i.fields[i.viewFields():]
			p.cache.saveRows(b, i)
		}
		return true
	})

	p.cache.noteTables()
	p.cache.saveTables(b)
	return b.Write(nil, write)
}

// noteTables adds all attempts and dead letters to the next batch.
func (c *cache) noteTables() {
	for _, f := range c.attempts.Keys() {
		c.changedAttempts = append(c.changedAttempts, msg.Fingerprint([]byte(f)))
	}
	c.deadLetters.NoteAll()
}

// isBatchWaiting reports whether the next batch is full before the last one is written. The cache may be nil.
func (c *cache) isBatchWaiting() bool { return c != nil && c.flying != nil && c.hasUnsaved(1) }

// isStalled reports whether the store is so far behind that new work has to wait.
func (c *cache) isStalled() bool {
	return c.flying != nil && (c.hasUnsaved(stallBatches) || c.cost >= stallCost || c.isPressedByChanges())
}

// isPressedByChanges reports whether the partition holds too much, and much of that cannot leave before a batch has it.
// A batch copies its rows, so one that waited until all rows had changed would double the memory.
func (c *cache) isPressedByChanges() bool {
	if c.unsaved < pressedBytesMin || len(c.changed) < pressedRowsMin {
		return false
	}
	keep := c.Budget.Use(0)
	return c.unsaved >= keep/pressedPart && c.usedBytes() > keep
}

// RecordDeletions writes a record with the deletions that wait for one: acknowledged messages and expired answers.
// The record may be empty.
func (p *Partition) RecordDeletions(now msg.Time, out *Output) {
	p.beginStep(now, out)
	p.commit(p.record(msg.RecordAck))
	p.out = nil
}

// Remnants has the two places in which a partition keeps data that it no longer needs.
type Remnants struct {
	cache    *cache
	outboxes []channel.Outbox
}

// Remnants returns the expired answers and the outboxes of the partition.
func (p *Partition) Remnants() Remnants { return Remnants{p.cache, p.channels.Outboxes} }

// BeginSweep lets the next batches delete the rows of all expired answers. It reports false while a batch is
// not written.
func (r Remnants) BeginSweep() bool {
	c := r.cache
	if c.flying != nil {
		return false
	}
	c.sweepFrom = c.keys.Table(rows.TableAnswer)
	c.tending = true
	return true
}

// IsSweeping reports whether batches are deleting expired answers.
func (r Remnants) IsSweeping() bool { return r.cache.sweepFrom != "" }

// LastSent returns the number of the last message to each chosen partition, and 0 for the others.
func (r Remnants) LastSent(isChosen func(msg.Partition) bool) []msg.Number {
	last := make([]msg.Number, len(r.outboxes))
	for to := range last {
		if isChosen(msg.Partition(to)) {
			last[to] = r.outboxes[to].Next
		}
	}
	return last
}

// HasUnacknowledged reports whether an outbox has a message up to a result of LastSent.
func (r Remnants) HasUnacknowledged(last []msg.Number) bool {
	for to, number := range last {
		box := &r.outboxes[to]
		for n := box.Base + 1; n <= number; n++ {
			if box.Has(n) {
				return true
			}
		}
	}
	return false
}
