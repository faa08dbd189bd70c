package form

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
)

// FrozenSchema returns the schema that release 0.6.0 gives a type. Its hashes are stored, and another hash rebuilds a
// view, so it must never change. It is wrong for some structs: show Schema instead.
func FrozenSchema(t reflect.Type, stored Stored) []byte {
	text, _ := json.Marshal(describer{stored: stored, frozen: true}.describe(t, nil)) // maps of strings always have a JSON form
	return text
}

// addFrozenProperties adds the fields of a struct, and those of its embedded structs.
func (d describer) addFrozenProperties(properties map[string]any, t reflect.Type, above []reflect.Type) {
	for f := range t.Fields() {
		name := jsonName(f)
		embedded := f.Type
		if embedded.Kind() == reflect.Pointer {
			embedded = embedded.Elem()
		}
		switch {
		case name == "" || isVolatile(f):
		case f.Anonymous && embedded.Kind() == reflect.Struct && f.Tag.Get("json") == "" && !slices.Contains(above, embedded):
			d.addFrozenProperties(properties, embedded, append(slices.Clip(above), embedded))
		case !f.IsExported():
		case strings.Contains(f.Tag.Get("json"), ",string"):
			properties[name] = map[string]any{"type": "string"}
		default:
			properties[name] = d.describe(f.Type, above)
		}
	}
}
