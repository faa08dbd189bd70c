// Package plain encodes and decodes strings and structs of plain fields as encoding/json
// does, several times faster. Most states of entities are such structs, and each turn
// decodes and encodes one.
//
// Invariants:
//
//  1. Encode writes what json.Marshal writes, byte for byte.
//  2. If Decode accepts a text, json.Unmarshal accepts it with the same result.
//  3. Decode refuses everything else, and the caller uses encoding/json. If Decode has
//     written some fields before it refuses a text, json.Unmarshal writes them again or
//     refuses the text, too.
//
// The package has no options and reports no errors. It supports no slices, maps,
// pointers, floats or nested structs.
package plain

import (
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Plan describes the JSON form of a struct type. It is safe for concurrent use. A type
// that is not plain has a nil Plan.
type Plan struct{ fields []field }

type field struct {
	index     int
	name      string
	lead      string // name and colon, as they are written
	kind      reflect.Kind
	omitEmpty bool
}

// PlanOf returns the plan of a type, or nil if the type is not plain.
func PlanOf(t reflect.Type) *Plan {
	if t.Kind() != reflect.Struct || hasMethods(t) {
		return nil
	}
	p := &Plan{}
	for i := range t.NumField() {
		f := t.Field(i)
		switch {
		case f.Anonymous:
			return nil
		case !f.IsExported() || f.Tag.Get("json") == "-":
			continue
		}
		entry, ok := fieldOf(f)
		if !ok || p.find(entry.name) >= 0 {
			return nil
		}
		entry.index = i
		p.fields = append(p.fields, entry)
	}
	return p
}

func fieldOf(f reflect.StructField) (entry field, ok bool) {
	name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
	if name == "" {
		name = f.Name
	}
	entry = field{name: name, lead: strconv.Quote(name) + ":", kind: f.Type.Kind(), omitEmpty: options == "omitempty"}
	known := options == "" || entry.omitEmpty
	return entry, known && isPlainName(name) && IsScalar(f.Type)
}

// isPlainName reports whether JSON needs no escapes for a name, and a tag may contain
// it.
func isPlainName(name string) bool {
	for _, r := range name {
		if !('a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || r == '_' || r == '-') {
			return false
		}
	}
	return true
}

// IsScalar reports whether a type is a bool, a string or an integer without an encoding of its own.
func IsScalar(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Bool, reflect.String,
		reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return t != reflect.TypeFor[json.Number]() && !hasMethods(t)
	}
	return false
}

// hasMethods reports whether a type has its own methods for encoding or decoding.
func hasMethods(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[json.Marshaler]()) || p.Implements(reflect.TypeFor[json.Unmarshaler]()) ||
		p.Implements(reflect.TypeFor[encoding.TextMarshaler]()) || p.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// find returns the index of a field, or -1.
func (p *Plan) find(name string) int {
	return slices.IndexFunc(p.fields, func(f field) bool { return f.name == name })
}

// encodedMax is the size of a buffer on the stack, which fits most plain structs.
const encodedMax = 256

// Encode returns the text of the struct at pointer. Its capacity is its length, because
// it may be kept.
func (p *Plan) Encode(pointer any) (body []byte, ok bool) {
	if p == nil {
		return nil, false
	}
	return p.encode(pointer), true
}

func (p *Plan) encode(pointer any) []byte {
	var buffer [encodedMax]byte
	v := reflect.ValueOf(pointer).Elem()
	text := append(buffer[:0], '{')
	for i := range p.fields {
		f := &p.fields[i]
		value := v.Field(f.index)
		if f.omitEmpty && value.IsZero() {
			continue
		}
		if len(text) > 1 {
			text = append(text, ',')
		}
		text = appendValue(append(text, f.lead...), value, f.kind)
	}
	return clone(append(text, '}'))
}

// EncodeInteger returns the text of a number.
func EncodeInteger(n int64) []byte {
	var buffer [len("-9223372036854775808")]byte
	return clone(strconv.AppendInt(buffer[:0], n, 10))
}

// clone is bytes.Clone without its cost of growing a slice.
func clone(text []byte) []byte {
	body := make([]byte, len(text))
	copy(body, text)
	return body
}

func appendValue(text []byte, v reflect.Value, kind reflect.Kind) []byte {
	switch kind {
	case reflect.Bool:
		return strconv.AppendBool(text, v.Bool())
	case reflect.String:
		return AppendString(text, v.String())
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return strconv.AppendUint(text, v.Uint(), 10)
	default:
		return strconv.AppendInt(text, v.Int(), 10)
	}
}
