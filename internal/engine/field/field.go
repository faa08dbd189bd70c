package field

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/sorted"
)

// Field is a map or a list.
type Field struct {
	Name    string
	List    bool
	Entries *sorted.Bytes
	Items   [][]byte
	Bytes   int   // of the keys and values
	Rows    *Rows // nil: the field is stored with its instance
}

// Map returns an empty map.
func Map(name string) *Field {
	return &Field{Name: name, Entries: sorted.NewBytes()}
}

// List returns an empty list.
func List(name string) *Field { return &Field{Name: name, List: true} }

// Len returns the number of entries or items.
func (f *Field) Len() int {
	if f.IsPartial() {
		return f.Rows.length + f.Rows.first + len(f.Items)
	}
	if f.List {
		return len(f.Items)
	}
	return f.Entries.Len()
}

// Put sets an entry of a map.
func (f *Field) Put(key string, value []byte) {
	if r := f.Rows; r != nil && len(r.gaps) > 0 {
		r.gaps = r.gaps.without(r.Prefix + key)
	}
	if f.change(key); f.IsPartial() {
		f.replace(key, present(value))
		return
	}
	if old, found := f.Entries.Set(key, value); found {
		f.Bytes -= len(key) + len(old)
	}
	f.Bytes += len(key) + len(value)
}

// Remove deletes an entry of a map.
func (f *Field) Remove(key string) {
	if f.change(key); f.IsPartial() {
		f.replace(key, nil)
	} else if old, found := f.Entries.Delete(key); found {
		f.Bytes -= len(key) + len(old)
	}
}

// Append adds an item to a list.
func (f *Field) Append(item []byte) {
	f.Items = append(f.Items, item)
	if f.Bytes += len(item); f.IsPartial() {
		f.Rows.held += entryBytes + len(item)
	}
}

// SetItem replaces an item of a list that is never shed. It returns the key of the old item's row, if there is one.
func (f *Field) SetItem(index int, item []byte) (row string) {
	f.Bytes += len(item) - len(f.Items[index])
	f.Items = slices.Clone(f.Items) // views have the old ones
	f.Items[index] = item
	if f.Rows == nil || index >= f.Rows.saved {
		return ""
	}
	row = f.Rows.itemKey(index)
	f.change(row[len(f.Rows.Prefix):])
	return row
}

func (f *Field) change(key string) {
	if f.Rows != nil {
		f.Rows.changed, f.Rows.changes = append(f.Rows.changed, key), f.Rows.changes+1
	}
}

// copyInto makes f a copy of another field for a view.
func (f *Field) copyInto(v *View, of *Field) {
	*f = *of
	if f.Rows = nil; of.IsPartial() {
		if f.Rows = new(*of.Rows); v.stored == nil {
			v.stored = &stored{rows: f.Rows.source.Snapshot(), room: notesBytesMax}
		}
		f.Rows.gaps, f.Rows.notes = slices.Clone(of.Rows.gaps), &notes{of: of.Rows}
	}
	if f.List {
		f.Items = slices.Clip(f.Items)
	} else {
		f.Entries = f.Entries.Copy()
	}
}

// View shows fields as they were when it was made. One goroutine may read it while another
// one changes the fields.
type View struct {
	Fields []*Field
	stored *stored // nil: no field is partial
}

// ViewOf returns a view of fields, which must be sorted by name.
func ViewOf(fields []*Field) *View {
	if len(fields) == 1 { // one allocation for a workflow, which has only its journal
		v := new(struct {
			View
			one   [1]*Field
			field Field
		})
		v.field.copyInto(&v.View, fields[0])
		v.one[0] = &v.field
		v.View.Fields = v.one[:]
		return &v.View
	}
	v := &View{Fields: make([]*Field, len(fields))}
	for i, f := range fields {
		v.Fields[i] = new(Field)
		v.Fields[i].copyInto(v, f)
	}
	return v
}

func (v *View) find(name string) *Field {
	for _, f := range v.Fields {
		if f.Name == name {
			return f
		}
	}
	return nil
}

// Names returns the names of the fields, sorted.
func (v *View) Names() []string {
	names := make([]string, len(v.Fields))
	for i, f := range v.Fields {
		names[i] = f.Name
	}
	return names
}

// HasOnly reports whether each field has one of some names. Unlike Names, it allocates nothing.
func (v *View) HasOnly(names []string) bool {
	for _, f := range v.Fields {
		if !slices.Contains(names, f.Name) {
			return false
		}
	}
	return true
}

// IsList reports whether a field is a list.
func (v *View) IsList(name string) bool {
	f := v.find(name)
	return f != nil && f.List
}

// Entry returns an entry of a map.
func (v *View) Entry(name, key string) ([]byte, bool) {
	switch f := v.find(name); {
	case f == nil || f.List:
		return nil, false
	case f.IsPartial():
		return v.stored.entry(f, key)
	default:
		return f.Entries.Get(key)
	}
}

// Entries yields a map in the order of its keys.
func (v *View) Entries(name string, yield func(string, []byte) bool) {
	v.EntriesFrom(name, "", yield)
}

// EntriesFrom is Entries from a key on.
func (v *View) EntriesFrom(name, key string, yield func(string, []byte) bool) {
	v.EntriesIn(name, key, "", false, yield)
}

// EntriesIn yields the entries from one key up to another, which is left out and may be empty for no bound.
// With reverse, the last one comes first.
func (v *View) EntriesIn(name, from, before string, reverse bool, yield func(string, []byte) bool) {
	switch f := v.find(name); {
	case f == nil || f.List:
	case f.IsPartial() && reverse:
		v.stored.entriesBack(f, from, before, yield)
	case f.IsPartial():
		v.stored.entries(f, from, before, yield)
	case before == "" && !reverse:
		f.Entries.Ascend(from, yield)
	case before == "":
		f.Entries.Reverse(func(key string, value []byte) bool { return key >= from && yield(key, value) })
	case reverse:
		f.Entries.Descend(before, func(key string, value []byte) bool { return key == before || key >= from && yield(key, value) })
	default:
		f.Entries.Ascend(from, func(key string, value []byte) bool { return key < before && yield(key, value) })
	}
}

// Items yields a list in order.
func (v *View) Items(name string, yield func(int, []byte) bool) { v.ItemsFrom(name, 0, yield) }

// ItemsFrom is Items from an index on. It reads no earlier row.
func (v *View) ItemsFrom(name string, from int, yield func(int, []byte) bool) {
	f := v.find(name)
	if f == nil || !f.List {
		return
	}

	// The items before first are only in rows.
	first := f.Len() - len(f.Items)
	if from < first && !v.stored.items(f, from, yield) {
		return
	}

	for i := max(from-first, 0); i < len(f.Items); i++ {
		if !yield(first+i, f.Items[i]) {
			return
		}
	}
}

// Item returns an item of a list. It must exist.
func (v *View) Item(name string, index int) []byte {
	f := v.find(name)
	if first := f.Len() - len(f.Items); index >= first {
		return f.Items[index-first]
	}
	item, found := v.stored.row(f.Rows.itemKey(index))
	if !found {
		v.stored.must(fmt.Errorf("%w: list %s lacks the row of item %d", host.ErrCorrupt, name, index))
	}
	return item
}

// Len returns the number of entries or items of a field.
func (v *View) Len(name string) int {
	if f := v.find(name); f != nil {
		return f.Len()
	}
	return 0
}
