package transcode

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/spec"
)

type object = map[string]any

// schemas are the schemas of messages, by their full names.
type schemas map[protoreflect.FullName]object

var templateVariable = regexp.MustCompile(variableSyntax)

// OpenAPI returns a document of the routes.
func (routes *Routes) OpenAPI() []byte {
	paths, known, counts := map[string]object{}, schemas{}, map[*spec.Method]int{}
	for _, r := range routes.list {
		path, verb := templateVariable.ReplaceAllString(r.template, "{$1}"), strings.ToLower(strings.Replace(r.verb, "*", "POST", 1))
		if paths[path] == nil {
			paths[path] = object{}
		}
		id := string(r.Method.Descriptor.FullName())
		if counts[r.Method]++; counts[r.Method] > 1 {
			id += fmt.Sprint(".", counts[r.Method])
		}
		if paths[path][verb] == nil {
			paths[path][verb] = known.operation(r, id)
		}
	}
	info := routes.spec.Info
	document, _ := json.Marshal(object{ // all values have an encoding
		"openapi": "3.1.0", "paths": paths, "components": object{"schemas": known},
		"info": object{"title": cmp.Or(info.GetServiceName(), "user function"), "version": cmp.Or(info.GetServiceVersion(), "0")},
	})
	return document
}

func (s schemas) operation(r *Route, id string) object {
	d := r.Method.Descriptor
	reply := object{"description": "the reply", "content": s.content(d.Output(), r.response)}
	switch {
	case r.HasRawOutput():
		reply["content"] = object{"*/*": object{}}
	case r.Method.StreamsOut:
		reply["description"] = "a line for each reply, or events with Accept: " + TypeEvents
	}
	failure := object{"description": "the reason of a failure", "content": object{"text/plain": object{"schema": object{"type": "string"}}}}
	o := object{"operationId": id, "tags": []string{r.Method.Service.Name}, "parameters": s.parameters(r), "responses": object{"200": reply, "default": failure}}
	if r.hasBody {
		o["requestBody"] = object{"required": true, "content": s.content(d.Input(), r.body)}
	}
	return o
}

func (s schemas) content(whole protoreflect.MessageDescriptor, part protoreflect.FieldDescriptor) object {
	if part != nil {
		return object{TypeJSON: object{"schema": s.field(part)}}
	}
	return object{TypeJSON: object{"schema": s.message(whole)}}
}

func (s schemas) parameters(r *Route) []object {
	list, input := []object{}, r.Method.Descriptor.Input()
	for _, name := range r.variables {
		_, f, _ := leafOf(dynamicpb.NewMessage(input), name) // compile has checked it
		list = append(list, object{"name": name, "in": "path", "required": true, "schema": s.field(f)})
	}
	for i := 0; i < input.Fields().Len() && (!r.hasBody || r.body != nil); i++ {
		if f := input.Fields().Get(i); f != r.body && f.Message() == nil && !slices.Contains(r.variables, f.TextName()) {
			list = append(list, object{"name": f.TextName(), "in": "query", "schema": s.field(f)})
		}
	}
	if !r.Method.StreamsIn && !r.Method.StreamsOut {
		list = append(list, object{"name": "Idempotency-Key", "in": "header", "schema": object{"type": "string"}})
	}
	return list
}

// wellKnown has the messages of package google.protobuf with their own JSON, except for wrappers.
var wellKnown = map[protoreflect.Name]object{
	"Timestamp": {"type": "string", "format": "date-time"}, "Duration": {"type": "string"}, "FieldMask": {"type": "string"},
	"Any": {"type": "object"}, "Struct": {"type": "object"}, "ListValue": {"type": "array"}, "Value": {},
}

func (s schemas) message(m protoreflect.MessageDescriptor) object {
	if m.FullName().Parent() == "google.protobuf" {
		if schema := wellKnown[m.Name()]; schema != nil {
			return schema
		}
		if wrapped := m.Fields().ByName("value"); wrapped != nil && m.Fields().Len() == 1 {
			return s.field(wrapped)
		}
	}
	if s[m.FullName()] == nil {
		properties := object{}
		s[m.FullName()] = object{"type": "object", "properties": properties}
		for i := range m.Fields().Len() {
			properties[m.Fields().Get(i).JSONName()] = s.field(m.Fields().Get(i))
		}
	}
	return object{"$ref": "#/components/schemas/" + m.FullName()}
}

func (s schemas) field(f protoreflect.FieldDescriptor) object {
	switch {
	case f.IsMap():
		return object{"type": "object", "additionalProperties": s.element(f.MapValue())}
	case f.IsList():
		return object{"type": "array", "items": s.element(f)}
	}
	return s.element(f)
}

func (s schemas) element(f protoreflect.FieldDescriptor) object {
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return s.message(f.Message())
	case protoreflect.EnumKind:
		names := make([]protoreflect.Name, f.Enum().Values().Len())
		for i := range names {
			names[i] = f.Enum().Values().Get(i).Name()
		}
		return object{"type": "string", "enum": names}
	case protoreflect.BoolKind:
		return object{"type": "boolean"}
	case protoreflect.StringKind:
		return object{"type": "string"}
	case protoreflect.BytesKind:
		return object{"type": "string", "contentEncoding": "base64"}
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return object{"type": "number"}
	}
	if strings.HasSuffix(f.Kind().String(), "64") {
		return object{"type": "string", "format": "int64"}
	}
	return object{"type": "integer"}
}
