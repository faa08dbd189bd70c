package model

import (
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/valuemodel"
)

type valueServer struct {
	wire.UnimplementedValueEntityServer
}

func (valueServer) Handle(stream wire.ValueEntity_HandleServer) error {
	var state *valuemodel.Persisted // nil before the init
	return each(stream, func(in *wire.ValueEntityStreamIn) error {
		var request valuemodel.Request
		switch init := in.GetInit(); {
		case state == nil && slices.Contains([]string{Value, ValueTwo, ValueConfigured}, init.GetServiceName()):
			state = &valuemodel.Persisted{}
			if stored := init.State.GetValue(); stored != nil {
				return stored.UnmarshalTo(state)
			}
			return nil
		case state != nil && in.GetCommand().GetPayload().UnmarshalTo(&request) == nil:
			reply := performOnValue(state, in.GetCommand(), &request)
			return stream.Send(&wire.ValueEntityStreamOut{Message: &wire.ValueEntityStreamOut_Reply{Reply: reply}})
		}
		return unexpected(in)
	})
}

// performOnValue changes the state, unless the request fails.
func performOnValue(state *valuemodel.Persisted, command *wire.Command, request *valuemodel.Request) *wire.ValueEntityReply {
	var r result
	var change *wire.ValueEntityAction
	value := state.Value
	for _, action := range request.Actions {
		switch a := action.Action.(type) {
		case *valuemodel.RequestAction_Update:
			if suffix, ok := strings.CutPrefix(a.Update.Value, "+"); ok {
				value += suffix
			} else {
				value = a.Update.Value
			}
			update := &wire.ValueEntityUpdate{Value: Pack(&valuemodel.Persisted{Value: value})}
			change = &wire.ValueEntityAction{Action: &wire.ValueEntityAction_Update{Update: update}}
		case *valuemodel.RequestAction_Delete:
			value, change = "", &wire.ValueEntityAction{Action: &wire.ValueEntityAction_Delete{Delete: &wire.ValueEntityDelete{}}}
		case *valuemodel.RequestAction_Forward:
			r.forward = target(ValueTwo, a.Forward.Id)
		case *valuemodel.RequestAction_Effect:
			r.addEffect(ValueTwo, a.Effect.Id, a.Effect.Synchronous)
		case *valuemodel.RequestAction_Fail:
			return &wire.ValueEntityReply{CommandId: command.Id, ClientAction: fail(command, a.Fail.Message, false)}
		}
	}
	state.Value, r.reply = value, &valuemodel.Response{Message: value}
	return &wire.ValueEntityReply{CommandId: command.Id, ClientAction: r.clientAction(), SideEffects: r.effects, StateAction: change}
}
