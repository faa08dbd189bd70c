package shape

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/internal/base/value"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/members"
)

// This file passes protobuf messages to a codec that only some programs link (docs/design/values.md#protobuf-messages).

// MessageCodec writes and reads protobuf's JSON. Its values are pointers to generated structs, and its types are those structs.
type MessageCodec interface {
	Codec

	// Validate returns why a text is no new input, or nil. Unmarshal reads more, because it may have been stored.
	Validate(text []byte, t reflect.Type, exact bool) error
	// Unknown yields the first member that Unmarshal skips, with the fields of its message.
	Unknown(text []byte, t reflect.Type, yield func(path string, known []string))
	// Layout is a members.Layout.
	Layout(t reflect.Type) reflect.Type
	// Respell is value.Type.Respell. The result fits the layout, and keeps unknown members.
	Respell(text []byte, t reflect.Type) []byte
	// Settle returns a text with only the last member of each oneof.
	Settle(text []byte, t reflect.Type) []byte
	// Without returns a text that lacks the fields with some paths.
	Without(text []byte, t reflect.Type, paths []string) []byte
	// Schema returns the JSON schema of a type.
	Schema(t reflect.Type) []byte
}

// UnknownEnum is the error of a message with an enum value that the schema lacks. Other code may be able to read it.
type UnknownEnum struct{ Err error }

// Error implements error.
func (e *UnknownEnum) Error() string { return e.Err.Error() }

// IsUnknownEnum reports whether an error is, or wraps, an UnknownEnum.
func IsUnknownEnum(err error) bool {
	_, ok := errors.AsType[*UnknownEnum](err)
	return ok
}

// installed belongs to the process, as handles do: they are declared before any app, and clients use them without one.
var installed atomic.Pointer[MessageCodec]

// Install sets the codec for all messages whose declarations have none. Nil leaves them to encoding/json.
func Install(c MessageCodec) { installed.Store(&c) }

func messageCodec() MessageCodec {
	if c := installed.Load(); c != nil {
		return *c
	}
	return nil
}

// IsMessage reports whether an installed codec takes the values of a type.
func IsMessage(t reflect.Type) bool { return messageCodec() != nil && isGenerated(t) }

// IsMessage reports whether an installed codec takes the values of the shape.
func (s *Shape) IsMessage() bool { return s.message && messageCodec() != nil }

// WithoutMessages returns a shape that encoding/json writes, even if its type is a message.
func (s Shape) WithoutMessages() Shape {
	s.message = false
	return s
}

// isGenerated reports whether a type is a struct from protoc-gen-go, or points to one, and has no JSON of its own.
func isGenerated(t reflect.Type) bool {
	t = structOf(t)
	if t.Kind() != reflect.Struct || t.NumField() == 0 || !strings.HasPrefix(t.Field(0).Type.PkgPath(), "google.golang.org/protobuf/internal/") {
		return false
	}
	pointer := reflect.PointerTo(t)
	return pointer.Implements(reflect.TypeFor[interface{ ProtoMessage() }]()) && !pointer.Implements(reflect.TypeFor[json.Marshaler]())
}

func structOf(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer && t.Name() == "" {
		return t.Elem()
	}
	return t
}

func pointsToMessage(pointer any) bool {
	return messageCodec() != nil && isGenerated(reflect.TypeOf(pointer).Elem())
}

// EncodeMessage is Encode for a type that IsMessage accepts.
func EncodeMessage(pointer any) ([]byte, error) {
	switch v := reflect.ValueOf(pointer).Elem(); {
	case v.Kind() != reflect.Pointer:
		return messageCodec().Marshal(pointer)
	case v.IsNil():
		return []byte("null"), nil
	default:
		return messageCodec().Marshal(v.Interface())
	}
}

func decodeMessage(body []byte, pointer any) error {
	switch v := reflect.ValueOf(pointer).Elem(); {
	case string(body) == "null":
		v.SetZero()
		return nil
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		pointer = v.Interface()
	}
	return messageCodec().Unmarshal(body, pointer)
}

// validate returns why a payload is no new input, or nil. Only Go has nil messages, so exact refuses them.
func (s *Shape) validate(p msg.Payload, exact bool) error {
	if !s.IsMessage() || len(p.Body) == 0 || (!exact && string(p.Body) == "null") {
		return s.Decode(p, reflect.New(s.Value).Interface())
	}
	return messageCodec().Validate(p.Body, structOf(s.Value), exact)
}

// DecodeMessageState is Decode for a state that is a message. Code with different schemas may have set two members of a oneof in it.
func DecodeMessageState(body []byte, state any) error {
	if decodeMessage(body, state) == nil {
		return nil
	}
	return decodeMessage(Settle(body, reflect.TypeOf(state).Elem()), state)
}

// Settle calls that method of the installed MessageCodec.
func Settle(text []byte, t reflect.Type) []byte { return messageCodec().Settle(text, t) }

// Without calls that method of the installed MessageCodec.
func (s *Shape) Without(text []byte, paths []string) []byte {
	return messageCodec().Without(text, structOf(s.Value), paths)
}

// IsSameName reports whether two names or paths differ at most as row_count and rowCount do.
func IsSameName(a, b string) bool {
	return strings.EqualFold(strings.ReplaceAll(a, "_", ""), strings.ReplaceAll(b, "_", ""))
}

func (s *Shape) layout() members.Layout {
	if s.IsMessage() {
		return messageCodec().Layout
	}
	return nil
}

// Members returns the members that the values have in JSON.
func (s *Shape) Members() *members.Form { return s.layout().Of(s.Value, members.Stored(s.stored)) }

// ValueType returns the type by which the JSON of the values is compared.
func (s *Shape) ValueType() *value.Type {
	t := s.layout().ValueType(s.Value, members.Stored(s.stored))
	if t == nil || !s.IsMessage() {
		return t
	}
	whole := *t // a message may contain itself, and its parts are respelled with it
	codec := messageCodec()
	whole.Respell = func(text []byte) []byte { return codec.Respell(text, structOf(s.Value)) }
	return &whole
}
