package loss

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"sync"
	"unicode"
)

// role says what encoding/json does with a field.
type role uint8

const (
	written    role = iota
	unexported      // it is skipped
	shadowed        // another field has its name
	bypassed        // the method of an embedded field writes the struct
	flattened       // an embedded pointer, whose fields are written in its place
)

// field is a field of a struct or of a struct that is embedded in it. Its Index and Name
// are paths from the outer struct.
type field struct {
	reflect.StructField
	role role
	plan *Plan // if it is written

	member    string // its name in JSON
	tagged    bool   // the tag has that name
	exempt    bool
	omitEmpty bool
	omitZero  bool
	asksZero  bool         // its method IsZero decides whether it is omitted
	quoted    reflect.Type // a struct of only this field, if it has methods and the option "string"
}

// fieldsOf returns the fields of a struct that have data.
func fieldsOf(t reflect.Type, s style) (fields []field) {
	if s == promoted {
		writer := promoter(t)
		for i := range t.NumField() {
			f := field{StructField: t.Field(i), role: bypassed}
			if i == writer {
				fields = append(fields, field{StructField: f.StructField})
			} else if !isExempt(t, f.StructField) {
				fields = append(fields, f)
			}
		}
		return fields
	}
	all := flatten(t, &field{}, nil)
	for i, f := range all {
		if f.role == written && isShadowed(all, i) {
			f.role = shadowed
		}
		if !f.exempt {
			fields = append(fields, f)
		}
	}
	return fields
}

// flatten returns the fields of a struct that is embedded as outer, within other structs.
func flatten(t reflect.Type, outer *field, within []reflect.Type) (fields []field) {
	within = append(slices.Clip(within), t)
	for i := range t.NumField() {
		f := field{StructField: t.Field(i)}
		if f.Tag.Get("json") == "-" {
			continue
		}
		f.exempt = outer.exempt || isExempt(t, f.StructField)
		f.readTag()
		f.Index, f.Name = append(slices.Clip(outer.Index), i), strings.TrimPrefix(outer.Name+"."+f.Name, ".")
		inner := pointee(f.Type)
		embeds := f.Anonymous && inner.Kind() == reflect.Struct
		switch {
		case embeds && !f.tagged && slices.Contains(within, inner):
			f.role = shadowed
		case embeds && !f.tagged:
			fields = append(fields, flatten(inner, &f, within)...)
			if f.role = flattened; inner == f.Type {
				continue
			}
		case !f.IsExported() && !embeds:
			f.role = unexported
		}
		fields = append(fields, f)
	}
	return fields
}

func pointee(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

type zeroer interface{ IsZero() bool }

func (f *field) readTag() {
	parts := strings.Split(f.Tag.Get("json"), ",")
	name, options := parts[0], parts[1:]
	f.tagged = name != "" && !strings.ContainsFunc(name, func(r rune) bool { // encoding/json ignores other names
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("!#$%&()*+-./:;<=>?@[]^_{|}~ ", r)
	})
	if f.member = f.Name; f.tagged {
		f.member = name
	}
	f.omitEmpty, f.omitZero = slices.Contains(options, "omitempty"), slices.Contains(options, "omitzero")
	methods := reflect.PointerTo(pointee(f.Type))
	f.asksZero = f.omitZero && f.Type != timeType && methods.Implements(reflect.TypeFor[zeroer]())
	if slices.Contains(options, "string") && (writes(methods) || reads(methods)) {
		f.quoted = reflect.StructOf([]reflect.StructField{{Name: "Value", Type: f.Type, Tag: `json:",string"`}})
	}
}

// isShadowed reports whether a field loses its name. The least nested field has it, then the
// tagged one; if several remain, none has it.
func isShadowed(all []field, i int) bool {
	f := &all[i]
	for j := range all {
		other := &all[j]
		if j == i || other.role != written || other.member != f.member {
			continue
		}
		if len(other.Index) < len(f.Index) || len(other.Index) == len(f.Index) && (other.tagged || !f.tagged) {
			return true
		}
	}
	return false
}

// isExempt reports whether a field of a struct has no data, by its tag or by its type.
func isExempt(of reflect.Type, f reflect.StructField) bool {
	t := pointee(f.Type)
	switch {
	case f.Name == "_", f.Tag.Get("json") == "-", f.Tag.Get("holdfast") == "volatile":
		return true
	case t.Kind() == reflect.Func, t.Kind() == reflect.Chan, t == reflect.TypeFor[context.Context]():
		return true
	case t.PkgPath() == "sync":
		return t != reflect.TypeFor[sync.Map]()
	}
	return isProtobuf(of) && (f.Name == "state" || f.Name == "sizeCache")
}

// isProtobuf reports whether protoc-gen-go has generated a struct.
func isProtobuf(t reflect.Type) bool {
	return t.NumField() > 0 && t.Field(0).Name == "state" && strings.HasPrefix(t.Field(0).Type.PkgPath(), "google.golang.org/protobuf/")
}

// dropped returns why a field that is not written does not come back, and what to do.
func (f *field) dropped() string {
	switch {
	case f.role == shadowed:
		return "another field has the same name in JSON; give one of them another name"
	case f.role == bypassed:
		return "the marshaler of an embedded field writes the struct without it; give the embedded field a name"
	case f.role == flattened:
		return "encoding/json cannot set an embedded pointer to an unexported struct; export the struct, or embed it as a value"
	case f.Name == "unknownFields":
		return "JSON does not keep the unknown fields of a protobuf message; use WithCodec, or discard them"
	}
	return "it is not exported; export it, or tag it `holdfast:\"volatile\"` if it may be lost"
}

// isOmitted reports whether the tag of a field omits a value, without asking its methods.
func (f *field) isOmitted(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Slice, reflect.Map:
		if f.omitEmpty && v.Len() == 0 {
			return true
		}
	case reflect.Struct, reflect.Array:
		return f.omitZero && !f.asksZero && v.IsZero()
	}
	return (f.omitEmpty || f.omitZero && !f.asksZero) && v.IsZero()
}

// isEmpty reports whether a value has no data.
func isEmpty(v reflect.Value) bool {
	switch {
	case v.IsZero():
		return true
	case v.Kind() == reflect.Slice, v.Kind() == reflect.Map:
		return v.Len() == 0
	case v.Kind() == reflect.Array:
		for i := range v.Len() {
			if !isEmpty(v.Index(i)) {
				return false
			}
		}
		return true
	case v.Kind() != reflect.Struct:
		return false
	}
	for i := range v.NumField() {
		if !isEmpty(v.Field(i)) && !isExempt(v.Type(), v.Type().Field(i)) {
			return false
		}
	}
	return true
}
