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

	"github.com/holdfast-io/holdfast/replica/internal/shared"
)

// largeBytes is the size from which a buffer is a rare one, such as a snapshot's, and a copy of it is costly.
const largeBytes = 8 << 20

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// Encode returns the bytes of a value.
func Encode(value any) (encoded []byte, err error) {
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	if encoded, err = Append((*buffer)[:0], value); len(encoded) >= largeBytes {
		*buffer = nil // the caller gets the buffer itself
		return encoded, err
	}
	*buffer = encoded
	return bytes.Clone(encoded), err
}

// Append appends the bytes of a value to b.
func Append(b []byte, value any) ([]byte, error) {
	var e encoder
	if split, ok := value.(*shared.Split); ok {
		e.split, value = split, split.Value
	}
	p, err := planOf(reflect.TypeOf(value))
	if err != nil {
		return b, err
	}
	if b = e.append(b, p, reflect.ValueOf(value), 0); e.err != nil {
		return b, fmt.Errorf("encode %T: %w", value, e.err)
	}
	return b, nil
}

var errDepth = errors.New("the value is nested too deeply")

type encoder struct {
	err      error
	split    *shared.Split // or nil
	cutBytes int           // of its cuts
}

// cutBytesMin is the length from which a reference costs less than a copy.
const cutBytesMin = 256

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
	case p.encoded:
		return append(b, v.Bytes()...)
	case p.shared && e.split != nil && v.Len() >= cutBytesMin:
		b = binary.AppendUvarint(b, uint64(v.Len()))
		e.split.Cuts = append(e.split.Cuts, shared.Cut{At: len(b), Bytes: v.Bytes()})
		e.cutBytes += v.Len()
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
	start, cutBefore := len(b), e.cutBytes
	for i, field := range p.parts {
		b = e.append(b, field, v.Field(i), depth)
	}
	var size [binary.MaxVarintLen64]byte
	n := binary.PutUvarint(size[:], uint64(len(b)-start+e.cutBytes-cutBefore))
	b[start-1] = size[0]
	if e.cutBytes > cutBefore {
		cuts := e.split.Cuts
		for i := len(cuts) - 1; i >= 0 && cuts[i].At > start; i-- {
			cuts[i].At += n - 1
		}
	}
	return slices.Insert(b, start, size[1:n]...)
}

// pair is an element of a map, with its key encoded.
type pair struct {
	key   []byte
	value reflect.Value
}

// appendMap appends the pairs in the order of their bytes. No key's bytes are the beginning of another
// one's, so the keys usually decide that order, and the values need no buffers of their own.
func (e *encoder) appendMap(b []byte, p *plan, v reflect.Value, depth int) []byte {
	split := e.split
	e.split = nil // keys and tied values have buffers of their own
	defer func() { e.split = split }()

	pairs := make([]pair, 0, v.Len())
	for i := v.MapRange(); i.Next(); {
		pairs = append(pairs, pair{e.append(nil, p.parts[1], i.Key(), depth), i.Value()})
	}
	slices.SortFunc(pairs, func(x, y pair) int { return bytes.Compare(x.key, y.key) })

	b = binary.AppendUvarint(b, uint64(len(pairs)))
	for len(pairs) > 0 {
		tied := 1
		for tied < len(pairs) && bytes.Equal(pairs[tied].key, pairs[0].key) {
			tied++
		}
		b = e.appendTied(b, p.parts[0], pairs[:tied], depth)
		pairs = pairs[tied:]
	}
	return b
}

// appendTied appends the pairs whose keys have the same bytes, in the order of their values. There can be
// several, such as two pointers to equal numbers. Each value is encoded once, because a repetition would
// multiply with each level of such maps.
func (e *encoder) appendTied(b []byte, p *plan, pairs []pair, depth int) []byte {
	key := pairs[0].key
	if len(pairs) == 1 {
		return e.append(append(b, key...), p, pairs[0].value, depth)
	}

	values := make([][]byte, len(pairs))
	for i := range pairs {
		values[i] = e.append(nil, p, pairs[i].value, depth)
	}
	slices.SortFunc(values, bytes.Compare)
	for _, value := range values {
		b = append(append(b, key...), value...)
	}
	return b
}

func appendSized[T string | []byte](b []byte, data T) []byte {
	// Without spare room, the next few bytes would copy a large field once more.
	if len(data) >= largeBytes {
		b = slices.Grow(b, len(data)+len(data)/64)
	}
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
