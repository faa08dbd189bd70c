// Package model is a user function with the services of Cloudstate's conformance kit, for
// tests and benchmarks. Each request lists the actions to perform. The schemas in
// proto/cloudstate/tck describe the services.
//
// Invariants:
//
//  1. The model keeps no state outside of a stream: each entity knows only what its proxy
//     has sent.
//  2. It ends a stream with an error if the proxy breaks the protocol: no init or a second
//     one, a gap between events, an unknown service.
//
// Two additions let drills count effects: Route, and values that begin with "+", which a
// value entity appends to its state.
package model

import (
	"context"
	"errors"
	"io"
	"log/slog"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/actionmodel"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/crdtmodel"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/logmodel"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/sourcedmodel"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/valuemodel"
)

// The full names of the services.
const (
	Sourced           = "cloudstate.tck.model.EventSourcedTckModel"
	SourcedTwo        = "cloudstate.tck.model.EventSourcedTwo"
	SourcedConfigured = "cloudstate.tck.model.EventSourcedConfigured"
	Value             = "cloudstate.tck.model.valueentity.ValueEntityTckModel"
	ValueTwo          = "cloudstate.tck.model.valueentity.ValueEntityTwo"
	ValueConfigured   = "cloudstate.tck.model.valueentity.ValueEntityConfigured"
	CRDT              = "cloudstate.tck.model.crdt.CrdtTckModel"
	CRDTTwo           = "cloudstate.tck.model.crdt.CrdtTwo"
	CRDTConfigured    = "cloudstate.tck.model.crdt.CrdtConfigured"
	Action            = "cloudstate.tck.model.action.ActionTckModel"
	ActionTwo         = "cloudstate.tck.model.action.ActionTwo"
	LogOne            = "cloudstate.tck.model.eventlogeventing.EventSourcedEntityOne"
	LogTwo            = "cloudstate.tck.model.eventlogeventing.EventSourcedEntityTwo"
	LogSubscriber     = "cloudstate.tck.model.eventlogeventing.EventLogSubscriberModel"
)

// NewServer returns a gRPC server with all services. The caller serves and stops it.
func NewServer(options ...grpc.ServerOption) *grpc.Server {
	server := grpc.NewServer(options...)
	wire.RegisterEntityDiscoveryServer(server, discovery{})
	wire.RegisterEventSourcedServer(server, sourcedServer{})
	wire.RegisterValueEntityServer(server, valueServer{})
	wire.RegisterCrdtServer(server, crdtServer{})
	wire.RegisterActionProtocolServer(server, actionServer{})
	return server
}

// Spec returns the result of discovery.
func Spec() *wire.EntitySpec {
	sourced, value := wire.EventSourced_ServiceDesc.ServiceName, wire.ValueEntity_ServiceDesc.ServiceName
	crdt, action := wire.Crdt_ServiceDesc.ServiceName, wire.ActionProtocol_ServiceDesc.ServiceName
	soon := &wire.EntityPassivationStrategy{Strategy: &wire.EntityPassivationStrategy_Timeout{Timeout: &wire.TimeoutPassivationStrategy{Timeout: 100}}}
	return &wire.EntitySpec{
		ServiceInfo: &wire.ServiceInfo{ServiceName: "model", ProtocolMinorVersion: 2},
		Proto:       descriptors(&sourcedmodel.Request{}, &valuemodel.Request{}, &crdtmodel.Request{}, &actionmodel.Request{}, &logmodel.Response{}),
		Entities: []*wire.Entity{
			{EntityType: sourced, ServiceName: Sourced, PersistenceId: "event-sourced-tck-model"},
			{EntityType: sourced, ServiceName: SourcedTwo, PersistenceId: "event-sourced-two"},
			{EntityType: sourced, ServiceName: SourcedConfigured, PersistenceId: "event-sourced-configured", PassivationStrategy: soon},
			{EntityType: value, ServiceName: Value, PersistenceId: "value-entity-tck-model"},
			{EntityType: value, ServiceName: ValueTwo, PersistenceId: "value-entity-two"},
			{EntityType: value, ServiceName: ValueConfigured, PersistenceId: "value-entity-configured", PassivationStrategy: soon},
			{EntityType: crdt, ServiceName: CRDT, PersistenceId: "crdt-tck-model"},
			{EntityType: crdt, ServiceName: CRDTTwo, PersistenceId: "crdt-two"},
			{EntityType: crdt, ServiceName: CRDTConfigured, PersistenceId: "crdt-configured", PassivationStrategy: soon},
			{EntityType: action, ServiceName: Action},
			{EntityType: action, ServiceName: ActionTwo},
			{EntityType: sourced, ServiceName: LogOne, PersistenceId: "eventlogeventing-one"},
			{EntityType: sourced, ServiceName: LogTwo, PersistenceId: "eventlogeventing-two"},
			{EntityType: action, ServiceName: LogSubscriber},
		},
	}
}

// descriptors encodes the files of messages. Each comes before its imports, as in the
// support library for Go.
func descriptors(messages ...proto.Message) []byte {
	var files []protoreflect.FileDescriptor
	for _, m := range messages {
		files = append(files, m.ProtoReflect().Descriptor().ParentFile())
	}
	set, seen := &descriptorpb.FileDescriptorSet{}, map[string]bool{}
	for ; len(files) > 0; files = files[1:] {
		if file := files[0]; !seen[file.Path()] {
			seen[file.Path()] = true
			set.File = append(set.File, protodesc.ToFileDescriptorProto(file))
			for i := range file.Imports().Len() {
				files = append(files, file.Imports().Get(i).FileDescriptor)
			}
		}
	}
	return Pack(set).Value
}

// Pack returns a message as a payload. Its strings must be valid UTF-8.
func Pack(m proto.Message) *anypb.Any {
	payload := &anypb.Any{}
	err := anypb.MarshalFrom(payload, m, proto.MarshalOptions{Deterministic: true})
	invariant.Check(err == nil, "encode %T: %v", m, err)
	return payload
}

type discovery struct {
	wire.UnimplementedEntityDiscoveryServer
}

func (discovery) Discover(context.Context, *wire.ProxyInfo) (*wire.EntitySpec, error) {
	return Spec(), nil
}

func (discovery) ReportError(_ context.Context, e *wire.UserFunctionError) (*emptypb.Empty, error) {
	slog.Warn("the proxy reported an error", "error", e.Message)
	return &emptypb.Empty{}, nil
}

// receiver is the incoming half of a stream.
type receiver[In any] interface{ Recv() (*In, error) }

// each passes the messages of a stream to a function, until the proxy closes the stream.
func each[In any](stream receiver[In], receive func(*In) error) error {
	for {
		in, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := receive(in); err != nil {
			return err
		}
	}
}

// unexpected returns the error for a message that breaks the protocol.
func unexpected(m proto.Message) error {
	return status.Errorf(codes.InvalidArgument, "unexpected message of the proxy: %v", m)
}
