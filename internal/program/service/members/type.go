package members

import (
	"reflect"

	"github.com/holdfast-io/holdfast/internal/base/gojson"
)

// TypeOf returns the type that reads a member of an object, or an item of an array, if t reads the whole. All parts of
// an interface have the type of the interface. The result is nil if t is nil, lacks the member or decodes itself.
func TypeOf(t reflect.Type, member string, stored Stored) reflect.Type {
	if t == nil {
		return nil
	}
	t = gojson.Indirect(t)
	if element, _, ok := stored(t); ok {
		return element
	}

	switch {
	case t.Kind() == reflect.Interface:
		return t
	case isCustom(t):
		return nil
	case hasElement(t):
		return t.Elem()
	case t.Kind() == reflect.Struct:
		form := Form{fields: declaredMembers(t)}
		if n := form.find([]byte(member), 0); n >= 0 {
			return form.fields[n].source.Type
		}
	}
	return nil
}
