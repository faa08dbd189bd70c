// Package byname looks up the declared names of a program, which each request does several times.
//
// Invariants:
//
//  1. A Table returns the same values as a map, also for names that share a slot.
//  2. Get writes nothing, so a complete Table is safe for concurrent use.
package byname

import (
	"iter"
	"maps"
)

// slotCount is above the usual number of kinds in a program, and of handlers in a kind.
const slotCount = 64

// Table is a map that finds most of its names without hashing all their bytes. The zero value is empty.
type Table[V any] struct {
	all   map[string]V
	slots [slotCount]*entry[V] // each has the first name that was set for it
}

type entry[V any] struct {
	name  string
	value V
}

func slotOf(name string) uint {
	if name == "" {
		return 0
	}
	return (uint(len(name)) + 5*uint(name[0]) + 9*uint(name[len(name)-1])) % slotCount
}

// Set adds a name, or replaces its value.
func (t *Table[V]) Set(name string, value V) {
	if t.all == nil {
		t.all = map[string]V{}
	}
	t.all[name] = value
	if slot := &t.slots[slotOf(name)]; *slot == nil || (*slot).name == name {
		*slot = &entry[V]{name, value}
	}
}

// Get returns the value of a name, or the zero value.
func (t *Table[V]) Get(name string) (value V) {
	switch e := t.slots[slotOf(name)]; {
	case e == nil:
		return value
	case e.name == name:
		return e.value
	}
	return t.all[name]
}

// All yields the names and their values in any order.
func (t *Table[V]) All() iter.Seq2[string, V] { return maps.All(t.all) }

// Names yields the names in any order.
func (t *Table[V]) Names() iter.Seq[string] { return maps.Keys(t.all) }
