package model

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/actionmodel"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/crdtmodel"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/sourcedmodel"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/valuemodel"
)

// Append returns a request for the method Process of Sourced, Value or CRDT that appends a
// text to the state of an entity. A CRDT, which must be a PNCounter, adds its length.
func Append(service, id, text string) proto.Message {
	switch service {
	case Value:
		update := &valuemodel.RequestAction_Update{Update: &valuemodel.Update{Value: "+" + text}}
		return &valuemodel.Request{Id: id, Actions: []*valuemodel.RequestAction{{Action: update}}}
	case CRDT:
		change := &crdtmodel.Update_Pncounter{Pncounter: &crdtmodel.PNCounterUpdate{Change: int64(len(text))}}
		update := &crdtmodel.RequestAction_Update{Update: &crdtmodel.Update{Update: change}}
		return &crdtmodel.Request{Id: id, Actions: []*crdtmodel.RequestAction{{Action: update}}}
	}
	emit := &sourcedmodel.RequestAction_Emit{Emit: &sourcedmodel.Emit{Value: text}}
	return &sourcedmodel.Request{Id: id, Actions: []*sourcedmodel.RequestAction{{Action: emit}}}
}

// Route returns an id for a forward or a side effect of any service, which then sends the
// request of Append instead of calling its usual target.
func Route(service, id, text string) string { return service + "/" + id + "/" + text }

// routed returns the command for an id that Route has made, or nil.
func routed(id string) *wire.Forward {
	parts := strings.SplitN(id, "/", 3)
	if len(parts) < 3 {
		return nil
	}
	return &wire.Forward{ServiceName: parts[0], CommandName: "Process", Payload: Pack(Append(parts[0], parts[1], parts[2]))}
}

// target returns the command for the id of a forward or a side effect.
func target(service, id string) *wire.Forward {
	if forward := routed(id); forward != nil {
		return forward
	}
	request := map[string]proto.Message{
		SourcedTwo: &sourcedmodel.Request{Id: id},
		ValueTwo:   &valuemodel.Request{Id: id},
		CRDTTwo:    &crdtmodel.Request{Id: id},
		ActionTwo:  &actionmodel.OtherRequest{Id: id},
	}[service]
	return &wire.Forward{ServiceName: service, CommandName: "Call", Payload: Pack(request)}
}

// result collects the actions that all kinds of services have. A failure takes precedence
// over a forward, and a forward over a reply.
type result struct {
	failure *wire.Failure
	forward *wire.Forward
	reply   proto.Message
	effects []*wire.SideEffect
}

func (r *result) addEffect(service, id string, synchronous bool) {
	to := target(service, id)
	r.effects = append(r.effects, &wire.SideEffect{ServiceName: to.ServiceName, CommandName: to.CommandName, Payload: to.Payload, Synchronous: synchronous})
}

// clientAction returns the result of an entity for its client, or nil.
func (r *result) clientAction() *wire.ClientAction {
	switch {
	case r.failure != nil:
		return &wire.ClientAction{Action: &wire.ClientAction_Failure{Failure: r.failure}}
	case r.forward != nil:
		return &wire.ClientAction{Action: &wire.ClientAction_Forward{Forward: r.forward}}
	case r.reply != nil:
		return &wire.ClientAction{Action: &wire.ClientAction_Reply{Reply: &wire.Reply{Payload: Pack(r.reply)}}}
	}
	return nil
}

// response returns the result of an action.
func (r *result) response() *wire.ActionResponse {
	response := &wire.ActionResponse{SideEffects: r.effects}
	switch action := r.clientAction().GetAction().(type) {
	case *wire.ClientAction_Failure:
		response.Response = &wire.ActionResponse_Failure{Failure: action.Failure}
	case *wire.ClientAction_Forward:
		response.Response = &wire.ActionResponse_Forward{Forward: action.Forward}
	case *wire.ClientAction_Reply:
		response.Response = &wire.ActionResponse_Reply{Reply: action.Reply}
	}
	return response
}

// fail returns the failure of a command.
func fail(command *wire.Command, description string, restart bool) *wire.ClientAction {
	r := result{failure: &wire.Failure{CommandId: command.Id, Description: description, Restart: restart}}
	return r.clientAction()
}
