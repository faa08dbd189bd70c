package topic

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/internal/httpapi/answer"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file has the attributes and the JSON format of CloudEvents 1.0.

// The media types of events.
const (
	TypeStructured = "application/cloudevents+json"
	TypeBatch      = "application/cloudevents-batch+json"
	typeJSON       = "application/json"
)

// HeaderPrefix comes before the name of an attribute in a header.
const HeaderPrefix = "ce-"

// attributesBytesMax bounds the attributes of an event. Common servers refuse larger headers.
const attributesBytesMax = 8 << 10

// MediaType returns a content type in lower case, without its parameters.
func MediaType(contentType string) string {
	media, _, _ := strings.Cut(contentType, ";")
	return strings.ToLower(strings.TrimSpace(media))
}

// IsJSON reports whether a content type is one of JSON, which is the default.
func IsJSON(contentType string) bool {
	media := MediaType(contentType)
	return media == "" || media == "text/json" || media == typeJSON || strings.HasSuffix(media, "+json")
}

// Attribute returns an attribute, or "".
func (e *Event) Attribute(name string) string {
	for _, a := range e.Attributes {
		if a.Name == name {
			return a.Value
		}
	}
	return ""
}

// Default sets an attribute, unless the event has it or the value is empty.
func (e *Event) Default(name, value string) {
	if value != "" && e.Attribute(name) == "" {
		e.Attributes = append(e.Attributes, msg.Header{Name: name, Value: value})
	}
}

// Headers returns the attributes with HeaderPrefix.
func (e *Event) Headers() (headers []msg.Header) {
	for _, a := range e.Attributes {
		headers = append(headers, msg.Header{Name: HeaderPrefix + a.Name, Value: a.Value})
	}
	return headers
}

// Complete makes a CloudEvent of an event of KAR, which has only a body. The body may be a CloudEvent.
func (e *Event) Complete() {
	if len(e.Attributes) > 0 {
		return
	}
	if inner, err := parseStructured(e.Body); err == nil {
		e.ContentType, e.Body, e.Attributes = inner.ContentType, inner.Body, inner.Attributes
		return
	}
	e.Default("specversion", "1.0")
	e.Default("id", strconv.FormatUint(e.Number, 10))
	e.Default("source", "/v1/topics/"+url.PathEscape(e.Topic))
	e.Default("type", "holdfast.event")
	if json.Valid(e.Body) {
		e.ContentType = cmp.Or(e.ContentType, typeJSON)
	}
}

// Check returns an error unless the event is a CloudEvent that fits into HTTP headers.
func (e *Event) Check() error {
	for _, name := range []string{"specversion", "id", "source", "type"} {
		if e.Attribute(name) == "" {
			return fmt.Errorf("the event has no %s: set the header ce-%[1]s, or that member of %s", name, TypeStructured)
		}
	}
	size := len(e.ContentType)
	for _, a := range e.Attributes {
		if a.Name == "" || a.Name == "data" || a.Name == "datacontenttype" || strings.Trim(a.Name, "abcdefghijklmnopqrstuvwxyz0123456789") != "" || !utf8.ValidString(a.Value) {
			return fmt.Errorf("invalid attribute %.64q: want a free name of lower-case letters and digits, and a value in UTF-8", a.Name)
		}
		size += len(HeaderPrefix) + len(a.Name) + len(a.Value)
	}
	switch version := e.Attribute("specversion"); {
	case version != "1.0":
		return fmt.Errorf("unsupported specversion %.64q: want 1.0", version)
	case size > attributesBytesMax:
		return fmt.Errorf("the attributes have %d bytes: want at most %d", size, attributesBytesMax)
	case !utf8.ValidString(e.ContentType) || strings.ContainsFunc(e.ContentType, unicode.IsControl):
		return fmt.Errorf("invalid content type %.64q: want a media type", e.ContentType)
	}
	return nil
}

// data returns the data as JSON, and the name of its member. Text and bytes become strings.
func (e *Event) data() (member string, value []byte) {
	switch isText := utf8.Valid(e.Body); {
	case isText && e.ContentType != "" && IsJSON(e.ContentType) && json.Valid(e.Body):
		return "data", e.Body
	case isText && !IsJSON(e.ContentType) && strings.HasPrefix(MediaType(e.ContentType), "text/"):
		return "data", jsonOf(string(e.Body))
	}
	return "data_base64", jsonOf(e.Body)
}

func jsonOf(v any) []byte {
	text, _ := answer.Encode(v) // strings, bytes and valid JSON have a JSON form
	return bytes.TrimSpace(text)
}

// Structured returns a complete event in the JSON format.
func (e *Event) Structured() []byte {
	members := map[string]json.RawMessage{}
	for _, a := range e.Attributes {
		members[a.Name] = jsonOf(a.Value)
	}
	if e.ContentType != "" {
		members["datacontenttype"] = jsonOf(e.ContentType)
	}
	if len(e.Body) > 0 {
		name, value := e.data()
		members[name] = value
	}
	return jsonOf(members)
}

// textMembers are the members of the JSON format that must be strings.
var textMembers = []string{"specversion", "id", "source", "type", "subject", "datacontenttype", "data_base64"}

func parseStructured(text []byte) (e Event, err error) {
	var members map[string]json.RawMessage
	if json.Unmarshal(text, &members) != nil {
		return e, errors.New("malformed event: want a JSON object")
	}
	maps.DeleteFunc(members, func(name string, value json.RawMessage) bool { return name != "data" && string(value) == "null" })
	for _, name := range slices.Sorted(maps.Keys(members)) {
		switch value := members[name]; {
		case value[0] != '"' && slices.Contains(textMembers, name):
			return e, fmt.Errorf("%s is %.64s: want a string", name, value)
		case name == "data" || name == "data_base64":
		case value[0] == '{' || value[0] == '[':
			return e, fmt.Errorf("invalid attribute %.64q: want a string, a number or a bool", name)
		case name == "datacontenttype":
			e.ContentType = unquoted(value)
		case unquoted(value) != "":
			e.Attributes = append(e.Attributes, msg.Header{Name: name, Value: unquoted(value)})
		}
	}
	switch data, encoded := members["data"], members["data_base64"]; {
	case encoded != nil && (data != nil || json.Unmarshal(encoded, &e.Body) != nil):
		return e, errors.New("invalid data_base64: want a string in base64, and no data beside it")
	case data != nil && IsJSON(e.ContentType):
		e.ContentType, e.Body = cmp.Or(e.ContentType, typeJSON), data
	case data != nil:
		e.Body = []byte(unquoted(data))
	}
	return e, e.Check()
}

// unquoted returns the content of a JSON string, or another value as it is.
func unquoted(value []byte) (text string) {
	if json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return text
}
