// Package ordered implements a sorted table that needs little memory for a few entries
// and is fast for many, and a tree that inserts in batches.
//
// Invariants:
//
//  1. Entries are in the order of their keys, and no two have the same key.
//  2. Put, Get and Remove take logarithmic time.
//
// Tables and trees are not safe for concurrent use.
package ordered

import (
	"iter"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/sorted"
)

// Key is an ordered type.
type Key[K any] interface {
	// Compare returns a negative number if the receiver comes before other, 0 if they
	// are equal, and a positive number otherwise.
	Compare(other K) int
}

// fewMax is the number of entries that a table keeps in an array. Most instances
// have one or two; moving 64 entries costs as much as searching a tree.
const fewMax = 64

// Table holds values by key. The zero value is empty.
type Table[K Key[K], V any] struct {
	few  []entry[K, V]
	many *wide[K, V] // replaces few when there are more than fewMax entries
}

type entry[K Key[K], V any] struct {
	key   K
	value V
}

// wide holds the entries of a large table. The set keeps pointers, because it would allocate for each other value.
type wide[K Key[K], V any] struct {
	entries *sorted.Set[*entry[K, V]]
	probe   entry[K, V] // for searches without an allocation
}

// like returns an entry with a key, which is valid until the next call.
func (w *wide[K, V]) like(key K) *entry[K, V] {
	w.probe.key = key
	return &w.probe
}

// Len returns the number of entries.
func (t *Table[K, V]) Len() int {
	if t.many != nil {
		return t.many.entries.Len()
	}
	return len(t.few)
}

// find looks at the last entry first, since most keys are the newest one, or follow it.
func (t *Table[K, V]) find(key K) (int, bool) {
	last := len(t.few) - 1
	if last < 0 {
		return 0, false
	}
	switch order := t.few[last].key.Compare(key); {
	case order < 0:
		return last + 1, false
	case order == 0:
		return last, true
	}
	return slices.BinarySearchFunc(t.few[:last], key, func(e entry[K, V], key K) int { return e.key.Compare(key) })
}

// Get returns the value of a key, or the zero value.
func (t *Table[K, V]) Get(key K) (value V) {
	if t.many != nil {
		if e, found := t.many.entries.Get(t.many.like(key)); found {
			return e.value
		}
		return value
	}
	if place, found := t.find(key); found {
		return t.few[place].value
	}
	return value
}

// Put sets the value of a key.
func (t *Table[K, V]) Put(key K, value V) {
	if t.many != nil {
		t.many.entries.Set(&entry[K, V]{key, value})
		return
	}
	place, found := t.find(key)
	if found {
		t.few[place].value = value
		return
	}
	if t.few = slices.Insert(t.few, place, entry[K, V]{key, value}); len(t.few) > fewMax {
		t.grow()
	}
}

// grow moves the entries into a tree.
func (t *Table[K, V]) grow() {
	less := func(a, b *entry[K, V]) bool { return a.key.Compare(b.key) < 0 }
	t.many = &wide[K, V]{entries: sorted.NewSet(less)}
	for _, e := range t.few {
		t.many.entries.Load(&e)
	}
	t.few = nil
}

// Remove removes a key and returns its value, or the zero value.
func (t *Table[K, V]) Remove(key K) (value V) {
	if t.many != nil {
		if e, found := t.many.entries.Delete(t.many.like(key)); found {
			value = e.value
		}
		if t.many.entries.Len() == 0 {
			t.many = nil
		}
		return value
	}
	if place, found := t.find(key); found {
		value = t.few[place].value
		t.few = slices.Delete(t.few, place, place+1)
	}
	return value
}

// Last returns the value with the highest key, or the zero value.
func (t *Table[K, V]) Last() (value V) {
	if t.many != nil {
		last, _ := t.many.entries.Max()
		return last.value
	}
	if len(t.few) > 0 {
		return t.few[len(t.few)-1].value
	}
	return value
}

// All yields the values in the order of their keys. The table must not change meanwhile.
func (t *Table[K, V]) All() iter.Seq[V] {
	return func(yield func(V) bool) {
		if t.many != nil {
			t.many.entries.Scan(func(e *entry[K, V]) bool { return yield(e.value) })
			return
		}
		for n := range t.few {
			if !yield(t.few[n].value) {
				return
			}
		}
	}
}

// From yields the entries in order, beginning at a key. The table must not change
// meanwhile.
func (t *Table[K, V]) From(key K) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		if t.many != nil {
			t.many.entries.Ascend(&entry[K, V]{key: key}, func(e *entry[K, V]) bool { return yield(e.key, e.value) })
			return
		}
		for place, _ := t.find(key); place < len(t.few); place++ {
			if e := t.few[place]; !yield(e.key, e.value) {
				return
			}
		}
	}
}
