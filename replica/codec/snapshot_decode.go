package codec

import (
	"encoding/binary"
	"fmt"
	"reflect"
)

// nestedBodiesMax bounds the stack of a reader. Deeper bodies wait in a list, which would be long for a
// wide value if all had to.
const nestedBodiesMax = 32

// DecodeSnapshot replaces the values behind some pointers with those that AppendSnapshot has written for as
// many. It copies the bytes, and its slices have no spare capacity. It fails on a zone that it cannot load.
func DecodeSnapshot(b []byte, roots ...any) error {
	r := snapshotReader{snapshot: b}
	r.findBodies()
	for i, root := range roots {
		p, v, err := rootOf(root)
		if err != nil {
			return err
		}
		v.Elem().SetZero()
		if r.require(i < len(r.bodies), "the bytes end too early") {
			r.bodies[i].reference = v
			r.waiting = append(r.waiting, unfilled{body{p, v}, i + 1})
		}
	}

	for len(r.waiting) > 0 && r.err == nil {
		last := len(r.waiting) - 1
		next := r.waiting[last]
		r.waiting = r.waiting[:last]
		r.fill(next)
	}
	if r.err != nil {
		return fmt.Errorf("decode a snapshot: %w", r.err)
	}
	return nil
}

type snapshotReader struct {
	decoder  // for numbers, strings and marshalers; its rest is that of the present body
	snapshot []byte
	bodies   []storedBody
	waiting  []unfilled
	nested   int // calls of fill

	// copies has the further values of a body whose places have different types since it was written,
	// as after widening the numbers of one of two slices.
	copies map[int][]reflect.Value
}

type storedBody struct {
	start     int           // of its size
	reference reflect.Value // invalid until its first use
}

// unfilled is a reference that exists, and lacks its content.
type unfilled struct {
	body
	number int
}

// findBodies counts the bodies first, so that their list is allocated once.
func (r *snapshotReader) findBodies() {
	count := 0
	for r.rest = r.snapshot; len(r.rest) > 0 && r.err == nil; count++ {
		r.take(r.number())
	}
	if r.err != nil {
		return
	}

	r.rest, r.bodies = r.snapshot, make([]storedBody, count)
	for i := range r.bodies {
		r.bodies[i].start = len(r.snapshot) - len(r.rest)
		r.take(r.number())
	}
}

func (r *snapshotReader) number() uint64 {
	number, n := binary.Uvarint(r.rest)
	r.rest = r.rest[max(n, 0):]
	r.require(n > 0, "a number is incomplete")
	return number
}

// content returns the bytes of a body, whose size findBodies has checked.
func (r *snapshotReader) content(number int) []byte {
	b := r.snapshot[r.bodies[number-1].start:]
	size, n := binary.Uvarint(b)
	return b[n:][:size]
}

// read fills a zero value from the present body.
func (r *snapshotReader) read(p *plan, v reflect.Value) {
	switch {
	case r.err != nil:
	case p.marshals:
		r.decode(p, v, 0)
		if v.Type() == timeType {
			r.readZone(v)
		}
	case p.isReference():
		r.readReference(p, v)
	case p.kind == reflect.Array && !p.bytes:
		r.require(r.number() == uint64(v.Len()), "an array has another length")
		r.readElements(p, v)
	case p.kind == reflect.Struct:
		fields := r.take(r.number())
		after := r.rest
		r.rest = fields
		for i := 0; i < len(p.parts) && len(r.rest) > 0; i++ {
			r.read(p.parts[i], v.Field(i))
		}
		r.rest = after
	default:
		r.decode(p, v, 0)
	}
}

func (r *snapshotReader) readZone(v reflect.Value) {
	if name := r.take(r.number()); len(name) > 0 {
		r.err = setZone(v, string(name))
	}
}

func (r *snapshotReader) readElements(p *plan, v reflect.Value) {
	for i := 0; i < v.Len() && r.err == nil; i++ {
		r.read(p.parts[0], v.Index(i))
	}
}

func (r *snapshotReader) readReference(p *plan, v reflect.Value) {
	stored := r.number()
	if stored == 0 || !r.require(stored <= uint64(len(r.bodies)), "a reference has an unknown number") {
		return
	}
	number, t := int(stored), v.Type()
	if known := r.known(number, t); known.IsValid() {
		v.Set(known.Convert(t))
		return
	}

	created := r.create(p, t, r.content(number))
	if r.err != nil {
		return
	}
	r.remember(number, created)
	v.Set(created)

	next := unfilled{body{p, created}, number}
	if r.nested < nestedBodiesMax {
		r.fill(next)
	} else {
		r.waiting = append(r.waiting, next)
	}
}

// known returns the reference that a place of some type shares with earlier ones, if there is one.
func (r *snapshotReader) known(number int, t reflect.Type) reflect.Value {
	if first := r.bodies[number-1].reference; !first.IsValid() || canShare(first.Type(), t) {
		return first
	}
	for _, other := range r.copies[number] {
		if canShare(other.Type(), t) {
			return other
		}
	}
	return reflect.Value{}
}

func (r *snapshotReader) remember(number int, reference reflect.Value) {
	if b := &r.bodies[number-1]; !b.reference.IsValid() {
		b.reference = reference
		return
	}
	if r.copies == nil {
		r.copies = map[int][]reflect.Value{}
	}
	r.copies[number] = append(r.copies[number], reference)
}

// create returns a reference with room for the content of a body.
func (r *snapshotReader) create(p *plan, t reflect.Type, content []byte) reflect.Value {
	if p.kind == reflect.Pointer {
		return reflect.New(t.Elem())
	}
	if p.bytes {
		return reflect.MakeSlice(t, len(content), len(content))
	}

	// Each element has a byte or more, which keeps the memory in proportion to the snapshot.
	count, n := binary.Uvarint(content)
	switch {
	case !r.require(n > 0 && count < uint64(len(content)), "the bytes end too early"):
		return reflect.Value{}
	case p.kind == reflect.Map:
		return reflect.MakeMapWithSize(t, int(count))
	default:
		return reflect.MakeSlice(t, int(count), int(count))
	}
}

// fill reads a body, and returns to the present one.
func (r *snapshotReader) fill(u unfilled) {
	p, v, outer := u.plan, u.reference, r.rest
	r.rest = r.content(u.number)
	r.nested++
	switch {
	case p.kind == reflect.Pointer:
		r.read(p.parts[0], v.Elem())
	case p.bytes:
		r.rest = r.rest[copy(v.Bytes(), r.rest):]
	case p.kind == reflect.Map:
		r.readPairs(p, v)
	default:
		r.number() // the length, which the slice has
		r.readElements(p, v)
	}
	r.require(len(r.rest) == 0, "bytes follow the value")
	r.nested--
	r.rest = outer
}

func (r *snapshotReader) readPairs(p *plan, v reflect.Value) {
	key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
	for count := r.number(); count > 0 && r.err == nil; count-- {
		key.SetZero()
		value.SetZero()
		r.read(p.parts[1], key)
		r.read(p.parts[0], value)
		v.SetMapIndex(key, value)
	}
}
