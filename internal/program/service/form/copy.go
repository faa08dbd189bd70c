package form

import (
	"reflect"
	"time"
)

// MayShare reports whether a change to a value may reach a shallow copy of it.
func MayShare(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Pointer, reflect.Map, reflect.Interface:
		return !v.IsNil()
	case reflect.Slice:
		return v.Cap() > 0
	case reflect.Array:
		for n := range v.Len() {
			if MayShare(v.Index(n)) {
				return true
			}
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			if MayShare(field) {
				return v.Type() != reflect.TypeFor[time.Time]() // its zone never changes
			}
		}
	}
	return false
}

// Restore gives the decoded copy of a state the parts that its encoding leaves out, and that the first handler may
// rely on: volatile fields, empty maps, and pointers to zero. Both values must be addressable.
func Restore(to, from reflect.Value) {
	switch to.Kind() {
	case reflect.Pointer:
		if to.IsNil() && !from.IsNil() && from.Elem().IsZero() {
			to.Set(reflect.New(to.Type().Elem()))
		}
		if !to.IsNil() && !from.IsNil() {
			Restore(to.Elem(), from.Elem())
		}
	case reflect.Slice, reflect.Array:
		for n := range min(to.Len(), from.Len()) {
			Restore(to.Index(n), from.Index(n))
		}
	case reflect.Map:
		if to.IsNil() && !from.IsNil() {
			to.Set(reflect.MakeMap(to.Type()))
		}
		restoreEntries(to, from)
	case reflect.Struct:
		for n := range to.NumField() {
			switch f := to.Type().Field(n); {
			case isVolatile(f):
				exposed(to.Field(n)).Set(exposed(from.Field(n)))
			case jsonName(f) != "" && (f.IsExported() || f.Anonymous):
				Restore(exposed(to.Field(n)), exposed(from.Field(n)))
			}
		}
	}
}

func restoreEntries(to, from reflect.Value) {
	addressable := func(entry reflect.Value) reflect.Value {
		v := reflect.New(entry.Type()).Elem()
		v.Set(entry)
		return v
	}
	for _, key := range to.MapKeys() {
		if original := from.MapIndex(key); original.IsValid() {
			entry := addressable(to.MapIndex(key))
			Restore(entry, addressable(original))
			to.SetMapIndex(key, entry)
		}
	}
}

// exposed returns a field that can be read and set although it may be unexported.
func exposed(field reflect.Value) reflect.Value {
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}
