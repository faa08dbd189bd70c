package entries

import (
	"reflect"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Field is the untyped half of a field that is a Map or a List. One of the pointers
// is nil.
type Field struct {
	Element reflect.Type
	Map     **Map
	List    **List
}

// IsZero reports whether nothing has written the field.
func (f Field) IsZero() bool {
	if f.Map != nil {
		return *f.Map == nil
	}
	return *f.List == nil
}

// Each yields the entries or items of the field.
func (f Field) Each(yield func(entry []byte) bool) {
	switch {
	case f.IsZero():
	case f.Map != nil:
		(*f.Map).Each(func(_ string, entry []byte) bool { return yield(entry) })
	default:
		(*f.List).Each(func(_ int, item []byte) bool { return yield(item) })
	}
}

// Bound is a field and the entries that it had at the beginning of its turn.
type Bound struct {
	field Field
	table *Map
	list  *List
}

// Bind gives the field its stored entries for one turn.
func (f Field) Bind(t Turn, site *Site, source msg.Fields) Bound {
	b := Bound{field: f}
	if f.Map != nil {
		b.table = BindMap(t, site, source, *f.Map)
		*f.Map = b.table
	} else {
		b.list = BindList(t, site, source, *f.List)
		*f.List = b.list
	}
	return b
}

// Finish records the changes of a field whose value the handler has replaced. Other
// changes are recorded at once.
func (b *Bound) Finish() {
	if b.table != nil {
		*b.field.Map = b.table.Assigned(*b.field.Map)
	} else {
		*b.field.List = b.list.Assigned(*b.field.List)
	}
}

// Len returns the number of entries or items.
func (b *Bound) Len() int {
	if b.table != nil {
		return b.table.Len()
	}
	return b.list.Len()
}

// JSON returns the map as an object, or the list as an array, with the members that their types do not have.
func (b *Bound) JSON() []byte {
	if b.table != nil {
		return b.table.text(nil)
	}
	return b.list.text(nil)
}
