package spec

import (
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
)

// Method is a method of a service.
type Method struct {
	Service    *Service
	Name       string
	Descriptor protoreflect.MethodDescriptor
	InputType  string // URL
	StreamsIn  bool
	StreamsOut bool
	Eventing   *wire.Eventing // may be nil
	keys       []protoreflect.FieldDescriptor
}

func newMethod(s *Service, d protoreflect.MethodDescriptor) (*Method, error) {
	m := &Method{Service: s, Name: string(d.Name()), Descriptor: d, InputType: "type.googleapis.com/" + string(d.Input().FullName()),
		StreamsIn: d.IsStreamingClient(), StreamsOut: d.IsStreamingServer()}
	m.Eventing = eventingOf(d.Options())
	switch {
	case d.Input().IsPlaceholder() || d.Output().IsPlaceholder():
		return nil, fmt.Errorf("the descriptors lack %s or %s: add all imports", d.Input().FullName(), d.Output().FullName())
	case s.Type == Action:
		return m, nil
	case m.StreamsIn:
		return nil, errors.New("an entity cannot have a stream as input: use an action")
	case m.StreamsOut && s.Type != CRDT:
		return nil, errors.New("this type of entity cannot have a stream as output: use an action or a CRDT")
	}
	for n := range d.Input().Fields().Len() {
		f := d.Input().Fields().Get(n)
		if proto.GetExtension(f.Options(), wire.E_EntityKey) != true && proto.GetExtension(f.Options(), wire.E_LegacyEntityKey) != true {
			continue
		}
		if f.IsList() || f.Message() != nil {
			return nil, fmt.Errorf("the entity key %s is a list or a message: use scalar fields", f.FullName())
		}
		m.keys = append(m.keys, f)
	}
	if len(m.keys) == 0 {
		return nil, fmt.Errorf("its input %s has no entity key: mark a field with [(cloudstate.entity_key) = true]", d.Input().FullName())
	}
	return m, nil
}

// EntityID returns the id in the input of a method of an entity. As in Cloudstate, several keys are
// joined by "-".
func (m *Method) EntityID(input []byte) (string, error) {
	if k := m.keys[0]; len(m.keys) == 1 && k.Kind() == protoreflect.StringKind && k.ContainingOneof() == nil {
		if id, ok := lastString(input, k.Number()); ok {
			return id, nil
		}
	}
	decoded := dynamicpb.NewMessage(m.Descriptor.Input())
	if err := (proto.UnmarshalOptions{AllowPartial: true}).Unmarshal(m.scalarsOf(input), decoded); err != nil {
		return "", fmt.Errorf("decode %s: %w", m.Descriptor.Input().FullName(), err)
	}
	var parts []string
	for _, k := range m.keys {
		parts = append(parts, keyText(k, decoded.Get(k)))
	}
	return strings.Join(parts, "-"), nil
}

// scalarsOf returns an input without its lists and the content of its messages, which take a hundred
// times their size when decoded. It keeps malformed bytes.
func (m *Method) scalarsOf(input []byte) (kept []byte) {
	for len(input) > 0 {
		number, wireType, size := protowire.ConsumeField(input)
		if size < 0 {
			return append(kept, input...)
		}
		switch f := m.Descriptor.Input().Fields().ByNumber(number); {
		case f == nil || f.Cardinality() == protoreflect.Repeated:
		case f.Message() == nil:
			kept = append(kept, input[:size]...)
		case wireType == protowire.BytesType: // it may replace a key in its oneof
			kept = protowire.AppendBytes(protowire.AppendTag(kept, number, wireType), nil)
		}
		input = input[size:]
	}
	return kept
}

// lastString finds a field without decoding the others. It reports false if the field is missing or
// the message is malformed.
func lastString(b []byte, field protowire.Number) (text string, found bool) {
	for len(b) > 0 {
		number, wireType, size := protowire.ConsumeField(b)
		if size < 0 {
			return "", false
		}
		if number == field && wireType == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(b)
			text, _ = protowire.ConsumeString(b[tag:])
			found = true
		}
		b = b[size:]
	}
	return text, found
}

func keyText(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	switch f.Kind() {
	case protoreflect.BytesKind:
		return fmt.Sprintf("%x", v.Bytes())
	case protoreflect.EnumKind:
		if member := f.Enum().Values().ByNumber(v.Enum()); member != nil {
			return string(member.Name())
		}
	}
	return v.String()
}
