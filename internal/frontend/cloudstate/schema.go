package cloudstate

import (
	"bytes"
	"errors"
	"fmt"

	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/declared"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file has the schema of an application: an entity with the descriptors of its latest proxy. Events pass it on
// their way to a source, and become JSON (docs/design/cloudstate.md#declared-views).

// The handlers of a schema.
const (
	HandlerDescribe = "describe" // Schema
	handlerConvert  = "convert"  // connect.Logged, whose events are those of the log
)

// Schema has the result of Descriptors. It is the root of its entity.
type Schema struct{ Descriptors []byte }

// Fields implements codec.Noun.
func (s *Schema) Fields(v *codec.Visitor) { v.Bytes(1, &s.Descriptors) }

// Types keeps decoded descriptors.
type Types = declared.Cache[*dynamicpb.Types]

// SchemaRef returns the schema of an application.
func SchemaRef(app string) msg.Ref { return msg.Ref{Kind: declared.KindSchema, Key: app} }

func schemaKind() msg.Kind {
	return msg.Kind{Name: declared.KindSchema, Prompt: true, Handlers: []msg.Handler{
		{Name: handlerConvert, Mode: msg.ModeUpdate}, {Name: HandlerDescribe, Mode: msg.ModeUpdate}, {Name: declared.HandlerDescriptor, Mode: msg.ModeRead},
		{Name: declared.HandlerLacks, Mode: msg.ModeRead},
	}}
}

func (p Program) schemaTurn(t *msg.Turn, o *msg.Outcome) error {
	var s, next Schema
	if err := codec.Decode("Schema", t.State.Root.Body, &s); err != nil {
		return err
	}

	// Memory pressure refuses no turn of a schema.
	o.Exempt = true
	switch t.Message.Handler {
	case declared.HandlerDescriptor:
		o.Output = msg.Payload{ContentType: codec.ContentType, Body: s.Descriptors}
	case declared.HandlerLacks:
		why, err := lacking(s.Descriptors, t.Message.Payload.Body)
		o.Output = msg.Payload{ContentType: "text/plain", Body: []byte(why)}
		return err
	case handlerConvert:
		return p.convert(s.Descriptors, t.Message.Payload.Body, o)
	case HandlerDescribe:
		err := codec.Decode("input", t.Message.Payload.Body, &next)
		if err == nil {
			_, err = typesIn(next.Descriptors)
		}
		if err != nil || len(next.Descriptors) > declared.DescriptorBytesMax {
			o.Err = msg.Invalid("the descriptors have %d bytes: want a valid set of at most %d", len(next.Descriptors), declared.DescriptorBytesMax)
		} else if !bytes.Equal(s.Descriptors, next.Descriptors) {
			o.Root = new(payload(&next))
		}
	default:
		return fmt.Errorf("no handler %q in this version", t.Message.Handler)
	}
	return nil
}

// convert passes events on to their source, as many as a batch has room for.
func (p Program) convert(descriptors, input []byte, o *msg.Outcome) error {
	var l connect.Logged
	if err := codec.Decode("input", input, &l); err != nil {
		return err
	}

	hash := msg.FingerprintOf(descriptors)
	types, err := p.Types.Get(string(hash[:]), func() (*dynamicpb.Types, error) { return typesIn(descriptors) })
	if err != nil {
		return err
	}

	for n, size := 0, 0; n < len(l.Events); n++ {
		e := &l.Events[n]
		if size > exportBytesMax {
			l.Events = l.Events[:n]
			break
		}

		logged := Any{e.Type, e.Data}
		text, err := logged.asJSON(types, true)
		e.Type = logged.typeName()
		e.Data = nil
		switch {
		case err != nil:
			e.Problem = err.Error()
			e.Later = errors.Is(err, errNoDescriptor) || errors.Is(err, errNewerField)
		case len(text) > topic.BatchBytesMax:
			e.Problem = fmt.Sprintf("the event has %d bytes as JSON: want at most %d", len(text), topic.BatchBytesMax)
		default:
			e.Data = text
		}

		size += len(text)
		if e.Later && len(descriptors) == 0 {
			e.Problem = "the server has no descriptors of the application: start its proxy"
		}
	}

	o.Sends = []msg.Outgoing{l.Message()}
	return nil
}
