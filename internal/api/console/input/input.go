// Package input makes a form from the JSON schema of a handler's input, and JSON from the form.
//
// Invariants:
//
//  1. Numbers pass as they were typed, without rounding.
//  2. A form with both JSON and fields is refused, so that neither is dropped.
package input

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/api/console/show"
)

// Form has a field for each member of an object, or one for another value. The user may write the
// whole input as JSON instead.
type Form struct {
	Fields []Field
	Whole  string // the parameter "json"
	Number bool   // the input is one number, so its field is required and replaces Whole
	None   bool   // the handler takes no input
	object bool
}

// Field is a control of a form.
type Field struct {
	Label string
	Type  string // string, integer, number, boolean or JSON
	Value string
}

// Name returns the name of the field's parameter.
func (f Field) Name() string { return "in." + f.Label }

// Pattern returns the texts that a browser accepts in the field, or "" for all.
func (f Field) Pattern() string {
	const integer = `-?(0|[1-9]\d*)`
	switch f.Type {
	case "integer":
		return `\s*` + integer + `\s*`
	case "number":
		return `\s*` + integer + `(\.\d+)?([eE][+\-]?\d+)?\s*`
	}
	return ""
}

type schema struct {
	Type       string
	Properties json.RawMessage
}

func parse(text json.RawMessage) (s schema) {
	_ = json.Unmarshal(text, &s) // an unknown schema takes JSON
	return s
}

// New returns the form for a schema, with the submitted values.
func New(text json.RawMessage, values url.Values) Form {
	s := parse(text)
	members := show.Members(s.Properties)
	form := Form{Whole: strings.TrimSpace(values.Get("json")), object: len(members) > 0}
	form.None = len(text) == 0 || (!form.object && s.Properties != nil)
	if s.Properties == nil && s.Type != "" {
		members = []show.Member{{Name: "input", Value: text}}
	}
	for _, member := range members {
		field := Field{Label: member.Name, Type: "JSON"}
		switch name := parse(member.Value).Type; name {
		case "string", "integer", "number", "boolean":
			field.Type = name
		}
		field.Value = values.Get(field.Name())
		form.Fields = append(form.Fields, field)
	}
	form.Number = !form.object && len(form.Fields) == 1 && form.Fields[0].Pattern() != ""
	return form
}

// With returns the form with submitted values, or with its own if there are none.
func (f Form) With(values url.Values) Form {
	if values == nil {
		return f
	}
	f.Whole, f.Fields = values.Get("json"), slices.Clone(f.Fields)
	for i, field := range f.Fields {
		f.Fields[i].Value = values.Get(field.Name())
	}
	return f
}

// JSON returns the input, or nil if there is none. An object lacks the members whose fields are empty.
func (f Form) JSON() (json.RawMessage, error) {
	members := map[string]json.RawMessage{}
	for _, field := range f.Fields {
		if field.Value == "" {
			continue
		}
		if f.Whole != "" {
			return nil, errors.New("the input is given as fields and as JSON: clear one of them")
		}
		value, err := field.json()
		if err != nil {
			return nil, err
		}
		members[field.Label] = value
	}
	switch {
	case f.Whole != "":
		return Field{Label: "the input", Type: "JSON", Value: f.Whole}.json()
	case f.object:
		return json.Marshal(members)
	case len(f.Fields) == 1:
		return f.Fields[0].json()
	}
	return nil, nil
}

func (f Field) json() (json.RawMessage, error) {
	value := json.RawMessage(strings.TrimSpace(f.Value))
	switch {
	case f.Type == "string":
		return json.Marshal(f.Value)
	case f.Type == "boolean":
		return json.Marshal(f.Value == "true")
	case f.Type == "JSON" && !json.Valid([]byte(cmp.Or(string(value), "null"))):
		return nil, fmt.Errorf("%s is not JSON: write a text in double quotes, and an object as {\"name\": 1}", f.Label)
	case f.Type != "JSON" && !(json.Valid(value) && show.IsNumber(value)):
		return nil, fmt.Errorf("%s is %q: want a number", f.Label, f.Value)
	}
	return value, nil
}
