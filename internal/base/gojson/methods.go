package gojson

import (
	"encoding"
	"encoding/json"
	"reflect"
	"sync"
)

// appender has a method that only Go 1.27 calls.
type appender struct{}

func (appender) AppendText(to []byte) ([]byte, error) { return to, nil }

// callsNewMethods reports whether encoding/json calls AppendText, MarshalJSONTo and UnmarshalJSONFrom.
var callsNewMethods = sync.OnceValue(func() bool {
	text, _ := json.Marshal(appender{}) // its method cannot fail
	return string(text) == `""`
})

// HasNewMarshaler reports whether this release of Go writes a type with a method that Go 1.26 does not call.
func HasNewMarshaler(t reflect.Type) bool {
	_, has := t.MethodByName("MarshalJSONTo") // Go 1.26 has no interface for it
	return (has || t.Implements(reflect.TypeFor[encoding.TextAppender]())) && isChanged(t)
}

// HasNewUnmarshaler reports whether this release of Go reads a type with a method that Go 1.26 does not call.
func HasNewUnmarshaler(t reflect.Type) bool {
	_, has := t.MethodByName("UnmarshalJSONFrom")
	return has && isChanged(t)
}

// isChanged reports whether the new methods of a type change its JSON. Those of json.Number do what Go 1.26 does without them.
func isChanged(t reflect.Type) bool {
	return callsNewMethods() && pointee(t) != reflect.TypeFor[json.Number]()
}

// HasNewKeys reports whether a map has keys that Go 1.27 may write and Go 1.26 never does.
func HasNewKeys(t reflect.Type) bool {
	switch key := t.Key(); key.Kind() {
	case reflect.Float32, reflect.Float64, reflect.Interface, reflect.Pointer:
		return !key.Implements(reflect.TypeFor[encoding.TextMarshaler]())
	}
	return false
}
