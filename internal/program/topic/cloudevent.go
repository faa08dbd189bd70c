package topic

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file has the attributes and the JSON format of CloudEvents 1.0.

// The media types of events.
const (
	TypeStructured = "application/cloudevents+json"
	TypeBatch      = "application/cloudevents-batch+json"
	typeJSON       = "application/json"
	typeForm       = "application/x-www-form-urlencoded"
	typesOfEvents  = "application/cloudevents" // begins the types of all formats
)

// HeaderPrefix comes before the name of an attribute in a header.
const HeaderPrefix = "ce-"

// attributesBytesMax bounds the attributes of an event. Common servers refuse larger headers.
const attributesBytesMax = 8 << 10

// nameCharacters are those of the name of an attribute.
const nameCharacters = "abcdefghijklmnopqrstuvwxyz0123456789"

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
	headers = slices.Grow(headers, len(e.Attributes))
	for _, a := range e.Attributes {
		headers = append(headers, msg.Header{Name: HeaderPrefix + a.Name, Value: a.Value})
	}
	return headers
}

// Complete makes a CloudEvent of an event of KAR, which has only a body. The body may be a CloudEvent.
func (e *Event) Complete() { e.completeAs("") }

// completeAs is Complete with an id in place of the number.
func (e *Event) completeAs(id string) {
	if len(e.Attributes) > 0 {
		return
	}
	if inner, err := parseStructured(e.Body); err == nil {
		e.ContentType, e.Body, e.Attributes, e.Form, e.Literals = inner.ContentType, inner.Body, inner.Attributes, inner.Form, inner.Literals
		return
	}
	e.Default("specversion", "1.0")
	e.Default("id", cmp.Or(id, strconv.FormatUint(e.Number, 10)))
	e.Default("source", "/v1/topics/"+url.PathEscape(e.Topic))
	e.Default("type", "holdfast.event")
	if json.Valid(e.Body) {
		e.ContentType = cmp.Or(e.ContentType, typeJSON)
	}
}

// completeForURL is Complete for a receiver outside of the data.
func (e *Event) completeForURL() { e.completeAs(strconv.FormatUint(e.Number, 10) + e.idHash()) }

// idHash returns the end of the id that URLs and brokers get for a body that is no CloudEvent. A server on a copy of the data
// gives the same numbers to other events. An event of an earlier release keeps its id, which a receiver may have seen.
func (e *Event) idHash() string {
	if !e.Hashed {
		return ""
	}
	return IDHash(append(strconv.AppendInt(nil, int64(e.Stored), 10), e.Body...))
}

// Check returns an error unless a topic may accept the event.
func (e *Event) Check() error {
	if err := e.checkHeaders(); err != nil {
		return err
	}
	for _, a := range e.Attributes {
		switch {
		case strings.ContainsFunc(a.Value, unicode.IsControl):
			return fmt.Errorf("%.64s is %.64q: want no control characters", a.Name, a.Value)
		case a.Name == "time" && !isTimestamp(a.Value):
			return fmt.Errorf("time is %.64q: want RFC 3339, such as 2030-01-02T15:04:05Z", a.Value)
		}
	}
	return e.checkData()
}

// timestamp is the syntax of RFC 3339. Package time takes more, but neither lower case nor leap seconds.
var timestamp = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)[Tt]([01]\d|2[0-3]):[0-5]\d:([0-5]\d|60)(\.\d+)?([Zz]|[+-]([01]\d|2[0-3]):[0-5]\d)$`)

func isTimestamp(text string) bool {
	parts := timestamp.FindStringSubmatch(text)
	if parts == nil {
		return false
	}
	_, err := time.Parse(time.DateOnly, parts[1])
	return err == nil
}

// checkHeaders returns an error unless the event has the required attributes, and they fit into HTTP headers.
func (e *Event) checkHeaders() error {
	for _, name := range []string{"specversion", "id", "source", "type"} {
		if e.Attribute(name) == "" {
			return fmt.Errorf("the event has no %s: set the header ce-%[1]s, or that member of %s", name, TypeStructured)
		}
	}
	size := len(e.ContentType)
	for _, a := range e.Attributes {
		if a.Name == "" || a.Name == "data" || a.Name == "datacontenttype" || strings.Trim(a.Name, nameCharacters) != "" || !utf8.ValidString(a.Value) {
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

func jsonOf(v any) []byte {
	text, _ := answer.Encode(v) // strings, bytes and valid JSON have a JSON form
	return bytes.TrimSpace(text)
}

// Structured returns a complete event in the JSON format.
func (e *Event) Structured() []byte { return jsonOf(e.members()) }

// AsPublished is Structured, but data that was published as data_base64 keeps that member, with any content type.
func (e *Event) AsPublished() []byte {
	members := e.members()
	if e.Base64 {
		delete(members, "data")
		members["data_base64"] = jsonOf(base64.StdEncoding.EncodeToString(e.Body))
	}
	return jsonOf(members)
}

func (e *Event) members() map[string]json.RawMessage {
	members := map[string]json.RawMessage{}
	for _, a := range e.Attributes {
		if members[a.Name] = jsonOf(a.Value); slices.Contains(e.Literals, a.Name) {
			members[a.Name] = []byte(a.Value)
		}
	}
	if e.ContentType != "" {
		members["datacontenttype"] = jsonOf(e.ContentType)
	}
	switch form, value := e.Data(); {
	case len(e.Body) == 0 && e.Form != FormText:
	case form == FormJSON:
		members["data"] = value
	case form == FormText:
		members["data"] = jsonOf(string(value))
	default:
		members["data_base64"] = jsonOf(value)
	}
	return members
}

// textMembers are the members of the JSON format that must be strings. An empty one counts as absent.
var textMembers = []string{"specversion", "id", "source", "type", "subject", "time", "dataschema", "datacontenttype", "data_base64"}

// parseStructured reads an event in the JSON format. It also reads stored events, so it leaves the
// further rules to parseNew.
func parseStructured(text []byte) (e Event, err error) {
	var members map[string]json.RawMessage
	if json.Unmarshal(text, &members) != nil {
		return e, errors.New("malformed event: want a JSON object")
	}
	maps.DeleteFunc(members, func(name string, value json.RawMessage) bool { return name != "data" && string(value) == "null" })
	for _, name := range slices.Sorted(maps.Keys(members)) {
		switch value := members[name]; {
		case value[0] != '"' && slices.Contains(textMembers, name) && name != "time" && name != "dataschema":
			return e, fmt.Errorf("%s is %.64s: want a string", name, value)
		case name == "data" || name == "data_base64":
		case value[0] == '{' || value[0] == '[':
			return e, fmt.Errorf("invalid attribute %.64q: want a string, a number or a bool", name)
		case name == "datacontenttype":
			e.ContentType = unquoted(value)
		case unquoted(value) != "" || !slices.Contains(textMembers, name):
			if e.Attributes = append(e.Attributes, msg.Header{Name: name, Value: unquoted(value)}); value[0] != '"' {
				e.Literals = append(e.Literals, name)
			}
		}
	}
	if err := e.setData(members["data"], members["data_base64"]); err != nil {
		return e, err
	}
	return e, e.checkHeaders()
}

// setData sets the data from the members of the JSON format (section 3.1.2).
func (e *Event) setData(data, encoded json.RawMessage) error {
	e.Base64 = encoded != nil
	switch {
	case encoded != nil && (data != nil || json.Unmarshal(encoded, &e.Body) != nil):
		return errors.New("invalid data_base64: want a string in base64, and no data beside it")
	case encoded != nil && e.ContentType == "":
		e.Form = FormBytes
	case encoded != nil && isText(e.ContentType):
		e.Form = FormText
	case data != nil && IsJSON(e.ContentType):
		e.ContentType, e.Body = cmp.Or(e.ContentType, typeJSON), data
	case data != nil:
		e.setText(unquoted(data))
	}
	return nil
}

// parseNew reads and checks an event in the JSON format that a publisher sends.
func parseNew(text []byte) (Event, error) {
	e, err := parseStructured(text)
	if err != nil {
		return e, err
	}
	for _, a := range e.Attributes {
		switch {
		case slices.Contains(e.Literals, a.Name) && slices.Contains(textMembers, a.Name):
			return e, fmt.Errorf("%s is %.64s: want a string", a.Name, a.Value)
		case strings.Contains(a.Value, replacement) && !bytes.Contains(text, []byte(replacement)) && !bytes.Contains(bytes.ToLower(text), []byte(`\ufffd`)):
			return e, fmt.Errorf("%.64s has half of a surrogate pair: want whole characters", a.Name)
		}
	}
	return e, e.Check()
}

// replacement is what package json reads for half of a surrogate pair.
const replacement = string(utf8.RuneError)

// unquoted returns the content of a JSON string, or another value as it is.
func unquoted(value []byte) (text string) {
	if json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return text
}
