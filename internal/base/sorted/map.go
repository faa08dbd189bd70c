package sorted

import "github.com/tidwall/btree"

// Map holds values in the order of their keys. The zero value is empty.
type Map[V any] struct{ boxes boxMap }

// Len returns the number of entries.
func (m *Map[V]) Len() int { return m.boxes.count }

// Get returns the value of a key, and reports whether there is one.
func (m *Map[V]) Get(key string) (V, bool) { return unbox[V](m.boxes.get(key)) }

// Set sets the value of a key. It returns the previous value, and reports whether there was one.
func (m *Map[V]) Set(key string, value V) (V, bool) { return unbox[V](m.boxes.set(key, value)) }

// Delete removes a key. It returns its value, and reports whether there was one.
func (m *Map[V]) Delete(key string) (V, bool) { return unbox[V](m.boxes.delete(key)) }

// Clear removes all entries.
func (m *Map[V]) Clear() { m.boxes = boxMap{} }

// Copy returns an independent map in constant time. It counts as a write.
func (m *Map[V]) Copy() *Map[V] { return &Map[V]{m.boxes.copy()} }

// Ascend yields the entries whose keys are not before from, in order.
func (m *Map[V]) Ascend(from string, yield func(string, V) bool) {
	m.boxes.ascend(from, func(key string, box any) bool { return yield(key, box.(V)) })
}

// Scan yields all entries in order.
func (m *Map[V]) Scan(yield func(string, V) bool) { m.Ascend("", yield) }

// Min returns the first entry, and reports whether there is one.
func (m *Map[V]) Min() (key string, value V, found bool) {
	for key, value = range m.Scan {
		return key, value, true
	}
	return key, value, false
}

// Keys returns all keys in order.
func (m *Map[V]) Keys() []string { return m.boxes.keys() }

// Values returns all values in the order of their keys.
func (m *Map[V]) Values() []V {
	values := make([]V, 0, m.Len())
	for _, value := range m.Scan {
		values = append(values, value)
	}
	return values
}

func unbox[V any](box any, found bool) (V, bool) {
	value, _ := box.(V)
	return value, found
}

// boxMap is a Map without its type.
type boxMap struct {
	tree  any // nil, or a *btree.Map[string, any]
	count int // the length of the tree, which most steps of a partition ask for
}

// noBoxes is read in place of a tree that does not exist yet.
var noBoxes btree.Map[string, any]

func boxesOf(m *boxMap) *btree.Map[string, any] {
	if m.tree == nil {
		return &noBoxes
	}
	return m.tree.(*btree.Map[string, any])
}

//go:noinline
func (m *boxMap) get(key string) (any, bool) { return boxesOf(m).Get(key) }

//go:noinline
func (m *boxMap) keys() []string { return boxesOf(m).Keys() }

//go:noinline
func (m *boxMap) ascend(from string, yield func(string, any) bool) { boxesOf(m).Ascend(from, yield) }

//go:noinline
func (m *boxMap) set(key string, box any) (any, bool) {
	if m.tree == nil {
		m.tree = new(btree.Map[string, any])
	}
	old, found := boxesOf(m).Set(key, box)
	m.count = boxesOf(m).Len()
	return old, found
}

//go:noinline
func (m *boxMap) delete(key string) (any, bool) {
	if m.tree == nil {
		return nil, false
	}
	old, found := boxesOf(m).Delete(key)
	m.count = boxesOf(m).Len()
	return old, found
}

//go:noinline
func (m *boxMap) copy() boxMap {
	if m.tree == nil {
		return boxMap{}
	}
	return boxMap{boxesOf(m).Copy(), m.count}
}
