package explore

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"slices"

	"github.com/holdfast-io/holdfast/replica"
)

// fingerprint is equal for values with equal contents, exported or not, at any address.
type fingerprint [sha256.Size]byte

// valuesMax bounds the values of one fingerprint. A value counts once for each path to it, so
// a web of pointers would take for ever.
const valuesMax = 1 << 18

// walk counts the values of a fingerprint.
type walk struct{ values int }

// fingerprintOf panics with ErrLargeState, which Model.Run returns.
func fingerprintOf(values ...any) fingerprint {
	var w walk
	return sha256.Sum256(w.appendValue(make([]byte, 0, 512), reflect.ValueOf(values), make([]reference, 0, 16)))
}

// reference is a pointer, map or slice whose contents are being appended.
type reference struct {
	address uintptr
	of      reflect.Type
}

// nodeType ends the walk: a Context leads to the runtime's side of the node.
var nodeType = reflect.TypeFor[*replica.Node]()

func (w *walk) appendValue(b []byte, v reflect.Value, open []reference) []byte {
	if w.values++; w.values > valuesMax {
		panic(ErrLargeState)
	}
	switch kind := v.Kind(); {
	case v.CanInt():
		return binary.AppendVarint(b, v.Int())
	case v.CanUint():
		return binary.AppendUvarint(b, v.Uint())
	case v.CanFloat():
		return binary.AppendUvarint(b, math.Float64bits(v.Float()))
	case v.CanComplex():
		return fmt.Append(b, v.Complex())
	case kind == reflect.String:
		return append(binary.AppendUvarint(b, uint64(v.Len())), v.String()...)
	case kind == reflect.Struct:
		for i := range v.NumField() {
			b = w.appendValue(b, v.Field(i), open)
		}
		return b
	case kind == reflect.Array:
		return w.appendList(b, v, open)
	case v.IsZero() || v.Type() == nodeType:
		return append(b, 0)
	case kind == reflect.Interface:
		return w.appendValue(append(append(b, v.Elem().Type().String()...), 0), v.Elem(), open)
	case kind == reflect.Func: // its code, without its captured variables
		return binary.AppendUvarint(b, uint64(v.Pointer()))
	case kind == reflect.Pointer || kind == reflect.Map || kind == reflect.Slice:
		return w.appendReference(b, v, open)
	}
	return append(b, 1)
}

func (w *walk) appendReference(b []byte, v reflect.Value, open []reference) []byte {
	r := reference{v.Pointer(), v.Type()}
	cycle := slices.Index(open, r)
	if b = binary.AppendUvarint(b, uint64(cycle+2)); cycle >= 0 {
		return b
	}
	switch open = append(open, r); v.Kind() {
	case reflect.Pointer:
		return w.appendValue(b, v.Elem(), open)
	case reflect.Slice:
		return w.appendList(b, v, open)
	}
	entries := make([][]byte, 0, v.Len())
	for key, value := range v.Seq2() {
		entries = append(entries, w.appendValue(w.appendValue(nil, key, open), value, open))
	}
	slices.SortFunc(entries, bytes.Compare)
	return append(binary.AppendUvarint(b, uint64(len(entries))), slices.Concat(entries...)...)
}

func (w *walk) appendList(b []byte, v reflect.Value, open []reference) []byte {
	b = binary.AppendUvarint(b, uint64(v.Len()))
	for i := range v.Len() {
		b = w.appendValue(b, v.Index(i), open)
	}
	return b
}
