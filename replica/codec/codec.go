// Package codec encodes the messages and records of components, and prints them for traces.
//
// A value is made of booleans, numbers, strings, slices, arrays, maps, pointers, structs whose
// fields are all exported, and types with MarshalBinary and UnmarshalBinary.
//
// Invariants:
//
//  1. Equal values have equal bytes, also with maps. Empty slices and maps decode as nil.
//  2. A struct may gain fields at its end: absent fields are zero, and unknown ones are skipped.
//  3. No input makes Decode panic, or allocate more than 1 GiB for lists and pointers.
//
// Numbers are varints. Strings and structs begin with their size in bytes, slices and maps with
// their length, and pointers with 0 or 1. Names are not encoded; a Layout has them.
//
// AppendSnapshot has a second encoding, for a state that a program goes on changing. It keeps shared
// memory, empty slices and maps, and the zones of times. Its bound on memory is in proportion to its input.
package codec

import (
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"sync"

	"github.com/holdfast-io/holdfast/replica/internal/shared"
)

const (
	// depthMax bounds nested values, and with them the stack. It ends cycles of pointers.
	depthMax = 1000
	// decodedBytesMax bounds the memory for one value: one byte can stand for a large struct.
	decodedBytesMax = 1 << 30
)

// plan is a type that was checked.
type plan struct {
	kind     reflect.Kind
	marshals bool
	bytes    bool    // a slice or array of bytes
	shared   bool    // shared.Bytes
	encoded  bool    // shared.Encoded
	parts    []*plan // fields; or the element, and then the key of a map
}

type marshaler interface {
	encoding.BinaryMarshaler
	encoding.BinaryUnmarshaler
}

var plans sync.Map // by reflect.Type

// Check returns an error unless values of a type can be encoded.
func Check[T any]() error {
	_, err := planOf(reflect.TypeFor[T]())
	return err
}

func planOf(t reflect.Type) (*plan, error) {
	if p, ok := plans.Load(t); ok {
		return p.(*plan), nil
	}
	if t == nil {
		return nil, errors.New("cannot encode nil")
	}
	p, err := newPlan(t, map[reflect.Type]*plan{})
	if err != nil {
		return nil, fmt.Errorf("cannot encode %v: %w", t, err)
	}
	plans.Store(t, p)
	return p, nil
}

func newPlan(t reflect.Type, begun map[reflect.Type]*plan) (*plan, error) {
	if p := begun[t]; p != nil {
		return p, nil
	}
	p := &plan{kind: t.Kind(), marshals: reflect.PointerTo(t).Implements(reflect.TypeFor[marshaler]())}
	p.shared = t == reflect.TypeFor[shared.Bytes]()
	p.encoded = t == reflect.TypeFor[shared.Encoded]()
	if begun[t] = p; p.marshals {
		return p, nil
	}
	var parts []reflect.Type
	switch p.kind {
	case reflect.Struct:
		for field := range t.Fields() {
			if !field.IsExported() {
				return nil, fmt.Errorf("field %s of %v is not exported", field.Name, t)
			}
			parts = append(parts, field.Type)
		}
	case reflect.Slice, reflect.Array, reflect.Pointer:
		parts, p.bytes = append(parts, t.Elem()), p.kind != reflect.Pointer && t.Elem().Kind() == reflect.Uint8
	case reflect.Map:
		parts = append(parts, t.Elem(), t.Key())
	case reflect.Interface, reflect.Func, reflect.Chan, reflect.UnsafePointer, reflect.Complex64, reflect.Complex128:
		return nil, fmt.Errorf("%v is not plain data: use numbers, strings, lists, maps and structs", t)
	}
	for _, t := range parts {
		part, err := newPlan(t, begun)
		if err != nil {
			return nil, err
		}
		p.parts = append(p.parts, part)
	}
	return p, nil
}
