package model

import (
	"encoding/json"
	"slices"

	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/logmodel"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/sourcedmodel"
)

// snapshotEvents is the number of events between snapshots that the conformance kit expects.
const snapshotEvents = 5

type sourcedServer struct {
	wire.UnimplementedEventSourcedServer
}

// sourcedEntity is the state of one stream.
type sourcedEntity struct {
	service  string // empty before the init
	sequence int64  // of the latest event
	state    string
}

func (sourcedServer) Handle(stream wire.EventSourced_HandleServer) error {
	var e sourcedEntity
	return each(stream, func(in *wire.EventSourcedStreamIn) error {
		switch init := in.GetInit(); {
		case e.service == "" && slices.Contains([]string{Sourced, SourcedTwo, SourcedConfigured, LogOne, LogTwo}, init.GetServiceName()):
			e.service, e.sequence = init.ServiceName, init.Snapshot.GetSnapshotSequence()
			return e.apply(init.Snapshot.GetSnapshot())
		case e.service != "" && in.GetEvent().GetSequence() == e.sequence+1:
			e.sequence++
			return e.apply(in.GetEvent().Payload)
		case e.service != "" && in.GetCommand() != nil:
			reply, err := e.run(in.GetCommand())
			if err != nil {
				return err
			}
			reply.CommandId = in.GetCommand().Id
			return stream.Send(&wire.EventSourcedStreamOut{Message: &wire.EventSourcedStreamOut_Reply{Reply: reply}})
		}
		return unexpected(in)
	})
}

// apply adds a snapshot or an event to the state.
func (e *sourcedEntity) apply(stored *anypb.Any) error {
	if e.sequence == 0 || e.service == LogOne || e.service == LogTwo {
		return nil
	}
	var persisted sourcedmodel.Persisted
	err := stored.UnmarshalTo(&persisted)
	e.state += persisted.Value
	return err
}

func (e *sourcedEntity) run(command *wire.Command) (*wire.EventSourcedReply, error) {
	request, err := command.Payload.UnmarshalNew()
	if err != nil {
		return nil, err
	}
	switch request := request.(type) {
	case *sourcedmodel.Request:
		return e.perform(command, request), nil
	case *logmodel.EmitEventRequest:
		if two := request.GetEventTwo(); two != nil {
			return emit(Pack(two)), nil
		}
		return emit(Pack(request.GetEventOne())), nil
	case *logmodel.JsonEvent:
		text, err := json.Marshal(jsonEvent{Message: request.Message})
		return emit(&anypb.Any{TypeUrl: "json.cloudstate.io/JsonEvent", Value: Pack(wrapperspb.Bytes(text)).Value}), err
	}
	return nil, unexpected(command)
}

// jsonEvent is the event of LogTwo.
type jsonEvent struct {
	Message string `json:"message"`
}

func emit(event *anypb.Any) *wire.EventSourcedReply {
	r := result{reply: &emptypb.Empty{}}
	return &wire.EventSourcedReply{ClientAction: r.clientAction(), Events: []*anypb.Any{event}}
}

// perform applies each event at once, as support libraries do. A later failure leaves a
// wrong state behind, and asks for a restart.
func (e *sourcedEntity) perform(command *wire.Command, request *sourcedmodel.Request) *wire.EventSourcedReply {
	var r result
	reply, snapshots := &wire.EventSourcedReply{}, e.sequence/snapshotEvents
	for _, action := range request.Actions {
		switch a := action.Action.(type) {
		case *sourcedmodel.RequestAction_Emit:
			e.sequence++
			e.state += a.Emit.Value
			reply.Events = append(reply.Events, Pack(&sourcedmodel.Persisted{Value: a.Emit.Value}))
		case *sourcedmodel.RequestAction_Forward:
			r.forward = target(SourcedTwo, a.Forward.Id)
		case *sourcedmodel.RequestAction_Effect:
			r.addEffect(SourcedTwo, a.Effect.Id, a.Effect.Synchronous)
		case *sourcedmodel.RequestAction_Fail:
			return &wire.EventSourcedReply{ClientAction: fail(command, a.Fail.Message, len(reply.Events) > 0)}
		}
	}
	if e.sequence/snapshotEvents > snapshots {
		reply.Snapshot = Pack(&sourcedmodel.Persisted{Value: e.state})
	}
	r.reply = &sourcedmodel.Response{Message: e.state}
	reply.ClientAction, reply.SideEffects = r.clientAction(), r.effects
	return reply
}
