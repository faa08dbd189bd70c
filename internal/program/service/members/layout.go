package members

import (
	"reflect"

	"github.com/holdfast-io/holdfast/internal/base/value"
)

// Layout describes structs that encoding/json does not write. It returns a struct with a field for each member in the JSON of
// such a type. A nil Layout changes no type.
type Layout func(reflect.Type) reflect.Type

func (l Layout) apply(t reflect.Type) reflect.Type {
	if l == nil {
		return t
	}
	return l(t)
}

func (l Layout) maker(stored Stored) maker {
	return maker{layout: l, stored: stored, made: map[reflect.Type]*Form{}, opaque: map[reflect.Type]bool{}}
}

// Of is the function Of with a layout.
func (l Layout) Of(t reflect.Type, stored Stored) *Form {
	m := l.maker(stored)
	m.findOpaque(t)
	return m.form(t).detached()
}

// Open is the function Open with a layout.
func (l Layout) Open(t reflect.Type, stored Stored) OpenForm {
	m := l.maker(stored)
	m.open = true
	f := m.form(t)
	return OpenForm{f, m.custom, t}
}

// ValueType is the function ValueType with a layout.
func (l Layout) ValueType(t reflect.Type, stored Stored) *value.Type {
	m := typeMaker{maker: l.maker(stored), types: map[reflect.Type]*value.Type{}}
	return m.wholeType(t)
}
