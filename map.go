package holdfast

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/internal/program/service/entries"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// Map is a field of a state with separate entries: a turn reads only those it uses and
// logs only those it changes. It must be a direct field of the state struct. Outside of
// a turn, a zero Map is an empty map in memory. In JSON it is an object.
type Map[K ~string, V any] struct{ entries *entries.Map }

// Get returns a copy of an entry.
func (m *Map[K, V]) Get(k K) (v V, ok bool) {
	if m.entries == nil {
		return v, false
	}
	body, ok := m.entries.Get(string(k))
	if ok {
		m.decode(string(k), body, &v)
	}
	return v, ok
}

// decode decodes an entry. If it does not have the type of the field, the turn is a
// fault.
func (m *Map[K, V]) decode(key string, body []byte, into *V) {
	if err := shape.Decode(nil, body, into); err != nil {
		m.entries.Unreadable(key, err)
	}
}

// Put stores a copy of an entry. Like all changes it panics in a read.
func (m *Map[K, V]) Put(k K, v V) {
	e := m.writable("Map.Put")
	body, err := encodeEntry(&v)
	if !utf8.ValidString(string(k)) {
		err = errors.New("the key is not UTF-8")
	}
	if err == nil || !e.Refuse(string(k), err) {
		e.Put(string(k), body)
	}
}

// Delete removes an entry, if it exists.
func (m *Map[K, V]) Delete(k K) { m.writable("Map.Delete").Delete(string(k)) }

// Clear removes all entries in one change.
func (m *Map[K, V]) Clear() { m.writable("Map.Clear").Clear() }

func (m *Map[K, V]) writable(method string) *entries.Map {
	if m.entries == nil {
		m.entries = &entries.Map{}
	}
	return m.entries.Writable(method)
}

// Len returns the number of entries.
func (m *Map[K, V]) Len() int {
	if m.entries == nil {
		return 0
	}
	return m.entries.Len()
}

// All yields the entries by key. It may miss entries that are put meanwhile.
func (m *Map[K, V]) All() iter.Seq2[K, V] { return m.each(entries.Span{}) }

// Range yields the entries from one key up to another, which is left out. An empty key is no
// bound. Keys compare byte by byte. Range reads only the entries that it yields, however large
// the map is, and may miss those that are put meanwhile.
func (m *Map[K, V]) Range(from, before K) iter.Seq2[K, V] {
	return m.each(entries.Span{From: string(from), Before: string(before)})
}

// Backward yields the same entries as [Map.Range], the last one first.
func (m *Map[K, V]) Backward(from, before K) iter.Seq2[K, V] {
	return m.each(entries.Span{From: string(from), Before: string(before), Reverse: true})
}

func (m *Map[K, V]) each(span entries.Span) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		if m.entries == nil {
			return
		}
		m.entries.Range(span, func(key string, body []byte) bool {
			var v V
			m.decode(key, body, &v)
			return yield(K(key), v)
		})
	}
}

// MarshalJSON implements [json.Marshaler]. In a stored state a map is null: its entries
// are stored separately.
func (m Map[K, V]) MarshalJSON() ([]byte, error) {
	if m.entries == nil {
		return []byte("{}"), nil
	}
	return m.entries.JSON(), nil
}

// UnmarshalJSON implements [json.Unmarshaler].
func (m *Map[K, V]) UnmarshalJSON(body []byte) error {
	m.entries = nil
	var raw map[string]json.RawMessage
	if err := json.Unmarshal(body, &raw); err != nil || raw == nil {
		return err
	}
	changed := make(map[string][]byte, len(raw))
	for key, value := range raw {
		var v V
		if err := shape.Decode(nil, value, &v); err != nil {
			return fmt.Errorf("entry %q: %w", key, err)
		}
		changed[key] = value
	}
	m.entries = entries.Loaded(changed)
	return nil
}

func (m *Map[K, V]) untyped() entries.Field {
	return entries.Field{Element: reflect.TypeFor[V](), Map: &m.entries}
}
