package codec

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"sync"
)

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// Encode returns the bytes of a value.
func Encode(value any) (encoded []byte, err error) {
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	*buffer, err = Append((*buffer)[:0], value)
	return bytes.Clone(*buffer), err
}

// Append appends the bytes of a value to b.
func Append(b []byte, value any) ([]byte, error) {
	p, err := planOf(reflect.TypeOf(value))
	if err != nil {
		return b, err
	}
	var e encoder
	if b = e.append(b, p, reflect.ValueOf(value), 0); e.err != nil {
		return b, fmt.Errorf("encode %T: %w", value, e.err)
	}
	return b, nil
}

var errDepth = errors.New("the value is nested too deeply")

type encoder struct{ err error }

func (e *encoder) append(b []byte, p *plan, v reflect.Value, depth int) []byte {
	switch depth++; {
	case e.err != nil:
	case depth > depthMax:
		e.err = errDepth
	case p.marshals:
		var data []byte
		data, e.err = addressable(v).Addr().Interface().(marshaler).MarshalBinary()
		return appendSized(b, data)
	case v.CanUint():
		return binary.AppendUvarint(b, v.Uint())
	case v.CanInt():
		return binary.AppendVarint(b, v.Int())
	case v.CanFloat():
		return binary.AppendUvarint(b, math.Float64bits(v.Float()))
	case p.bytes && p.kind == reflect.Array:
		return appendSized(b, addressable(v).Bytes())
	case p.bytes:
		return appendSized(b, v.Bytes())
	case p.kind == reflect.String:
		return appendSized(b, v.String())
	case p.kind == reflect.Struct:
		return e.appendStruct(b, p, v, depth)
	case p.kind == reflect.Map:
		return e.appendMap(b, p, v, depth)
	case p.kind == reflect.Slice, p.kind == reflect.Array:
		b = binary.AppendUvarint(b, uint64(v.Len()))
		for i := range v.Len() {
			b = e.append(b, p.parts[0], v.Index(i), depth)
		}
	case v.IsZero():
		return append(b, 0)
	case p.kind == reflect.Bool:
		return append(b, 1)
	default:
		return e.append(append(b, 1), p.parts[0], v.Elem(), depth)
	}
	return b
}

func (e *encoder) appendStruct(b []byte, p *plan, v reflect.Value, depth int) []byte {
	b = append(b, 0) // most sizes take one byte
	start := len(b)
	for i, field := range p.parts {
		b = e.append(b, field, v.Field(i), depth)
	}
	var size [binary.MaxVarintLen64]byte
	n := binary.PutUvarint(size[:], uint64(len(b)-start))
	b[start-1] = size[0]
	return slices.Insert(b, start, size[1:n]...)
}

func (e *encoder) appendMap(b []byte, p *plan, v reflect.Value, depth int) []byte {
	pairs := make([][]byte, 0, v.Len())
	for i := v.MapRange(); i.Next(); {
		pairs = append(pairs, e.append(e.append(nil, p.parts[1], i.Key(), depth), p.parts[0], i.Value(), depth))
	}
	slices.SortFunc(pairs, bytes.Compare)
	return append(binary.AppendUvarint(b, uint64(len(pairs))), bytes.Join(pairs, nil)...)
}

func appendSized[T string | []byte](b []byte, data T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(data))), data...)
}

func addressable(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return v
	}
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	return copied
}
