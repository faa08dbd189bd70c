package protobuf

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// This file walks a tree of JSON values along the schema of a message. The limit of encoding/json on nesting bounds each recursion.

type object = map[string]any

func parse(text []byte) (tree any, err error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if d.Decode(&tree) != nil || len(bytes.TrimSpace(text[d.InputOffset():])) > 0 {
		return nil, errors.New("it is not JSON; send protobuf's JSON, not its binary format")
	}
	return tree, nil
}

func textOf(tree any) []byte {
	text, _ := json.Marshal(tree) // a tree always has a JSON form
	return text
}

func namesOf(o object) []string { return slices.Sorted(maps.Keys(o)) }

// fieldOf returns the field for a member, or nil. Like encoding/json, it accepts a name in another case.
func fieldOf(d protoreflect.MessageDescriptor, name string) protoreflect.FieldDescriptor {
	fields := d.Fields()
	if f := cmp.Or(fields.ByTextName(name), fields.ByJSONName(name)); f != nil {
		return f
	}
	for n := range fields.Len() {
		if strings.EqualFold(fields.Get(n).TextName(), name) {
			return fields.Get(n)
		}
	}
	return nil
}

// mapElements returns the value of a field with each element replaced. The place of an element is its index or key in
// brackets, or empty. A value that is not the list or map of its field stays as it is.
func mapElements(v any, f protoreflect.FieldDescriptor, replace func(element any, place string) any) any {
	if items, ok := v.([]any); ok && f.IsList() {
		replaced := make([]any, len(items))
		for n, item := range items {
			replaced[n] = replace(item, "["+strconv.Itoa(n)+"]")
		}
		return replaced
	}
	if entries, ok := v.(object); ok && f.IsMap() {
		replaced := make(object, len(entries))
		for _, key := range namesOf(entries) {
			replaced[key] = replace(entries[key], "["+key+"]")
		}
		return replaced
	}
	if v == nil || f.IsList() || f.IsMap() {
		return v
	}
	return replace(v, "")
}
