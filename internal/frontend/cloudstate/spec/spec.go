// Package spec checks the result of the discovery of a user function, and describes its services.
//
// Invariants:
//
//  1. Each method of a Spec has a shape that its type of entity allows, and the input of each method
//     of an entity has a key.
//  2. Options are read by their numbers, so their names and files in the user function do not matter.
//     An option that is a message is the merge of all its occurrences.
//  3. A Spec does not change.
//
// The package makes no calls.
package spec

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
)

// Type is a type of entities: the name of the service of the protocol that runs them.
type Type string

// The types.
const (
	Action       Type = "cloudstate.action.ActionProtocol"
	CRDT         Type = "cloudstate.crdt.Crdt"
	EventSourced Type = "cloudstate.eventsourced.EventSourced"
	Value        Type = "cloudstate.valueentity.ValueEntity"
	// Stateless is the name of Action in the legacy dialect. Only Service.Protocol has it.
	Stateless Type = "cloudstate.function.StatelessFunction"
)

// MinorVersion is the version of the protocol, after "0.". Lower ones are the legacy dialect.
const MinorVersion = 2

// Spec describes a user function.
type Spec struct {
	Info      *wire.ServiceInfo // may be nil
	Legacy    bool
	Files     *protoregistry.Files
	Services  []*Service // sorted by name
	Consumers []Consumer
	handlers  map[Consumer]map[string]*Method // by the name of the input
	methods   map[[2]string]*Method
}

// Service is a gRPC service of the user function.
type Service struct {
	Name          string // with its package
	Type          Type
	Protocol      Type // as the user function has named it
	PersistenceID string
	Passivation   time.Duration // 0: the default of the proxy
	Descriptor    protoreflect.ServiceDescriptor
	Methods       []*Method
}

// New checks the result of a discovery. Its errors are for the author of the user function.
func New(described *wire.EntitySpec) (*Spec, error) {
	info := described.ServiceInfo
	major, minor := info.GetProtocolMajorVersion(), info.GetProtocolMinorVersion()
	if major != 0 || minor > MinorVersion {
		return nil, fmt.Errorf("unsupported protocol %d.%d: use a support library for protocol 0.%d", major, minor, MinorVersion)
	}
	if len(described.Entities) == 0 {
		return nil, errors.New("the discovery has no entities: register at least one")
	}
	files, err := filesOf(described.Proto)
	if err != nil {
		return nil, fmt.Errorf("invalid descriptors: %w: send a FileDescriptorSet with all imports", err)
	}
	s := &Spec{Info: info, Legacy: minor < MinorVersion, Files: files, methods: map[[2]string]*Method{}, handlers: map[Consumer]map[string]*Method{}}
	for _, e := range described.Entities {
		if err := s.addService(e); err != nil {
			return nil, fmt.Errorf("service %s: %w", e.ServiceName, err)
		}
	}
	slices.SortFunc(s.Services, func(a, b *Service) int { return strings.Compare(a.Name, b.Name) })
	return s, nil
}

// filesOf decodes descriptors. Support libraries repeat files, and leave out imports that only
// options need.
func filesOf(encoded []byte) (*protoregistry.Files, error) {
	var set descriptorpb.FileDescriptorSet
	if err := proto.Unmarshal(encoded, &set); err != nil {
		return nil, err
	}
	var files []*descriptorpb.FileDescriptorProto
	known := map[string]bool{}
	add := func(f *descriptorpb.FileDescriptorProto) {
		if !known[f.GetName()] {
			known[f.GetName()], files = true, append(files, f)
		}
	}
	for _, f := range set.File {
		add(f)
	}
	for n := 0; n < len(files); n++ {
		for _, path := range files[n].Dependency {
			if f, err := protoregistry.GlobalFiles.FindFileByPath(path); err == nil && !known[path] && strings.HasPrefix(path, "google/") {
				add(protodesc.ToFileDescriptorProto(f))
			}
		}
	}
	return protodesc.FileOptions{AllowUnresolvable: true}.NewFiles(&descriptorpb.FileDescriptorSet{File: files})
}

func (s *Spec) addService(e *wire.Entity) error {
	milliseconds := min(max(e.PassivationStrategy.GetTimeout().GetTimeout(), 0), math.MaxInt64/int64(time.Millisecond))
	service := &Service{Name: e.ServiceName, Type: Type(e.EntityType), Protocol: Type(e.EntityType),
		PersistenceID: cmp.Or(e.PersistenceId, e.ServiceName), Passivation: time.Duration(milliseconds) * time.Millisecond}
	if service.Type == Stateless {
		service.Type = Action
	}
	found, _ := s.Files.FindDescriptorByName(protoreflect.FullName(e.ServiceName))
	service.Descriptor, _ = found.(protoreflect.ServiceDescriptor)
	switch types := []Type{Action, CRDT, EventSourced, Value}; {
	case !slices.Contains(types, service.Type):
		return fmt.Errorf("unsupported entity type %q: want one of %v", e.EntityType, types)
	case service.Descriptor == nil:
		return errors.New("the descriptors do not have it: add its file, and name it with its package")
	case slices.ContainsFunc(s.Services, func(other *Service) bool { return other.Name == service.Name }):
		return errors.New("it is registered twice: register it once")
	}
	for n := range service.Descriptor.Methods().Len() {
		d := service.Descriptor.Methods().Get(n)
		m, err := newMethod(service, d)
		if err == nil {
			err = s.addEventing(m)
		}
		if err != nil {
			return fmt.Errorf("method %s: %w", d.Name(), err)
		}
		service.Methods, s.methods[[2]string{service.Name, m.Name}] = append(service.Methods, m), m
	}
	s.Services = append(s.Services, service)
	return nil
}

// Method returns a method of a service, or nil.
func (s *Spec) Method(service, name string) *Method { return s.methods[[2]string{service, name}] }
