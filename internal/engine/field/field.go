package field

import (
	"slices"

	"github.com/tidwall/btree"
)

// Field is a map or a list.
type Field struct {
	Name    string
	List    bool
	Entries *btree.Map[string, []byte]
	Items   [][]byte
	Bytes   int // of the keys and values
}

// Map returns an empty map.
func Map(name string) *Field {
	return &Field{Name: name, Entries: new(btree.Map[string, []byte])}
}

// List returns an empty list.
func List(name string) *Field { return &Field{Name: name, List: true} }

// Len returns the number of entries or items.
func (f *Field) Len() int {
	if f.List {
		return len(f.Items)
	}
	return f.Entries.Len()
}

// Put sets an entry of a map.
func (f *Field) Put(key string, value []byte) {
	if old, found := f.Entries.Set(key, value); found {
		f.Bytes -= len(key) + len(old)
	}
	f.Bytes += len(key) + len(value)
}

// Remove deletes an entry of a map.
func (f *Field) Remove(key string) {
	if old, found := f.Entries.Delete(key); found {
		f.Bytes -= len(key) + len(old)
	}
}

// Append adds an item to a list.
func (f *Field) Append(item []byte) {
	f.Items = append(f.Items, item)
	f.Bytes += len(item)
}

func (f *Field) copyOf(of *Field) {
	*f = *of
	if f.List {
		f.Items = slices.Clip(f.Items)
	} else {
		f.Entries = f.Entries.Copy()
	}
}

// View shows fields as they were when it was made. One goroutine may read it while another
// one changes the fields.
type View struct{ Fields []*Field }

// ViewOf returns a view of fields, which must be sorted by name.
func ViewOf(fields []*Field) *View {
	if len(fields) == 1 { // one allocation for a workflow, which has only its journal
		v := new(struct {
			View
			one   [1]*Field
			field Field
		})
		v.field.copyOf(fields[0])
		v.one[0] = &v.field
		v.View.Fields = v.one[:]
		return &v.View
	}
	v := &View{Fields: make([]*Field, len(fields))}
	for i, f := range fields {
		v.Fields[i] = new(Field)
		v.Fields[i].copyOf(f)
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

// IsList reports whether a field is a list.
func (v *View) IsList(name string) bool {
	f := v.find(name)
	return f != nil && f.List
}

// Entry returns an entry of a map.
func (v *View) Entry(name, key string) ([]byte, bool) {
	if f := v.find(name); f != nil && !f.List {
		return f.Entries.Get(key)
	}
	return nil, false
}

// Entries yields a map in the order of its keys.
func (v *View) Entries(name string, yield func(string, []byte) bool) {
	if f := v.find(name); f != nil && !f.List {
		f.Entries.Scan(yield)
	}
}

// EntriesFrom is Entries from a key on.
func (v *View) EntriesFrom(name, key string, yield func(string, []byte) bool) {
	if f := v.find(name); f != nil && !f.List {
		f.Entries.Ascend(key, yield)
	}
}

// Items yields a list in order.
func (v *View) Items(name string, yield func(int, []byte) bool) {
	f := v.find(name)
	if f == nil {
		return
	}
	for i, item := range f.Items {
		if !yield(i, item) {
			return
		}
	}
}

// Item returns an item of a list. It must exist.
func (v *View) Item(name string, index int) []byte { return v.find(name).Items[index] }

// Len returns the number of entries or items of a field.
func (v *View) Len(name string) int {
	if f := v.find(name); f != nil {
		return f.Len()
	}
	return 0
}
