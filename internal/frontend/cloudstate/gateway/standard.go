package gateway

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	health "google.golang.org/grpc/health/grpc_health_v1"
	reflection "google.golang.org/grpc/reflection/grpc_reflection_v1"
	alpha "google.golang.org/grpc/reflection/grpc_reflection_v1alpha"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/spec"
)

// The standard services of gRPC. Both versions of reflection have the same messages.
var (
	healthService     = health.Health_ServiceDesc.ServiceName
	reflectionV1      = reflection.ServerReflection_ServiceDesc.ServiceName
	reflectionV1Alpha = alpha.ServerReflection_ServiceDesc.ServiceName
)

func (s *stream) receiveMessage(m proto.Message) error {
	body, err := s.receive()
	if err != nil {
		return err
	}
	return proto.Unmarshal(body, m)
}

func (s *stream) sendMessage(m proto.Message) error {
	body, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	return s.send(0, body)
}

// healthEvery is the time between two checks for a client that watches.
const healthEvery = 250 * time.Millisecond

func (g *Gateway) serveHealth(ctx context.Context, s *stream, watch bool) error {
	var request health.HealthCheckRequest
	if err := s.receiveMessage(&request); err != nil {
		return err
	}
	s.keepOpen()
	for sent := health.HealthCheckResponse_UNKNOWN; ; {
		now := g.healthOf(request.Service)
		if now == health.HealthCheckResponse_SERVICE_UNKNOWN && !watch {
			return status.Errorf(codes.NotFound, "the user function has no service %s", request.Service)
		}
		if now != sent {
			if err := s.sendMessage(&health.HealthCheckResponse{Status: now}); err != nil || !watch {
				return err
			}
			sent = now
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-g.open.Done():
			return errStopping
		case <-time.After(healthEvery):
		}
	}
}

func (g *Gateway) healthOf(service string) health.HealthCheckResponse_ServingStatus {
	switch known := g.latest.Load(); {
	case known == nil || g.config.Backend.Ready() != nil:
		return health.HealthCheckResponse_NOT_SERVING
	case service != "" && !slices.ContainsFunc(known.Services, func(s *spec.Service) bool { return s.Name == service }):
		return health.HealthCheckResponse_SERVICE_UNKNOWN
	}
	return health.HealthCheckResponse_SERVING
}

func (v *services) serveReflection(s *stream, self string) error {
	s.keepOpen()
	for {
		var request reflection.ServerReflectionRequest
		err := s.receiveMessage(&request)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = s.sendMessage(v.reflect(&request, self))
		}
		if err != nil {
			return err
		}
	}
}

// reflect answers as Cloudstate does: an unknown name has no files, and is not an error.
func (v *services) reflect(r *reflection.ServerReflectionRequest, self string) *reflection.ServerReflectionResponse {
	response := &reflection.ServerReflectionResponse{ValidHost: r.Host, OriginalRequest: r}
	switch r.MessageRequest.(type) {
	case *reflection.ServerReflectionRequest_ListServices:
		list := &reflection.ListServiceResponse{Service: []*reflection.ServiceResponse{{Name: self}}}
		for _, s := range v.Services {
			list.Service = append(list.Service, &reflection.ServiceResponse{Name: s.Name})
		}
		response.MessageResponse = &reflection.ServerReflectionResponse_ListServicesResponse{ListServicesResponse: list}
	case *reflection.ServerReflectionRequest_AllExtensionNumbersOfType:
		list := &reflection.ExtensionNumberResponse{BaseTypeName: r.GetAllExtensionNumbersOfType()}
		for _, e := range v.extensionsOf(list.BaseTypeName) {
			list.ExtensionNumber = append(list.ExtensionNumber, int32(e.Number()))
		}
		slices.Sort(list.ExtensionNumber)
		response.MessageResponse = &reflection.ServerReflectionResponse_AllExtensionNumbersResponse{AllExtensionNumbersResponse: list}
	default:
		files := &reflection.FileDescriptorResponse{FileDescriptorProto: withImports(v.fileOf(r), map[string]bool{})}
		response.MessageResponse = &reflection.ServerReflectionResponse_FileDescriptorResponse{FileDescriptorResponse: files}
	}
	return response
}

// fileOf returns the file that a request asks for, or nil.
func (v *services) fileOf(r *reflection.ServerReflectionRequest) protoreflect.FileDescriptor {
	symbol, path, registries := r.GetFileContainingSymbol(), r.GetFileByFilename(), []*protoregistry.Files{v.Files}
	if strings.HasPrefix(symbol, "grpc.") || strings.HasPrefix(path, "grpc/") {
		registries = append(registries, protoregistry.GlobalFiles)
	}
	for _, files := range registries {
		if d, err := files.FindDescriptorByName(protoreflect.FullName(symbol)); err == nil {
			return d.ParentFile()
		}
		if f, err := files.FindFileByPath(path); err == nil {
			return f
		}
	}
	wanted := r.GetFileContainingExtension()
	for _, e := range v.extensionsOf(wanted.GetContainingType()) {
		if int32(e.Number()) == wanted.GetExtensionNumber() {
			return e.ParentFile()
		}
	}
	return nil
}

// scope is a file or a message.
type scope interface {
	Extensions() protoreflect.ExtensionDescriptors
	Messages() protoreflect.MessageDescriptors
}

func (v *services) extensionsOf(message string) (found []protoreflect.ExtensionDescriptor) {
	var search func(scope)
	search = func(s scope) {
		for i := range s.Extensions().Len() {
			if e := s.Extensions().Get(i); string(e.ContainingMessage().FullName()) == message {
				found = append(found, e)
			}
		}
		for i := range s.Messages().Len() {
			search(s.Messages().Get(i))
		}
	}
	for f := range v.Files.RangeFiles {
		search(f)
	}
	return found
}

func withImports(f protoreflect.FileDescriptor, seen map[string]bool) (files [][]byte) {
	if f == nil || f.IsPlaceholder() || seen[f.Path()] {
		return nil
	}
	seen[f.Path()] = true
	encoded, _ := proto.Marshal(protodesc.ToFileDescriptorProto(f)) // it was decoded before
	files = append(files, encoded)
	for i := range f.Imports().Len() {
		files = append(files, withImports(f.Imports().Get(i).FileDescriptor, seen)...)
	}
	return files
}
