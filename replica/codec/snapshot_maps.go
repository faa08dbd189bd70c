package codec

// This file writes the pairs of a map in an order that depends neither on the map's own nor on addresses.

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"reflect"
	"slices"
)

// sketchBytes bounds the work for ordering one key with pointers. Its whole encoding might have the rest
// of the value, or no end.
const sketchBytes = 256

// mapOrder has the buffers for sorting. A snapshot writes one map at a time, so all maps use the same ones.
type mapOrder struct {
	keys        []byte // their encodings, or their sketches if they have pointers
	bounds      []int  // of each key in keys, in the order of the map
	pairs       []sortedPair
	left, right []byte // the sketches of two values whose keys are tied
}

type sortedPair struct {
	head  uint64 // the first bytes of the key, which spare most comparisons a look at distant memory
	index int    // in the order of the map
}

func (o *mapOrder) key(p sortedPair) []byte { return o.keys[o.bounds[p.index]:o.bounds[p.index+1]] }

func headOf(key []byte) uint64 {
	var head [8]byte
	copy(head[:], key)
	return binary.BigEndian.Uint64(head[:])
}

// appendPairs appends the length and the pairs of a map. It numbers their references only after sorting.
func (w *snapshotWriter) appendPairs(b []byte, p *plan, v reflect.Value) []byte {
	count := v.Len()
	b = binary.AppendUvarint(b, uint64(count))
	if count == 0 {
		return b
	}

	valuePlan, keyPlan := p.parts[0], p.parts[1]
	keys, values := w.collect(keyPlan, v)
	o := &w.order
	slices.SortFunc(o.pairs, func(x, y sortedPair) int {
		if x.head != y.head {
			return cmp.Compare(x.head, y.head)
		}
		if order := bytes.Compare(o.key(x), o.key(y)); order != 0 {
			return order
		}
		o.left = w.sketch(o.left[:0], sketchBytes, valuePlan, values.Index(x.index))
		o.right = w.sketch(o.right[:0], sketchBytes, valuePlan, values.Index(y.index))
		return bytes.Compare(o.left, o.right)
	})

	for _, pair := range o.pairs {
		if keys.IsValid() {
			b = w.appendValue(b, keyPlan, keys.Index(pair.index))
		} else {
			b = append(b, o.key(pair)...)
		}
		b = w.appendValue(b, valuePlan, values.Index(pair.index))
	}
	return b
}

// collect fills the writer's order from a map, and returns the values as a slice. It returns the keys only
// if they have pointers, because the bytes of the others are final.
func (w *snapshotWriter) collect(keyPlan *plan, v reflect.Value) (keys, values reflect.Value) {
	t, count := v.Type(), v.Len()
	values = reflect.MakeSlice(reflect.SliceOf(t.Elem()), count, count)
	if keyPlan.hasReference() {
		keys = reflect.MakeSlice(reflect.SliceOf(t.Key()), count, count)
	}

	o := &w.order
	o.keys = o.keys[:0]
	o.bounds = append(slices.Grow(o.bounds[:0], count+1), 0)
	o.pairs = slices.Grow(o.pairs[:0], count)
	key := reflect.New(t.Key()).Elem()
	for pair := v.MapRange(); pair.Next(); {
		index, start := len(o.pairs), len(o.keys)
		key.SetIterKey(pair)
		values.Index(index).SetIterValue(pair)

		// Doubling allocates less than half of the bytes that append would.
		if cap(o.keys)-start < sketchBytes {
			o.keys = slices.Grow(o.keys, start+sketchBytes)
		}
		if keys.IsValid() {
			keys.Index(index).Set(key)
			o.keys = w.sketch(o.keys, start+sketchBytes, keyPlan, key)
		} else {
			o.keys = w.appendValue(o.keys, keyPlan, key)
		}
		o.bounds = append(o.bounds, len(o.keys))
		o.pairs = append(o.pairs, sortedPair{headOf(o.keys[start:]), index})
	}
	return keys, values
}

func (p *plan) hasReference() bool {
	return p.isReference() || slices.ContainsFunc(p.parts, (*plan).hasReference)
}

// sketch appends bytes that tell most values apart, until b has about the length limit. It numbers nothing.
func (w *snapshotWriter) sketch(b []byte, limit int, p *plan, v reflect.Value) []byte {
	switch {
	case len(b) >= limit:
	case p.marshals && v.Type() != timeType && (v.Kind() != reflect.Array || v.Type().Size() > sketchBytes):
		// Unlike a time or a UUID, it may write any number of bytes.
	case p.marshals:
		return w.appendValue(b, p, v)
	case p.isReference():
		return w.sketchReference(b, limit, p, v)
	case p.kind == reflect.String:
		b = binary.AppendUvarint(b, uint64(v.Len()))
		return append(b, v.String()[:min(v.Len(), sketchBytes)]...)
	case p.kind == reflect.Array:
		return w.sketchElements(b, limit, p, v)
	case p.kind == reflect.Struct:
		for i, field := range p.parts {
			b = w.sketch(b, limit, field, v.Field(i))
		}
	default:
		return w.appendValue(b, p, v)
	}
	return b
}

func (w *snapshotWriter) sketchReference(b []byte, limit int, p *plan, v reflect.Value) []byte {
	const isNil, isNumbered, isNew = 0, 1, 2
	if v.IsNil() {
		return append(b, isNil)
	}
	if number := w.bodies.find(v); number != 0 {
		return binary.AppendUvarint(append(b, isNumbered), uint64(number))
	}

	b = append(b, isNew)
	switch p.kind {
	case reflect.Pointer:
		return w.sketch(b, limit, p.parts[0], v.Elem())
	case reflect.Map:
		return binary.AppendUvarint(b, uint64(v.Len()))
	default:
		return w.sketchElements(b, limit, p, v)
	}
}

func (w *snapshotWriter) sketchElements(b []byte, limit int, p *plan, v reflect.Value) []byte {
	b = binary.AppendUvarint(b, uint64(v.Len()))
	for i := 0; i < min(v.Len(), sketchBytes) && len(b) < limit; i++ {
		b = w.sketch(b, limit, p.parts[0], v.Index(i))
	}
	return b
}
