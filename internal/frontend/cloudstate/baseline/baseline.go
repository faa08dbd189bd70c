// Package baseline has the parts of the benchmark that speak gRPC: a proxy that stores nothing, and
// a client of package model.
//
// Invariants:
//
//  1. For a command of an event-sourced entity, the user function gets the same message as from
//     package proxy, on a connection with the same options.
package baseline

import (
	"context"
	"net/http"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
)

// Emitter returns a function that lets an event-sourced entity emit an event.
func Emitter(ctx context.Context, port *grpc.ClientConn, id string) func() error {
	request := model.Append(model.Sourced, id, "")
	return func() error { return port.Invoke(ctx, "/"+model.Sourced+"/Process", request, new(emptypb.Empty)) }
}

// Proxy passes commands on. It never closes the stream of an entity.
type Proxy struct {
	Function *grpc.ClientConn
	Sync     func() error // called before each reply; may be nil
	entities sync.Map     // by id
}

type entity struct {
	mu       sync.Mutex
	stream   wire.EventSourced_HandleClient
	commands int64
}

// Serve implements gateway.Backend.
func (p *Proxy) Serve(_ context.Context, c *proxy.Call) error {
	id, err := c.Method.EntityID(c.Input)
	if err != nil {
		return err
	}
	known, _ := p.entities.LoadOrStore(id, new(entity))
	e := known.(*entity)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.stream == nil {
		if e.stream, err = wire.NewEventSourcedClient(p.Function).Handle(context.Background()); err != nil {
			return err
		}
		init := &wire.EventSourcedInit{ServiceName: c.Method.Service.Name, EntityId: id}
		_ = e.stream.Send(&wire.EventSourcedStreamIn{Message: &wire.EventSourcedStreamIn_Init{Init: init}}) // Recv returns the error
	}
	e.commands++
	command := &wire.Command{EntityId: id, Id: e.commands, Name: c.Method.Name, Payload: &anypb.Any{TypeUrl: c.Method.InputType, Value: c.Input}}
	_ = e.stream.Send(&wire.EventSourcedStreamIn{Message: &wire.EventSourcedStreamIn_Command{Command: command}}) // Recv returns the error
	out, err := e.stream.Recv()
	if err == nil && p.Sync != nil {
		err = p.Sync()
	}
	if err != nil {
		return err
	}
	return c.Send(&cloudstate.Message{Payload: cloudstate.Any{Value: out.GetReply().GetClientAction().GetReply().GetPayload().GetValue()}})
}

// Ready implements gateway.Backend.
func (p *Proxy) Ready() error { return nil }

// Metrics implements gateway.Backend.
func (p *Proxy) Metrics() http.Handler { return http.NotFoundHandler() }
