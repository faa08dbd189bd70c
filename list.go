package holdfast

import (
	"encoding/json"
	"fmt"
	"iter"
	"reflect"

	"github.com/holdfast-io/holdfast/internal/program/service/entries"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// List is a field of a state that grows by appending: a turn logs only the new items. It
// must be a direct field of the state struct. Outside of a turn, a zero List is an empty
// list in memory. In JSON it is an array.
type List[V any] struct{ items *entries.List }

// Append adds values at the end. Like all changes it panics in a read.
func (l *List[V]) Append(v ...V) {
	items := l.writable("List.Append")
	for i := range v {
		if body, err := encodeEntry(&v[i]); err == nil || !items.Refuse(err) {
			items.Append(body)
		}
	}
}

// Clear removes all items in one change.
func (l *List[V]) Clear() { l.writable("List.Clear").Clear() }

func (l *List[V]) writable(method string) *entries.List {
	if l.items == nil {
		l.items = &entries.List{}
	}
	return l.items.Writable(method)
}

// Len returns the number of items.
func (l *List[V]) Len() int {
	if l.items == nil {
		return 0
	}
	return l.items.Len()
}

// All yields copies of the items in order, with those that are added meanwhile. A [List.Clear] in the loop ends it.
func (l *List[V]) All() iter.Seq[V] {
	return func(yield func(V) bool) {
		if l.items == nil {
			return
		}
		l.items.Each(func(index int, body []byte) bool {
			var v V
			decodeItem(l.items, index, body, &v)
			return yield(v)
		})
	}
}

// Range yields the part of [List.All] that begins at the index from and ends before the index before, with the index
// of each item. The first item has the index 0, and both bounds may lie outside of the list.
//
// Range reads only the items that it yields, so Range(l.Len()-5, l.Len()) costs the same for a list of any length.
func (l *List[V]) Range(from, before int) iter.Seq2[int, V] {
	return func(yield func(int, V) bool) {
		if l.items == nil {
			return
		}
		l.items.Range(from, before, func(index int, body []byte) bool {
			var v V
			decodeItem(l.items, index, body, &v)
			return yield(index, v)
		})
	}
}

// decodeItem decodes an item into a pointer. It panics if the item does not fit the type.
func decodeItem(items *entries.List, index int, body []byte, into any) {
	if err := shape.Decode(nil, body, into); err != nil {
		items.Unreadable(index, err)
	}
	items.Read(body, func() ([]byte, error) { return shape.Encode(nil, into) })
}

// MarshalJSON implements [json.Marshaler]. In a stored state a list is null: its items
// are stored separately.
func (l List[V]) MarshalJSON() ([]byte, error) {
	if l.items == nil {
		return []byte("[]"), nil
	}
	return l.items.JSON(), nil
}

// UnmarshalJSON implements [json.Unmarshaler].
func (l *List[V]) UnmarshalJSON(body []byte) error {
	l.items = nil
	var raw []json.RawMessage
	if err := json.Unmarshal(body, &raw); err != nil || raw == nil {
		return err
	}
	items := make([][]byte, len(raw))
	for i, value := range raw {
		var v V
		if err := shape.Decode(nil, value, &v); err != nil {
			return fmt.Errorf("item %d: %w", i, err)
		}
		items[i] = value
	}
	l.items = entries.LoadedList(items)
	return nil
}

func (l *List[V]) untyped() entries.Field {
	return entries.Field{Element: reflect.TypeFor[V](), List: &l.items}
}
