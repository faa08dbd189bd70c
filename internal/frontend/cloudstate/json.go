package cloudstate

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	index "github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/program/declared"
)

// This file turns states and events into JSON, for views and sources (docs/design/cloudstate.md#declared-views).

// levelsMax bounds the messages within messages.
const levelsMax = 100

// Other descriptors may end these errors.
var (
	errNoDescriptor = errors.New("no descriptor has the type")
	errNewerField   = errors.New("the descriptors lack a field")
)

// Descriptors returns the types of a user function as a FileDescriptorSet. It does not change with comments and services.
func Descriptors(files *protoregistry.Files) []byte {
	var set descriptorpb.FileDescriptorSet
	files.RangeFiles(func(file protoreflect.FileDescriptor) bool {
		if f := protodesc.ToFileDescriptorProto(file); f.GetName() != "google/protobuf/descriptor.proto" { // large, and only for options
			f.Service, f.Extension, f.SourceCodeInfo = nil, nil, nil
			set.File = append(set.File, f)
		}
		return true
	})
	slices.SortFunc(set.File, func(a, b *descriptorpb.FileDescriptorProto) int { return strings.Compare(a.GetName(), b.GetName()) })
	encoded, _ := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(&set) // they were decoded
	return encoded
}

// filesIn decodes the result of Descriptors.
func filesIn(descriptors []byte) (*protoregistry.Files, error) {
	var set descriptorpb.FileDescriptorSet
	if err := proto.Unmarshal(descriptors, &set); err != nil {
		return nil, err
	}
	return protodesc.FileOptions{AllowUnresolvable: true}.NewFiles(&set)
}

func typesIn(descriptors []byte) (*dynamicpb.Types, error) {
	files, err := filesIn(descriptors)
	return dynamicpb.NewTypes(files), err
}

// typeName returns the name in the URL of a type.
func (a *Any) typeName() string { return a.Type[strings.LastIndex(a.Type, "/")+1:] }

// asJSON returns a value as JSON. Fields with their default value are in it. With whole, it refuses a value that is
// newer than the types.
func (a *Any) asJSON(types *dynamicpb.Types, whole bool) (_ []byte, err error) {
	defer func() {
		// The protobuf library panics if descriptors give a well-known name to another message.
		if p := recover(); p != nil {
			err = fmt.Errorf("the %.100s cannot be read: %v", a.typeName(), p)
		}
	}()

	var w wrapped
	switch {
	case strings.HasPrefix(a.Type, urlJSON):
		err = codec.DecodeKnown("payload", a.Value, &w)
		return w.data, err
	case a.Type == urlString, a.Type == urlBytes:
		if err = codec.DecodeKnown("payload", a.Value, &w); err != nil {
			return nil, err
		}
		return answer.Encode(map[string]any{urlString: string(w.data), urlBytes: append([]byte{}, w.data...)}[a.Type])
	case strings.HasPrefix(a.Type, "p.cloudstate.io/"):
		return nil, fmt.Errorf("the type %.100s has no JSON: use a message", a.Type)
	}

	of, err := types.FindMessageByURL(a.Type)
	if err != nil {
		return nil, fmt.Errorf("%w %.100s: import its file in that of the service", errNoDescriptor, a.typeName())
	}

	m := of.New().Interface()
	if err = (proto.UnmarshalOptions{AllowPartial: true, DiscardUnknown: !whole, RecursionLimit: levelsMax, Resolver: types}).Unmarshal(a.Value, m); err != nil {
		return nil, fmt.Errorf("the bytes are no %.100s: %w", a.typeName(), err)
	}
	if whole {
		if err = protorange.Range(m.ProtoReflect(), refuseNewerField); err != nil {
			return nil, err
		}
	}

	text, err := protojson.MarshalOptions{AllowPartial: true, EmitDefaultValues: true, Resolver: types}.Marshal(m)

	// The output is compacted because protojson adds spaces at random.
	var compact bytes.Buffer
	err = cmp.Or(err, json.Compact(&compact, text))
	return compact.Bytes(), err
}

// refuseNewerField returns an error for an unknown field with a higher number than all that its message has or reserves.
// The other unknown ones are removed.
func refuseNewerField(at protopath.Values) error {
	if at.Index(-1).Step.Kind() != protopath.UnknownAccessStep {
		return nil
	}
	of, known := at.Index(-2).Value.Message().Descriptor(), protowire.Number(0)
	for n := range of.Fields().Len() {
		known = max(known, of.Fields().Get(n).Number())
	}
	for rest := at.Index(-1).Value.Bytes(); len(rest) > 0; {
		number, _, size := protowire.ConsumeField(rest) // Unmarshal has checked it
		rest = rest[size:]
		if number > known && !of.ReservedRanges().Has(number) && !of.ExtensionRanges().Has(number) {
			return fmt.Errorf("%w: number %d of %.100s; restart the proxy of the newest function, or reserve the number", errNewerField, number, of.FullName())
		}
	}
	return nil
}

// indexValues returns the function for the declared views of value entities.
func indexValues() index.Func {
	cache := new(declared.Cache[*dynamicpb.Types])
	return declared.Index(func(v *declared.View, app string, state *msg.Snapshot) (any, error) {
		s := stored{fields: cmp.Or[msg.Fields](state.Fields, noFields)}
		value, err := s.snapshot()
		switch {
		case value == nil || err != nil:
			return nil, err
		case len(value.Value) > declared.StateBytesMax:
			return nil, declared.ErrTooLarge
		}

		types, err := cache.Get(v.Version+app, func() (*dynamicpb.Types, error) { return typesIn(v.Descriptors[app]) })
		if err != nil {
			return nil, err
		}

		text, err := value.asJSON(types, false)
		switch {
		case errors.Is(err, errNoDescriptor):
			return nil, fmt.Errorf("%w, and repeat holdfast view set", err)
		case err != nil:
			return nil, err
		case len(text) > index.SourceBytesMax:
			return nil, declared.ErrTooLarge
		}
		return declared.Decode(text)
	})
}
