package loss

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/internal/base/gojson"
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
	for _, f := range gojson.Fields(t) {
		if hasData(&f) {
			fields = append(fields, newField(&f))
		}
	}
	return fields
}

// hasData reports whether a field has data of its own. A struct that is embedded as a value has only that of its fields.
func hasData(f *gojson.Field) bool {
	if f.Role == gojson.Embedded && f.Type.Kind() == reflect.Struct {
		return false
	}
	return !slices.ContainsFunc(f.Path(), func(step *gojson.Field) bool { return isExempt(step.Owner, step.StructField) })
}

// ownerIn returns the struct that declares a field, which is the outer struct or is embedded in it.
func (f *field) ownerIn(outer reflect.Type) reflect.Type {
	if len(f.Index) > 1 {
		outer = outer.FieldByIndex(f.Index[:len(f.Index)-1]).Type
	}
	return pointee(outer)
}

func pointee(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

type zeroer interface{ IsZero() bool }

func newField(of *gojson.Field) field {
	f := field{StructField: of.StructField, omitEmpty: of.HasOption("omitempty"), omitZero: of.HasOption("omitzero")}
	f.Name = of.Selector()
	switch of.Role {
	case gojson.Unexported:
		f.role = unexported
	case gojson.Shadowed, gojson.Repeated:
		f.role = shadowed
	case gojson.Embedded:
		f.role = flattened
	}
	methods := reflect.PointerTo(pointee(f.Type))
	f.asksZero = f.omitZero && f.Type != timeType && methods.Implements(reflect.TypeFor[zeroer]())
	if of.HasOption("string") && (writes(methods) || reads(methods)) {
		f.quoted = reflect.StructOf([]reflect.StructField{{Name: "Value", Type: f.Type, Tag: `json:",string"`}})
	}
	return f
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
	return (f.omitEmpty || (f.omitZero && !f.asksZero)) && v.IsZero()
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
