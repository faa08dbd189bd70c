package engine

import (
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/views"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// Refill writes a partition that never runs to the store of another deployment, without a program (docs/design/backups.md#transfers).
// Its methods panic with a rows.Failure if a read or a write fails.
//
// Invariants:
//
//  1. Due rows depend on the forms of kinds, which the rules have, and on lifetimes, which only a program has. So a
//     head has no lifetimes if Refill has changed an instance, and the first start reviews the due rows.
//  2. After Spill, memory has only the head, the instances with locks, and less than a number of other bytes.
type Refill struct {
	p     *Partition
	sizes Rows
	write func([]rows.Change) error
	kept  int // bytes that the last batch has left in memory
}

// Refill returns a Refill for a partition without kinds. Write changes the rows of target.Source.
func (p *Partition) Refill(target Rows, rules []msg.KindRule, write func([]rows.Change) error) *Refill {
	p.kinds = maps.Clone(p.kinds)
	for _, r := range rules {
		p.kinds[r.Kind] = newKind(msg.Kind{Name: r.Kind, Form: r.Form})
	}
	p.instances.order.Scan(func(i *instance) bool { i.kind = p.kinds[i.ref.Kind]; return true })
	return &Refill{p: p, sizes: target, write: write}
}

// Copy writes a recovered partition as it is. The partition is of no use afterwards.
func (f *Refill) Copy() {
	c, b := f.p.cache, &Batch{spill: f.write}
	if c == nil {
		f.sizes.Source = nil
		rows.Must(f.p.WriteRows(f.sizes, f.write))
		return
	}
	rows.Must(c.Source.Scan(c.keys.Table(0), c.keys.Table(0xff), func(key, value []byte) bool {
		b.set(string(key), append([]byte{}, value...))
		return true
	}))
	rows.Must(b.Write(nil, f.write))
	f.Finish()
}

// Begin prepares a partition of NewAfter, which has no instances and no answers yet, for Adopt and Spill. It gets the
// builds of views that all old partitions have finished.
func (f *Refill) Begin(old []*Partition) {
	p := f.p
	p.config.Rows = f.sizes
	p.cache = newCache(p)
	p.cache.whole = true
	p.cache.useAnswerRows(true)
	tables := make([]*views.Table, len(old))
	for n := range old {
		tables[n] = &old[n].indexes
		p.answers.Dropped = max(p.answers.Dropped, old[n].answers.Dropped) // any of them may have had a key of this one
	}
	p.cache.settings = append(p.indexes.DeclaredSettings(), p.indexes.Inherit(tables)...)
}

// Adopt adds an instance of another partition, with its state, reminders, workflow and tasks, but without its inbox.
// It copies the entries and items that are not in memory, and the rows of views.
func (f *Refill) Adopt(x Instance) {
	p := f.p
	i := x.i
	old := x.i.row
	b := &Batch{spill: f.write}
	i.fields = f.movingFields(i)
	i.kind = p.kinds[i.ref.Kind]
	i.view = nil
	i.row = nil
	i.unsaved = false

	for n, one := range i.fields {
		f.sortRows(i.ref, one, b)
		if one.IsPartial() {
			i.fields[n] = one.CopyTo(p.cache.keys.Field(i.ref, one.Name), p.cache, b.set)
		} else {
			one.Rows = nil
		}
	}
	rows.Must(b.Write(nil, f.write))

	x.join(p)
	p.cache.markChanged(i)
	if old != nil {
		// Keep the time of the last read, which has restarted the entity's idle TTL.
		i.row.used = old.used
	}
	i.row.partBytes = i.sizeOfParts()
	p.cache.resize(i)
	f.count(i)
}

// movingFields returns the fields of an instance, without the hidden maps of the views that are to be built again.
func (f *Refill) movingFields(i *instance) []*field.Field {
	return slices.DeleteFunc(slices.Clone(i.fields), func(one *field.Field) bool {
		name, isHidden := view.Of(one.Name)
		return isHidden && !f.p.indexes.HasBuild(name, i.ref.Kind)
	})
}

// sortRows adds the rows of a field to its view, if it is a hidden map. Those of a large one pass by the memory.
func (f *Refill) sortRows(of msg.Ref, one *field.Field, b *Batch) {
	name, isHidden := view.Of(one.Name)
	if !isHidden {
		return
	}
	table := f.p.indexes.Rows()
	entries := field.ViewOf([]*field.Field{one})
	entries.Entries(one.Name, func(source string, entry []byte) bool {
		if one.IsPartial() {
			table.Copy(name, of, source, entry, b.set)
		} else {
			table.Replace(name, of, source, nil, entry)
		}
		return true
	})
	rows.Must(field.FailureOf(entries))
}

// count adds an instance without an inbox to the totals.
func (f *Refill) count(i *instance) {
	p := f.p
	if i.exists {
		p.stats.Entities++
	}
	if w := i.workflow(); w != nil && !w.Status.Ended() {
		p.stats.Workflows++
	}
	if i.owned != nil {
		p.stats.Tasks += i.owned.tasks.Len()
		p.stats.Tickets += len(i.allTickets())
	}
}

// Spill writes the changes and empties the memory, if that has grown by more than some bytes.
func (f *Refill) Spill(above int) {
	p := f.p
	if p.cache.usedBytes()-f.kept <= above {
		return
	}
	for _, i := range f.save() {
		if i.row.link.Listed() && !p.locks.Has(i.ref) { // the table of locks would get them twice
			p.cache.whole = false
			p.cache.drop(i)
		}
	}
	for evicted := true; evicted; {
		evicted, _ = p.answers.Evict(p.cache.written)
	}
	f.kept = p.cache.usedBytes()
}

// Finish writes the rest, with all of Tables.
func (f *Refill) Finish() {
	f.p.cache.noteTables()
	f.save()
}

// save writes a batch, and returns its instances.
func (f *Refill) save() []*instance {
	p, c := f.p, f.p.cache
	p.now = p.time
	c.headChanged = true
	if len(c.changed) > 0 {
		// Only a program knows the lifetimes. Without them, the first start reviews the due rows.
		c.lifetimes = nil
	}

	b := p.cache.save()
	rows.Must(b.Write(c.Source, f.write))
	p.Written()
	return b.instances
}

// Answers yields the answers that a request can find.
func (p *Partition) Answers(yield func(*answers.Entry) bool) { p.allAnswers(yield) }

// CountRows reads all rows of a partition, and counts its entities and the runs that have not ended. It panics with
// a rows.Failure if a read fails.
func (p *Partition) CountRows() (entities, runs int) {
	c := p.cache
	for _, span := range [][2]byte{{0, rows.TableInstance}, {rows.TableInstance + 1, 0xff}} {
		rows.Must(c.Source.Scan(c.keys.Table(span[0]), c.keys.Table(span[1]), func(_, _ []byte) bool { return true }))
	}
	p.Survey(func(h *Held) {
		if h.Exists {
			entities++
		}
		if h.Running {
			runs++
		}
	})
	return entities, runs
}
