package proxy

import (
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
)

// protocol has the messages in which event-sourced and value entities differ.
type protocol interface {
	path() string
	init(e *entity, first *cloudstate.Page) any
	command(c *wire.Command) any
	receive(s grpc.ClientStream) (*reply, error)
}

var protocols = map[string]protocol{cloudstate.KindEventSourced: sourcedProtocol{}, cloudstate.KindValue: valueProtocol{}}

// reply is the reply of an entity.
type reply struct {
	command int64
	action  *wire.ClientAction
	effects []*wire.SideEffect
	commit  cloudstate.Commit // only the changes
}

type sourcedProtocol struct{}

func (sourcedProtocol) path() string { return wire.EventSourced_Handle_FullMethodName }

func (sourcedProtocol) init(e *entity, first *cloudstate.Page) any {
	init := &wire.EventSourcedInit{ServiceName: e.key.service, EntityId: e.id}
	if first.Snapshot != nil {
		init.Snapshot = &wire.EventSourcedSnapshot{SnapshotSequence: int64(first.After), Snapshot: wireAny(first.Snapshot)}
	}
	return &wire.EventSourcedStreamIn{Message: &wire.EventSourcedStreamIn_Init{Init: init}}
}

func eventMessage(sequence uint64, event *cloudstate.Any) any {
	return &wire.EventSourcedStreamIn{Message: &wire.EventSourcedStreamIn_Event{Event: &wire.EventSourcedEvent{Sequence: int64(sequence), Payload: wireAny(event)}}}
}

func (sourcedProtocol) command(c *wire.Command) any {
	return &wire.EventSourcedStreamIn{Message: &wire.EventSourcedStreamIn_Command{Command: c}}
}

func (sourcedProtocol) receive(s grpc.ClientStream) (*reply, error) {
	var out wire.EventSourcedStreamOut
	if err := s.RecvMsg(&out); err != nil {
		return nil, streamError(err)
	}
	got := out.GetReply()
	switch {
	case got == nil:
		return nil, entityFailure(out.GetFailure(), "Unexpected entity failure")
	case got.Snapshot != nil && len(got.Events) == 0:
		return nil, violation("it has a snapshot without events: send a snapshot only with the events that lead to it")
	}
	r := &reply{command: got.CommandId, action: got.ClientAction, effects: got.SideEffects}
	for _, event := range got.Events {
		r.commit.Events = append(r.commit.Events, storedAny(event))
	}
	if got.Snapshot != nil {
		r.commit.Snapshot = new(storedAny(got.Snapshot))
	}
	return r, nil
}

type valueProtocol struct{}

func (valueProtocol) path() string { return wire.ValueEntity_Handle_FullMethodName }

func (valueProtocol) init(e *entity, first *cloudstate.Page) any {
	init := &wire.ValueEntityInit{ServiceName: e.key.service, EntityId: e.id, State: &wire.ValueEntityInitState{Value: wireAny(first.Snapshot)}}
	return &wire.ValueEntityStreamIn{Message: &wire.ValueEntityStreamIn_Init{Init: init}}
}

func (valueProtocol) command(c *wire.Command) any {
	return &wire.ValueEntityStreamIn{Message: &wire.ValueEntityStreamIn_Command{Command: c}}
}

func (valueProtocol) receive(s grpc.ClientStream) (*reply, error) {
	var out wire.ValueEntityStreamOut
	if err := s.RecvMsg(&out); err != nil {
		return nil, streamError(err)
	}
	got := out.GetReply()
	if got == nil {
		return nil, entityFailure(out.GetFailure(), "Unexpected Value entity failure")
	}
	r := &reply{command: got.CommandId, action: got.ClientAction, effects: got.SideEffects}
	r.commit.Delete = got.StateAction.GetDelete() != nil
	if update := got.StateAction.GetUpdate(); update != nil {
		if update.Value == nil {
			return nil, violation("it has an update without a value: set the value, or delete the state")
		}
		r.commit.Snapshot = new(storedAny(update.Value))
	}
	return r, nil
}

func storedAny(a *anypb.Any) cloudstate.Any {
	return cloudstate.Any{Type: a.GetTypeUrl(), Value: a.GetValue()}
}

func wireAny(a *cloudstate.Any) *anypb.Any {
	if a == nil {
		return nil
	}
	return &anypb.Any{TypeUrl: a.Type, Value: a.Value}
}

func storedMessage(payload *anypb.Any, metadata *wire.Metadata) cloudstate.Message {
	m := cloudstate.Message{Payload: storedAny(payload)}
	for _, e := range metadata.GetEntries() {
		entry := cloudstate.Metadatum{Key: e.Key, Value: []byte(e.GetStringValue())}
		if bytes, ok := e.Value.(*wire.MetadataEntry_BytesValue); ok {
			entry.Value, entry.Binary = bytes.BytesValue, true
		}
		m.Metadata = append(m.Metadata, entry)
	}
	return m
}

// wireMetadata returns nil for no entries.
func wireMetadata(entries []cloudstate.Metadatum) *wire.Metadata {
	if len(entries) == 0 {
		return nil
	}
	m := new(wire.Metadata)
	for _, e := range entries {
		entry := &wire.MetadataEntry{Key: e.Key, Value: &wire.MetadataEntry_StringValue{StringValue: string(e.Value)}}
		if e.Binary {
			entry.Value = &wire.MetadataEntry_BytesValue{BytesValue: e.Value}
		}
		m.Entries = append(m.Entries, entry)
	}
	return m
}

// wireMetadata returns the metadata of a command. The legacy dialect has none.
func (f *function) wireMetadata(entries []cloudstate.Metadatum) *wire.Metadata {
	if f.spec.Legacy {
		return nil
	}
	return wireMetadata(entries)
}

func (f *function) wireCommand(j *job, id int64) *wire.Command {
	return &wire.Command{EntityId: j.entity.id, Id: id, Name: j.Method, Payload: wireAny(&j.Message.Payload), Metadata: f.wireMetadata(j.Message.Metadata)}
}
