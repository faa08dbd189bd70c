package codec

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
)

// Decode replaces a value with that of the bytes. It copies them, so a small part of a message does not
// keep the whole one in memory.
func Decode[T any](b []byte, value *T) error { return DecodeShallow(b, value, depthMax) }

// DecodeShallow is Decode for a value with at most depth levels, so that it can become a part of others.
// Each struct, list, map and pointer adds a level to its parts. No value has more than 1,000.
func DecodeShallow[T any](b []byte, value *T, depth int) error {
	p, err := planOf(reflect.TypeFor[T]())
	if err != nil {
		return err
	}
	v, d := reflect.ValueOf(value).Elem(), decoder{rest: b}
	v.SetZero()
	d.decode(p, v, depthMax-min(max(depth, 0), depthMax))
	if !d.require(len(d.rest) == 0, "bytes follow the value") {
		return fmt.Errorf("decode %v: %w", v.Type(), d.err)
	}
	return nil
}

type decoder struct {
	rest      []byte
	allocated uint64
	err       error
}

// require keeps the first failure, and reports whether there is none.
func (d *decoder) require(ok bool, failure string) bool {
	if !ok && d.err == nil {
		d.err = errors.New(failure)
	}
	return d.err == nil
}

// decode fills a zero value. The bytes of every value begin with a varint.
func (d *decoder) decode(p *plan, v reflect.Value, depth int) {
	const outOfRange = "a number is out of range"
	number, n := binary.Uvarint(d.rest)
	d.rest = d.rest[max(n, 0):]
	switch depth++; {
	case !d.require(n > 0, "a number is incomplete"):
	case depth > depthMax:
		d.err = errDepth
	case p.marshals:
		d.unmarshal(v, d.take(number))
	case v.CanUint():
		d.require(!v.OverflowUint(number), outOfRange)
		v.SetUint(number)
	case v.CanInt():
		signed := int64(number>>1) ^ -int64(number&1)
		d.require(!v.OverflowInt(signed), outOfRange)
		v.SetInt(signed)
	case v.CanFloat():
		v.SetFloat(math.Float64frombits(number))
	case p.kind == reflect.Array && !d.require(number == uint64(v.Len()), "an array has another length"):
	case number == 0:
	case p.kind == reflect.Bool:
		v.SetBool(d.require(number == 1, outOfRange))
	case p.bytes && p.kind == reflect.Array:
		copy(v.Bytes(), d.take(number))
	case p.shared:
		v.SetBytes(d.take(number))
	case p.bytes:
		v.SetBytes(slices.Clone(d.take(number)))
	case p.kind == reflect.String:
		v.SetString(string(d.take(number)))
	case p.kind == reflect.Struct:
		fields := d.take(number)
		after := d.rest
		d.rest = fields
		for i := 0; i < len(p.parts) && len(d.rest) > 0; i++ {
			d.decode(p.parts[i], v.Field(i), depth)
		}
		d.rest = after
	case d.has(number):
		d.decodeElements(p, v, int(number), depth)
	}
}

// unmarshal gives a program's method a copy. If it kept a part of the input, a change of the value would
// alter an entry or a snapshot that the log has yet to send.
func (d *decoder) unmarshal(v reflect.Value, data []byte) {
	if d.err != nil {
		return
	}
	if v.Type() != timeType {
		data = slices.Clone(data)
	}
	d.err = v.Addr().Interface().(marshaler).UnmarshalBinary(data)
}

func (d *decoder) decodeElements(p *plan, v reflect.Value, count, depth int) {
	t := v.Type()
	switch {
	case !d.allocate(t.Elem(), count):
	case p.kind == reflect.Pointer:
		d.require(count == 1, "a pointer has several values")
		v.Set(reflect.New(t.Elem()))
		d.decode(p.parts[0], v.Elem(), depth)
	case p.kind == reflect.Map:
		v.Set(reflect.MakeMap(t))
		for ; count > 0 && d.allocate(t.Key(), 1); count-- {
			key, element := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
			d.decode(p.parts[1], key, depth)
			d.decode(p.parts[0], element, depth)
			v.SetMapIndex(key, element)
		}
	case p.kind == reflect.Slice:
		v.Grow(count)
		v.SetLen(count)
		fallthrough
	default:
		for i := 0; i < count && d.err == nil; i++ {
			d.decode(p.parts[0], v.Index(i), depth)
		}
	}
}

func (d *decoder) allocate(t reflect.Type, count int) bool {
	d.allocated += uint64(t.Size()) * uint64(count)
	return d.require(d.allocated <= decodedBytesMax, "the value needs more than 1 GiB")
}

func (d *decoder) has(bytes uint64) bool {
	return d.require(bytes <= uint64(len(d.rest)), "the bytes end too early")
}

func (d *decoder) take(n uint64) (data []byte) {
	if d.has(n) {
		data, d.rest = d.rest[:n:n], d.rest[n:]
	}
	return data
}
