package form

import (
	"encoding/json"
	"reflect"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/gojson"
)

var (
	timeType = reflect.TypeFor[time.Time]()
	rawType  = reflect.TypeFor[json.RawMessage]()
)

// Schema returns the JSON schema of a type.
func Schema(t reflect.Type, stored Stored) []byte {
	text, _ := json.Marshal(describer{stored: stored}.describe(t, nil)) // maps of strings always have a JSON form
	return text
}

// describer makes schemas.
type describer struct {
	stored Stored
	frozen bool // see FrozenSchema
}

// describe returns the schema of a type as encoding/json encodes it. A recursive use of
// a type accepts any value.
func (d describer) describe(t reflect.Type, above []reflect.Type) map[string]any {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	element, list, stored := d.stored(t)
	switch {
	case t == timeType:
		return map[string]any{"type": "string", "format": "date-time"}
	case t == rawType, reflect.PointerTo(t).Implements(jsonMarshaler), slices.Contains(above, t):
		if !stored || slices.Contains(above, t) {
			return map[string]any{}
		}
		return d.collection(element, list, append(slices.Clip(above), t))
	case reflect.PointerTo(t).Implements(textMarshaler):
		return map[string]any{"type": "string"}
	}
	above = append(slices.Clip(above), t)
	switch t.Kind() {
	case reflect.Bool:
		return map[string]any{"type": "boolean"}
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return map[string]any{"type": "integer", "format": "int64"}
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Uintptr:
		return map[string]any{"type": "integer", "minimum": 0}
	case reflect.Float32, reflect.Float64:
		return map[string]any{"type": "number"}
	case reflect.String:
		return map[string]any{"type": "string"}
	case reflect.Slice, reflect.Array:
		if t.Elem().Kind() == reflect.Uint8 && t.Kind() == reflect.Slice {
			return map[string]any{"type": "string", "contentEncoding": "base64"}
		}
		return map[string]any{"type": "array", "items": d.describe(t.Elem(), above)}
	case reflect.Map:
		return map[string]any{"type": "object", "additionalProperties": d.describe(t.Elem(), above)}
	case reflect.Struct:
		properties := map[string]any{}
		if d.frozen {
			d.addFrozenProperties(properties, t, above)
		} else {
			d.addProperties(properties, t, above)
		}
		return map[string]any{"type": "object", "properties": properties}
	}
	return map[string]any{}
}

func (d describer) collection(element reflect.Type, list bool, above []reflect.Type) map[string]any {
	if list {
		return map[string]any{"type": "array", "items": d.describe(element, above)}
	}
	return map[string]any{"type": "object", "additionalProperties": d.describe(element, above)}
}

// addProperties adds the fields of a struct, and those of its embedded structs.
func (d describer) addProperties(properties map[string]any, t reflect.Type, above []reflect.Type) {
	for _, f := range gojson.Fields(t) {
		if f.Role != gojson.Written || slices.ContainsFunc(f.Path(), func(step *gojson.Field) bool { return isVolatile(step.StructField) }) {
			continue
		}
		within := slices.Clone(above)
		for _, step := range f.Path() {
			within = append(within, step.Owner)
		}
		schema := d.describe(f.Type, within)
		if f.HasOption("string") && isQuotable(f.Type, schema) {
			schema = map[string]any{"type": "string"}
		}
		properties[f.Member] = schema
	}
}

// isQuotable reports whether the option "string" makes a string of a type with a schema. It reaches through one pointer.
func isQuotable(t reflect.Type, schema map[string]any) bool {
	if t.Kind() == reflect.Pointer && t.Name() == "" {
		t = t.Elem()
	}
	return t.Kind() != reflect.Pointer && slices.Contains([]any{"boolean", "integer", "number"}, schema["type"])
}
