package engine

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// indexer computes the rows of views for instances (docs/design/views.md#rows-belong-to-their-instances). Package views has the indexes.
//
// Invariants:
//
//  1. A record that changes a source has its rows, by all present indexes. So a fold calls no index.
//  2. Other sources have those rows, too, unless a running build has not passed them (view_build.go).
//  3. The sorted rows are those in the hidden maps of the instances.
type indexer struct {
	config *Config
	report func(source msg.Ref, view, reason string)

	supplied []msg.Change // by the turn whose record is the next one
	reported bool         // a source that could not be indexed
}

// supply sets the rows that a turn has computed for the next record. Commit removes them.
func (d *indexer) supply(rows []msg.Change) { d.supplied = rows }

// viewFields returns the number of hidden maps, which are the first fields.
func (i *instance) viewFields() (count int) {
	for count < len(i.fields) && strings.HasPrefix(i.fields[count].Name, view.FieldPrefix) {
		count++
	}
	return count
}

// changesState reports whether a change is not one of a hidden map.
func changesState(c msg.Change) bool { return !strings.HasPrefix(c.Field, view.FieldPrefix) }

// foldIndexed is fold for a record about a kind with indexes. It adds the changes of their rows to the record.
func (p *Partition) foldIndexed(r *msg.Record, indexes []*view.Index) {
	var before *msg.Workflow
	if i := p.instances.get(r.Instance); i != nil {
		before = i.workflow()
	}

	p.fold(r)
	i, own := p.instances.get(r.Instance), r.Changes
	if i == nil || i.kind == nil || (!slices.ContainsFunc(own, changesState) && r.Workflow == nil) {
		return
	}

	for _, x := range indexes {
		if !strings.HasPrefix(i.ref.Key, x.Prefix) {
			continue
		}
		for _, c := range p.indexer.rowsAfter(make([]msg.Change, 0, 1), x, i, own, before) {
			if f := i.fieldNamed(c.Field); f != nil && c.Kind != msg.ChangeClear {
				p.cache.fillEntry(f, c.Key)
			}
			if !i.hasRows(&c) {
				r.Changes = append(r.Changes, c)
				p.cache.noteUnsaved(len(c.Value))
				folding{p, i, r}.applyChange(&c)
			}
		}
	}
	p.cache.resize(i)
}

// rowsAfter returns the rows of the sources that a record has changed, in the memory of an empty list. Before is the earlier header.
func (d *indexer) rowsAfter(list []msg.Change, x *view.Index, i *instance, own []msg.Change, before *msg.Workflow) []msg.Change {
	var keys []string
	switch {
	case i.kind.isWorkflow():
		if isSameForIndex(before, i.workflow()) {
			return nil
		}
	case !i.exists:
		return nil
	case x.Field != "" && before == nil: // otherwise an initialiser has made all entries
		for n := range own {
			if c := &own[n]; i.isSourceOf(x, c.Field) && c.Kind == msg.ChangeClear {
				list = []msg.Change{{Kind: msg.ChangeClear, Field: view.FieldPrefix + x.View}}
			} else if i.isSourceOf(x, c.Field) {
				keys = append(keys, c.Key)
			}
		}
		slices.Sort(keys)
		if keys == nil {
			return list
		}
		keys = slices.Compact(keys)
	}

	// The index is called only if no rows were supplied for this view.
	cleared := len(list)
	for _, c := range d.supplied {
		if name, _ := view.Of(c.Field); name == x.View {
			list = append(list, c)
		}
	}
	if len(list) > cleared {
		return list
	}
	return append(list, d.callIndex(i, &view.Call{Index: x, Keys: keys}).Changes...)
}

// isSourceOf reports whether an index is over the entries of a field. An exact match precedes one in another case.
func (i *instance) isSourceOf(x *view.Index, name string) bool {
	return name == x.Field || (x.AnyCase && strings.EqualFold(name, x.Field) && i.fieldNamed(x.Field) == nil)
}

// isSameForIndex reports whether an index sees no difference between two headers, which may be nil.
func isSameForIndex(a, b *msg.Workflow) bool {
	if a == nil || b == nil || invariant.Mutated(invariant.IndexOnlyStarts) {
		return (a == nil) == (b == nil)
	}
	if a == b {
		return true
	}
	return a.Run == b.Run && a.ShownStatus() == b.ShownStatus() && a.Tombstone == b.Tombstone && a.Due == b.Due &&
		a.StartedAt == b.StartedAt && a.EndedAt == b.EndedAt && slices.Equal(a.Attributes, b.Attributes)
}

// callIndex calls an index for an instance. A source that fails gets a row that says so.
func (d *indexer) callIndex(i *instance, call *view.Call) (result view.Result) {
	x, w := call.Index, i.workflow()
	call.Ref = i.ref
	switch {
	case i.kind.isWorkflow() && w != nil && !w.Tombstone:
		start, _ := i.firstDelivery()
		call.Run, call.Input = w, start.Payload
	case i.exists:
		call.State = i.snapshot()
	default:
		return view.Result{Changes: []msg.Change{{Kind: msg.ChangeClear, Field: view.FieldPrefix + x.View}}}
	}

	result = d.config.Index(call)
	rows.Must(field.FailureOf(call.State.Fields))

	if size := (&msg.Outcome{Changes: result.Changes}).Size(); size > d.config.Limits.RecordBytesMax {
		if count := len(result.Changes); count == 1 {
			call.Keys = []string{result.Changes[0].Key}
		} else if call.Limit > 1 { // a slice of a build takes fewer entries
			call.Limit /= 2
			return d.callIndex(i, call)
		}
		result.Err = fmt.Errorf("the rows have %d bytes, the limit is %d: put less into their values", size, d.config.Limits.RecordBytesMax)
	}

	if result.Err != nil {
		result.Changes = nil
		if call.Keys == nil {
			call.Keys = []string{call.From}
		}
		for _, key := range call.Keys {
			result.Changes = append(result.Changes, x.Failed(key, result.Err))
		}
	}

	// Only the first failure is reported. Each of the others still has its row.
	for n := 0; n < len(result.Changes) && !d.reported; n++ {
		if reason := view.Failure(&result.Changes[n]); reason != "" {
			d.reported = true
			d.report(i.ref, x.View, reason)
		}
	}
	return result
}

// hasRows reports whether a change of a hidden map changes nothing. It may wait for the store.
func (i *instance) hasRows(c *msg.Change) bool {
	f := i.fieldNamed(c.Field)
	if f == nil || c.Kind == msg.ChangeClear {
		return f == nil && c.Kind != msg.ChangePut
	}
	known, _ := f.Entries.Get(c.Key)
	if f.Lacks(c.Key) {
		known, _ = field.ViewOf([]*field.Field{f}).Entry(f.Name, c.Key)
	}
	return bytes.Equal(known, c.Value)
}

// replaceRows changes the sorted rows before an entry of a map changes, which is in memory. A nil value removes it.
func (f folding) replaceRows(of *field.Field, key string, value []byte) {
	if name, ok := view.Of(of.Name); ok && f.p.cache != nil {
		old, _ := of.Entries.Get(key)
		f.p.indexes.Rows().Replace(name, f.i.ref, key, old, value)
	}
}

// clearRows deletes the sorted rows of a field before it is deleted. It may be nil.
func (f folding) clearRows(of *field.Field) {
	if of == nil || f.p.cache == nil || invariant.Mutated(invariant.KeepViewRows) {
		return
	}
	if name, ok := view.Of(of.Name); ok {
		of = f.p.cache.shedLarge(f.i, of) // the writer of the batch finds the saved entries, so that the step is short
		of.Entries.Scan(func(key string, _ []byte) bool { f.replaceRows(of, key, nil); return true })
		if of.IsPartial() {
			f.p.indexes.Rows().Purge(name, f.i.ref, of.Rows.Prefix)
			f.p.cache.wantBatch()
		}
	}
}

// rebuildInstance returns the rows of some sources of an instance. It first deletes rows that may be of other sources.
// The index is nil if the build has none.
func (d *indexer) rebuildInstance(b *view.Build, x *view.Index, i *instance, entry string, limit int) view.Result {
	deletion := []msg.Change{{Kind: msg.ChangeClear, Field: view.FieldPrefix + b.View}}
	if x == nil || !strings.HasPrefix(i.ref.Key, x.Prefix) {
		return view.Result{Changes: deletion}
	}
	result := d.callIndex(i, &view.Call{Index: x, From: entry, Limit: limit})
	if f := i.fieldNamed(deletion[0].Field); f != nil && entry == "" && b.Running {
		if root, _ := f.Entries.Get(""); x.Field != "" || f.Len() > 1 || root == nil {
			result.Changes = append(deletion, result.Changes...)
		}
	}
	return result
}
