package gojson

import (
	"bytes"
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
)

// depthMax bounds the levels of a text that are searched for a misfit, since each level reads its text again.
const depthMax = 32

// part is a member of an object or an element of an array, with the place where it is decoded.
type part struct {
	name  string
	text  json.RawMessage
	into  reflect.Type // nil for a member that the struct does not have
	field *field       // nil in a map or a list
}

// partsOf splits a text for a struct, a map or a list. It returns nothing for any other text or type.
func partsOf(text []byte, t reflect.Type) (parts []part) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	opening, _ := decoder.Token() // nil after an error
	if !hasParts(t, opening) {
		return nil
	}
	fields := fieldsOf(t, nil)
	for decoder.More() {
		var p part
		if opening == json.Delim('{') {
			name, _ := decoder.Token() // Decode repeats its error
			p.name, _ = name.(string)
		}
		if decoder.Decode(&p.text) != nil {
			return nil
		}
		if t.Kind() != reflect.Struct {
			p.into = t.Elem()
		} else if p.field = find(fields, p.name); p.field != nil {
			p.into = p.field.Type
		}
		parts = append(parts, p)
	}
	return parts
}

// hasParts reports whether encoding/json itself decodes the parts of a text with a first token into a type.
func hasParts(t reflect.Type, opening json.Token) bool {
	isObject := opening == json.Delim('{') && (t.Kind() == reflect.Struct || t.Kind() == reflect.Map)
	isArray := opening == json.Delim('[') && (t.Kind() == reflect.Slice || t.Kind() == reflect.Array)
	return (isObject || isArray) && !decodesItself(t)
}

func decodesItself(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	return pointer.Implements(reflect.TypeFor[json.Unmarshaler]()) || pointer.Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) ||
		HasNewUnmarshaler(pointer)
}

// field is a field of a struct, or of a struct that is embedded in it.
type field struct {
	reflect.StructField
	through []string // the embedded structs that it is promoted from
	member  string   // its name in JSON
	other   string   // its name with the other release of Go
	embeds  bool     // it has the option "embed"
}

func hasOption(f reflect.StructField, option string) bool {
	return slices.Contains(strings.Split(f.Tag.Get("json"), ",")[1:], option)
}

// fieldsOf returns the fields of a struct that JSON has, the least nested ones first.
func fieldsOf(t reflect.Type, within []reflect.Type) (fields []field) {
	if t.Kind() != reflect.Struct || slices.Contains(within, t) {
		return nil
	}
	for f := range t.Fields() {
		tag := f.Tag.Get("json")
		switch name, _, _ := strings.Cut(tag, ","); {
		case tag == "-":
		case f.Anonymous && name == "" && pointee(f.Type).Kind() == reflect.Struct:
			for _, inner := range fieldsOf(pointee(f.Type), append(within, t)) {
				inner.through = slices.Insert(inner.through, 0, f.Name)
				fields = append(fields, inner)
			}
		case f.IsExported() || f.Anonymous:
			member, other := Names(f)
			fields = append(fields, field{StructField: f, member: member, other: other, embeds: name == "" && hasOption(f, "embed")})
		}
	}
	slices.SortStableFunc(fields, func(a, b field) int { return len(a.through) - len(b.through) })
	return fields
}

// find returns the field for the name of a member, or nil. As in encoding/json, an exact match comes first.
func find(fields []field, name string) *field {
	for _, matches := range []func(field) bool{
		func(f field) bool { return f.member == name },
		func(f field) bool { return strings.EqualFold(f.member, name) },
		func(f field) bool { return f.other == name },
	} {
		if i := slices.IndexFunc(fields, matches); i >= 0 {
			return &fields[i]
		}
	}
	return nil
}

// pointee returns the type behind pointers. It stops at a named one, which may point to itself.
func pointee(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer && t.Name() == "" {
		t = t.Elem()
	}
	return t
}

// typesIn returns a type and all types of its parts.
func typesIn(t reflect.Type) []reflect.Type {
	types := []reflect.Type{t}
	add := func(t reflect.Type) {
		if !slices.Contains(types, t) {
			types = append(types, t)
		}
	}
	for i := 0; i < len(types); i++ {
		switch t := types[i]; t.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
			add(t.Elem())
		case reflect.Struct:
			for _, f := range fieldsOf(t, nil) {
				add(f.Type)
			}
		}
	}
	return types
}
