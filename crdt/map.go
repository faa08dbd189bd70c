package crdt

import "fmt"

// GMap is a map of values whose keys are never removed: a product with named parts.
type GMap[T any, P Value[T]] struct{ values map[string]P }

// Update changes the value of a key, which starts empty, and returns the delta of the map. The
// function returns the delta of its change, and does not keep the value.
func (m *GMap[T, P]) Update(key string, change func(P) P) *GMap[T, P] {
	return &GMap[T, P]{map[string]P{key: Clone(change(m.part(key)))}}
}

func (m *GMap[T, P]) part(key string) P {
	if !m.Has(key) {
		put(&m.values, key, P(new(T)))
	}
	return m.values[key]
}

// Get returns a copy of the value of a key, or an empty value.
func (m *GMap[T, P]) Get(key string) P {
	if !m.Has(key) {
		return new(T)
	}
	return Clone(m.values[key])
}

// Has reports whether the key is present.
func (m *GMap[T, P]) Has(key string) bool {
	_, ok := m.values[key]
	return ok
}

// Len returns the number of keys.
func (m *GMap[T, P]) Len() int { return len(m.values) }

// Keys returns the keys, sorted.
func (m *GMap[T, P]) Keys() []string { return sortedKeys(m.values) }

// Merge implements [Value].
func (m *GMap[T, P]) Merge(other *GMap[T, P]) {
	for key, v := range other.values {
		m.part(key).Merge(v)
	}
}

// Bytes implements [Value].
func (m *GMap[T, P]) Bytes() []byte {
	b := appendLength([]byte{tagGMap}, m.Len())
	for _, key := range m.Keys() {
		b = appendText(appendText(b, key), m.values[key].Bytes())
	}
	return b
}

// MarshalBinary returns Bytes, and no error.
func (m *GMap[T, P]) MarshalBinary() ([]byte, error) { return m.Bytes(), nil }

// UnmarshalBinary implements [Value].
func (m *GMap[T, P]) UnmarshalBinary(b []byte) error {
	return decode(m, b, func(m *GMap[T, P], in *reader) {
		in.list(func() { in.require(m.part(in.text()).UnmarshalBinary([]byte(in.text())) == nil) })
	})
}

// Product has a part of each simple type, so that the keys of a map can have different types.
type Product struct {
	GCounter    GCounter
	PNCounter   PNCounter
	GSet        GSet
	ORSet       ORSet
	LWWRegister LWWRegister
	Flag        Flag
	Vote        Vote
}

type encodable interface {
	Bytes() []byte
	UnmarshalBinary([]byte) error
}

func (p *Product) parts() []encodable {
	return []encodable{&p.GCounter, &p.PNCounter, &p.GSet, &p.ORSet, &p.LWWRegister, &p.Flag, &p.Vote}
}

// Merge implements [Value].
func (p *Product) Merge(other *Product) {
	p.GCounter.Merge(&other.GCounter)
	p.PNCounter.Merge(&other.PNCounter)
	p.GSet.Merge(&other.GSet)
	p.ORSet.Merge(&other.ORSet)
	p.LWWRegister.Merge(&other.LWWRegister)
	p.Flag.Merge(&other.Flag)
	p.Vote.Merge(&other.Vote)
}

// Bytes implements [Value].
func (p *Product) Bytes() []byte {
	b := []byte{tagProduct}
	for _, part := range p.parts() {
		b = appendText(b, part.Bytes())
	}
	return b
}

// MarshalBinary returns Bytes, and no error.
func (p *Product) MarshalBinary() ([]byte, error) { return p.Bytes(), nil }

// UnmarshalBinary implements [Value].
func (p *Product) UnmarshalBinary(b []byte) error {
	return decode(p, b, func(p *Product, in *reader) {
		for _, part := range p.parts() {
			in.require(part.UnmarshalBinary([]byte(in.text())) == nil)
		}
	})
}

// ORMap is an observed-remove map of values. An update wins over a concurrent removal, and keeps
// the whole value that its replica has seen. The map stores a value once for each replica that
// has updated it.
type ORMap[T any, P Value[T]] struct{ store store }

// Update changes the value of a key, which starts empty. The delta has the whole value of that key.
//
// The function must make its changes under the name that it gets. A removal makes a replica lose its
// own changes, so it has a new name after each one.
func (m *ORMap[T, P]) Update(r Replica, key string, change func(P, Replica)) *ORMap[T, P] {
	delta, next, value := new(ORMap[T, P]), m.store.seen.next(r), m.Get(key)
	since := next.number
	for _, d := range m.store.dots[key] {
		if d.replica == r {
			since = m.store.entries[d].since
			delta.store.seen.add(d)
		}
	}
	change(value, Replica(fmt.Sprintf("%s/%d", r, since)))
	delta.store.write(next, entry{key, since, string(value.Bytes())})
	return applied(m, delta)
}

// Get returns a copy of the value of a key, or an empty value.
func (m *ORMap[T, P]) Get(key string) P {
	value := P(new(T))
	for _, d := range m.store.dots[key] {
		written := P(new(T))
		if err := written.UnmarshalBinary([]byte(m.store.entries[d].value)); err != nil {
			panic(fmt.Sprintf("crdt: %T does not decode its own bytes: %v", written, err))
		}
		value.Merge(written)
	}
	return value
}

// Remove removes keys, and returns the delta.
func (m *ORMap[T, P]) Remove(keys ...string) *ORMap[T, P] {
	return applied(m, &ORMap[T, P]{m.store.without(keys...)})
}

// Clear removes all keys, and returns the delta.
func (m *ORMap[T, P]) Clear() *ORMap[T, P] { return applied(m, &ORMap[T, P]{m.store.cleared()}) }

// Has reports whether the key is present.
func (m *ORMap[T, P]) Has(key string) bool {
	_, ok := m.store.dots[key]
	return ok
}

// Len returns the number of keys.
func (m *ORMap[T, P]) Len() int { return len(m.store.dots) }

// Keys returns the keys, sorted.
func (m *ORMap[T, P]) Keys() []string { return sortedKeys(m.store.dots) }

// Merge implements [Value].
func (m *ORMap[T, P]) Merge(other *ORMap[T, P]) { m.store.merge(&other.store) }

// Bytes implements [Value].
func (m *ORMap[T, P]) Bytes() []byte { return m.store.append([]byte{tagORMap}) }

// MarshalBinary returns Bytes, and no error.
func (m *ORMap[T, P]) MarshalBinary() ([]byte, error) { return m.Bytes(), nil }

// UnmarshalBinary implements [Value].
func (m *ORMap[T, P]) UnmarshalBinary(b []byte) error {
	return decode(m, b, func(m *ORMap[T, P], in *reader) {
		m.store.read(in, func(e entry) bool { return P(new(T)).UnmarshalBinary([]byte(e.value)) == nil })
	})
}
