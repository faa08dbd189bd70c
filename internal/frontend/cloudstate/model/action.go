package model

import (
	"cmp"
	"context"
	"encoding/json"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/actionmodel"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/logmodel"
)

type actionServer struct {
	wire.UnimplementedActionProtocolServer
}

func (actionServer) HandleUnary(_ context.Context, command *wire.ActionCommand) (*wire.ActionResponse, error) {
	var all result
	err := runAction(command, command.Payload, all.join)
	return all.response(), err
}

func (actionServer) HandleStreamedIn(stream wire.ActionProtocol_HandleStreamedInServer) error {
	var all result
	if err := runActions(stream, all.join); err != nil {
		return err
	}
	return stream.SendAndClose(all.response())
}

func (actionServer) HandleStreamedOut(command *wire.ActionCommand, stream wire.ActionProtocol_HandleStreamedOutServer) error {
	return runAction(command, command.Payload, func(r result) error { return stream.Send(r.response()) })
}

func (actionServer) HandleStreamed(stream wire.ActionProtocol_HandleStreamedServer) error {
	return runActions(stream, func(r result) error { return stream.Send(r.response()) })
}

// join adds a later result, for methods with a single response.
func (r *result) join(later result) error {
	r.failure, r.forward, r.reply = cmp.Or(later.failure, r.failure), cmp.Or(later.forward, r.forward), cmp.Or(later.reply, r.reply)
	r.effects = append(r.effects, later.effects...)
	return nil
}

// runActions runs each request of a stream.
func runActions(stream receiver[wire.ActionCommand], send func(result) error) error {
	header, err := stream.Recv()
	if err != nil {
		return err
	}
	if header.Payload != nil {
		return unexpected(header)
	}
	return each(stream, func(command *wire.ActionCommand) error { return runAction(header, command.Payload, send) })
}

// runAction runs one request, and sends its results.
func runAction(header *wire.ActionCommand, payload *anypb.Any, send func(result) error) error {
	results, err := resultsOf(header, payload)
	for i := 0; err == nil && i < len(results); i++ {
		err = send(results[i])
	}
	return err
}

func resultsOf(header *wire.ActionCommand, payload *anypb.Any) ([]result, error) {
	if header.Name == "ProcessAnyEvent" {
		return readJSONEvent(subject(header), payload)
	}
	request, err := payload.UnmarshalNew()
	if err != nil {
		return nil, err
	}
	switch request := request.(type) {
	case *actionmodel.Request:
		return performGroups(request.Groups), nil
	case *actionmodel.OtherRequest:
		return []result{{reply: &actionmodel.Response{}}}, nil
	case *logmodel.EventOne:
		return performEvent(subject(header), request.Step), nil
	case *logmodel.EventTwo:
		return performEvent(subject(header), request.Step...), nil
	case *logmodel.EffectRequest:
		return []result{{reply: &logmodel.Response{Id: request.Id, Message: request.Message}}}, nil
	}
	return nil, unexpected(header)
}

func performGroups(groups []*actionmodel.ProcessGroup) []result {
	results := make([]result, len(groups))
	for i, group := range groups {
		for _, step := range group.Steps {
			switch s := step.Step.(type) {
			case *actionmodel.ProcessStep_Reply:
				results[i].reply = &actionmodel.Response{Message: s.Reply.Message}
			case *actionmodel.ProcessStep_Forward:
				results[i].forward = target(ActionTwo, s.Forward.Id)
			case *actionmodel.ProcessStep_Effect:
				results[i].addEffect(ActionTwo, s.Effect.Id, s.Effect.Synchronous)
			case *actionmodel.ProcessStep_Fail:
				results[i].failure = &wire.Failure{Description: s.Fail.Message}
			}
		}
	}
	return results
}

// performEvent returns one result for each step in an event of the entity id.
func performEvent(id string, steps ...*logmodel.ProcessStep) []result {
	results := make([]result, len(steps))
	for i, step := range steps {
		results[i].reply = &logmodel.Response{Id: id, Message: step.GetReply().GetMessage()}
		if forward := step.GetForward(); forward != nil {
			request := Pack(&logmodel.EffectRequest{Id: id, Message: forward.Message})
			results[i].forward = cmp.Or(routed(forward.Message), &wire.Forward{ServiceName: LogSubscriber, CommandName: "Effect", Payload: request})
		}
	}
	return results
}

func readJSONEvent(id string, payload *anypb.Any) ([]result, error) {
	var text wrapperspb.BytesValue
	var event jsonEvent
	if proto.Unmarshal(payload.GetValue(), &text) != nil || json.Unmarshal(text.Value, &event) != nil {
		return nil, unexpected(payload)
	}
	return []result{{reply: &logmodel.Response{Id: id, Message: event.Message}}}, nil
}

// subject returns the id of the entity that emitted an event.
func subject(header *wire.ActionCommand) string {
	for _, entry := range header.Metadata.GetEntries() {
		if entry.Key == "ce-subject" {
			return entry.GetStringValue()
		}
	}
	return ""
}
