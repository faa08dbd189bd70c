// Package reusetest makes strings whose memory is later overwritten, as fasthttp does with those of a request.
//
// Invariants:
//
//  1. [Memory.Overwrite] changes every byte that the Memory has handed out.
//  2. [Memory.Fill] finds fields by reflection, so a test covers those that are added later.
package reusetest

import (
	"reflect"
	"unsafe"
)

// Memory hands out strings and bytes. The zero value is ready, and is for one goroutine.
type Memory struct{ buffers [][]byte }

// Bytes returns a text as bytes that are valid until Overwrite.
func (m *Memory) Bytes(text string) []byte {
	buffer := []byte(text)
	m.buffers = append(m.buffers, buffer)
	return buffer
}

// String returns a copy of a text that is valid until Overwrite.
func (m *Memory) String(text string) string {
	return unsafe.String(unsafe.SliceData(m.Bytes(text)), len(text))
}

// Overwrite sets all bytes to '#'.
func (m *Memory) Overwrite() {
	for _, buffer := range m.buffers {
		for i := range buffer {
			buffer[i] = '#'
		}
	}
}

// Fill puts a text of this Memory into each string that exported fields lead to. Slices and maps get one element.
// It leaves out interfaces, and the fields with the given names. The type must not be recursive without them.
func (m *Memory) Fill(pointer any, except ...string) {
	skipped := map[string]bool{}
	for _, name := range except {
		skipped[name] = true
	}
	m.fill(reflect.ValueOf(pointer).Elem(), skipped)
}

func (m *Memory) fill(v reflect.Value, skipped map[string]bool) {
	filled := func(t reflect.Type) reflect.Value {
		part := reflect.New(t).Elem()
		m.fill(part, skipped)
		return part
	}

	switch t := v.Type(); {
	case t.Kind() == reflect.String:
		v.SetString(m.String("text"))
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		v.SetBytes(m.Bytes("text"))
	case t.Kind() == reflect.Slice:
		v.Set(reflect.Append(v, filled(t.Elem())))
	case t.Kind() == reflect.Pointer:
		v.Set(filled(t.Elem()).Addr())
	case t.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(filled(t.Key()), filled(t.Elem()))
	case t.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() && !skipped[field.Name] {
				m.fill(value, skipped)
			}
		}
	}
}
