package crdt

import (
	"bytes"
	"encoding"
)

// Replica names one copy of a value. Two copies must not make changes under one name, and a
// copy that has lost some of its own changes must take a new name.
type Replica string

// Value is a pointer to a type of this package, or to another type with the same invariants.
type Value[T any] interface {
	*T
	// Merge adds the changes in a value or a delta.
	Merge(other *T)
	// Bytes returns the canonical encoding.
	Bytes() []byte
	encoding.BinaryUnmarshaler
}

// Clone returns an independent copy.
func Clone[T any, P Value[T]](v P) P {
	c := P(new(T))
	c.Merge(v)
	return c
}

// Equal reports whether two values have the same state. Sets with the same elements may differ
// in their state.
func Equal[T any, P Value[T]](a, b P) bool { return bytes.Equal(a.Bytes(), b.Bytes()) }

// applied merges a delta into a value, and returns the delta. All changes are made this way.
func applied[T any, P Value[T]](v, delta P) P {
	v.Merge(delta)
	return delta
}

// put sets an entry of a map that may be nil.
func put[M ~map[K]V, K comparable, V any](m *M, key K, value V) {
	if *m == nil {
		*m = M{}
	}
	(*m)[key] = value
}
