package codec

// This file writes snapshots. A snapshot is a row of bodies, each after its size: the content of one
// pointer, slice or map. Inside a body, such a reference is 0 for nil, or else the number of its own body,
// from 1. No body contains another one, so a chain of any length needs no stack, and a reader that skips
// a newer field still finds the bodies which that field shares with older ones.

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"
)

const (
	// The size of a list or map with longCount elements or more gets longSizeBytes in advance, which hold
	// 32 GiB. Making room afterwards would move the whole body.
	longCount     = 128
	longSizeBytes = 5
)

// AppendSnapshot appends the values behind some pointers to b, in an encoding that keeps more than Append does:
//
//   - Pointers, maps and slices that are the same stay the same, also in cycles of any length, and also if they
//     are one of the roots. Two slices are the same if they have the same first element and length.
//   - An empty map or slice stays empty, and a nil one stays nil.
//   - A time.Time keeps its zone if KeepsZone says so.
//
// Slices that overlap in another way, and pointers to fields or elements, become copies. Equal values have
// equal bytes, unless the keys of a map differ only in their addresses or far behind them.
func AppendSnapshot(b []byte, roots ...any) ([]byte, error) {
	var w snapshotWriter
	for _, root := range roots {
		p, v, err := rootOf(root)
		if err != nil {
			return b, err
		}
		if w.bodies.find(v) != 0 {
			return b, fmt.Errorf("encode a snapshot: a %T is a root twice", root)
		}
		w.bodies.number(p, v)
	}

	// Each body may add others.
	for number := 1; number <= w.bodies.count && w.err == nil; number++ {
		next := w.bodies.at(number)
		b = w.appendBody(b, next.plan, next.reference)
	}
	if w.err != nil {
		return b, fmt.Errorf("encode a snapshot: %w", w.err)
	}
	return b, nil
}

func rootOf(root any) (*plan, reflect.Value, error) {
	v := reflect.ValueOf(root)
	if v.Kind() != reflect.Pointer || v.IsNil() {
		return nil, v, fmt.Errorf("a root of a snapshot is a %T: want a pointer that is not nil", root)
	}
	p, err := planOf(v.Type())
	return p, v, err
}

type snapshotWriter struct {
	encoder // for numbers, strings and marshalers
	bodies  numbering
	order   mapOrder
}

// isReference reports whether the values of a type have bodies.
func (p *plan) isReference() bool {
	return !p.marshals && (p.kind == reflect.Pointer || p.kind == reflect.Slice || p.kind == reflect.Map)
}

func (w *snapshotWriter) appendBody(b []byte, p *plan, v reflect.Value) []byte {
	if p.bytes {
		return appendSized(b, v.Bytes())
	}

	room := 1
	if p.kind != reflect.Pointer && v.Len() >= longCount {
		room = longSizeBytes
	}
	b = append(b, make([]byte, room)...)
	start := len(b)
	switch p.kind {
	case reflect.Pointer:
		b = w.appendValue(b, p.parts[0], v.Elem())
	case reflect.Map:
		b = w.appendPairs(b, p, v)
	default:
		b = w.appendElements(b, p, v)
	}
	return putSize(b, start, room)
}

// appendValue appends a part of a body. Its depth is at most that of its type.
func (w *snapshotWriter) appendValue(b []byte, p *plan, v reflect.Value) []byte {
	switch {
	case p.marshals && v.Type() == timeType:
		return appendSized(w.append(b, p, v, 0), storedZone(timeOf(v)))
	case p.marshals:
	case p.isReference() && v.IsNil():
		return append(b, 0)
	case p.isReference():
		return binary.AppendUvarint(b, uint64(w.bodies.number(p, v)))
	case p.kind == reflect.Array && !p.bytes:
		return w.appendElements(b, p, v)
	case p.kind == reflect.Struct:
		b = append(b, 0)
		start := len(b)
		for i, field := range p.parts {
			b = w.appendValue(b, field, v.Field(i))
		}
		return putSize(b, start, 1)
	}
	return w.append(b, p, v, 0)
}

func (w *snapshotWriter) appendElements(b []byte, p *plan, v reflect.Value) []byte {
	b = binary.AppendUvarint(b, uint64(v.Len()))
	for i := range v.Len() {
		b = w.appendValue(b, p.parts[0], v.Index(i))
	}
	return b
}

// putSize writes the size of b[start:] into the room before it. It pads a short number, and makes
// more room for a long one.
func putSize(b []byte, start, room int) []byte {
	var size [binary.MaxVarintLen64]byte
	n := binary.PutUvarint(size[:], uint64(len(b)-start))
	for ; n < room; n++ {
		size[n-1] |= 0x80
	}
	copy(b[start-room:start], size[:])
	return slices.Insert(b, start, size[room:n]...)
}
