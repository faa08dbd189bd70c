package codec

import "reflect"

const (
	// chunkBodies is the length of the pieces of a list of bodies, which so grows without copies.
	chunkBodies = 1024
	slotsMin    = 16
)

// body is a pointer, slice or map whose content a snapshot has.
type body struct {
	plan      *plan
	reference reflect.Value
}

// numbering gives the references of a snapshot their numbers, in the order of their first use.
//
// A node stands still while it numbers each slice of its value. So the index has only 8 bytes in a slot, a
// quarter of those in a Go map of addresses, lengths and types, and it grows without a look at the values.
type numbering struct {
	chunks [][]body
	count  int
	slots  []slot // with linear probing; at most three quarters are used
}

type slot struct {
	hash   uint32 // of the address and the length
	number uint32 // 0: the slot is free
}

func (n *numbering) at(number int) *body {
	return &n.chunks[(number-1)/chunkBodies][(number-1)%chunkBodies]
}

// number returns the number of a reference that is not nil. It adds a body for a new one.
func (n *numbering) number(p *plan, v reflect.Value) int {
	if !hasIdentity(v) {
		return n.add(p, v)
	}

	if 4*n.count >= 3*len(n.slots) {
		n.grow()
	}
	hash := hashOf(v)
	s := n.probe(hash, v)
	if s.number == 0 {
		*s = slot{hash, uint32(n.add(p, v))}
	}
	return int(s.number)
}

// find returns the number of a reference, or 0 if it has none yet.
func (n *numbering) find(v reflect.Value) int {
	if len(n.slots) == 0 || !hasIdentity(v) {
		return 0
	}
	return int(n.probe(hashOf(v), v).number)
}

func (n *numbering) add(p *plan, v reflect.Value) int {
	if n.count%chunkBodies == 0 {
		// The first chunk begins empty, because most values are small.
		n.chunks = append(n.chunks, make([]body, 0, min(n.count, chunkBodies)))
	}
	last := &n.chunks[len(n.chunks)-1]
	*last = append(*last, body{p, v})
	n.count++
	return n.count
}

// probe returns the slot of a reference, or the free one that it would take.
func (n *numbering) probe(hash uint32, v reflect.Value) *slot {
	for i := hash; ; i++ {
		s := &n.slots[i&uint32(len(n.slots)-1)]
		if s.number == 0 || (s.hash == hash && isSame(n.at(int(s.number)).reference, v)) {
			return s
		}
	}
}

func (n *numbering) grow() {
	old := n.slots
	n.slots = make([]slot, max(2*len(old), slotsMin))
	mask := uint32(len(n.slots) - 1)
	for _, s := range old {
		if s.number == 0 {
			continue
		}
		i := s.hash
		for n.slots[i&mask].number != 0 {
			i++
		}
		n.slots[i&mask] = s
	}
}

// hasIdentity reports whether an address tells a reference from others. Empty slices and values without
// a size may all have one address.
func hasIdentity(v reflect.Value) bool {
	return v.Kind() == reflect.Map || (lengthOf(v) > 0 && v.Type().Elem().Size() > 0)
}

// lengthOf returns the length of a slice, and 1 for the other references.
func lengthOf(v reflect.Value) int {
	if v.Kind() == reflect.Slice {
		return v.Len()
	}
	return 1
}

func hashOf(v reflect.Value) uint32 {
	const golden = 0x9e3779b97f4a7c15 // 2⁶⁴ divided by the golden ratio, as in Fibonacci hashing
	mixed := (uint64(v.Pointer()) + uint64(lengthOf(v))<<40) * golden
	return uint32((mixed ^ mixed>>32) * golden >> 32)
}

func isSame(x, y reflect.Value) bool {
	return x.Pointer() == y.Pointer() && lengthOf(x) == lengthOf(y) && canShare(x.Type(), y.Type())
}

// canShare reports whether two types of references differ at most in their names.
func canShare(x, y reflect.Type) bool {
	return x == y || (x.Kind() == y.Kind() && x.Elem() == y.Elem() && (x.Kind() != reflect.Map || x.Key() == y.Key()))
}
