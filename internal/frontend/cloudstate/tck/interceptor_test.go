//go:build integration

package tck_test

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// recordedMax bounds the calls, and the messages of a call, that wait for a case. The longest
// case has ten. The relay stops at the bound.
const recordedMax = 256

// interceptor passes calls on to a service, and records them.
type interceptor struct {
	address string
	service *grpc.ClientConn
	calls   chan *recording
}

// recording is one call of the proxy.
type recording struct {
	method                 protoreflect.MethodDescriptor
	fromProxy, fromService chan observation
}

// observation is a message, or the end of one direction of a call: io.EOF if it is orderly.
type observation struct {
	message proto.Message
	end     error
}

func startInterceptor(t *testing.T, address, service string) *interceptor {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	i := &interceptor{address: listener.Addr().String(), service: dial(t, service), calls: make(chan *recording, recordedMax)}
	server := grpc.NewServer(grpc.UnknownServiceHandler(i.relay))
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return i
}

// relay passes one call on.
func (i *interceptor) relay(_ any, proxy grpc.ServerStream) error {
	path, _ := grpc.MethodFromServerStream(proxy)
	if strings.HasPrefix(path, "/grpc.health.") {
		return errors.ErrUnsupported // a proxy may check the health at any time
	}
	r := &recording{method: methodOf(path), fromProxy: make(chan observation, recordedMax), fromService: make(chan observation, recordedMax)}
	service, err := i.service.NewStream(proxy.Context(), anyShape, path)
	if err != nil {
		return err
	}
	i.calls <- r
	go func() {
		if pass(proxy, service, r.method.Input(), r.fromProxy) == nil {
			_ = service.CloseSend() // never fails
		}
	}()
	return pass(service, proxy, r.method.Output(), r.fromService)
}

// anyShape lets a client make each kind of call.
var anyShape = &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}

type stream interface {
	SendMsg(any) error
	RecvMsg(any) error
}

// pass records the messages of one direction, each before it passes it on.
func pass(from, to stream, kind protoreflect.MessageDescriptor, record chan<- observation) error {
	for {
		o := receive(from, kind)
		record <- o
		if errors.Is(o.end, io.EOF) {
			return nil
		}
		if o.end != nil {
			return o.end
		}
		_ = to.SendMsg(o.message) // the other direction records why a call has ended
	}
}

func receive(from stream, kind protoreflect.MessageDescriptor) observation {
	m := newMessage(kind)
	if err := from.RecvMsg(m); err != nil {
		return observation{end: err}
	}
	return observation{message: m}
}

// methodOf returns the method with a path like /package.Service/Method.
func methodOf(path string) protoreflect.MethodDescriptor {
	method, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.ReplaceAll(path[1:], "/", ".")))
	if err != nil {
		panic("a call of " + path + ", which is not in the protocol")
	}
	return method.(protoreflect.MethodDescriptor)
}

func newMessage(kind protoreflect.MessageDescriptor) proto.Message {
	generated, _ := protoregistry.GlobalTypes.FindMessageByName(kind.FullName()) // methodOf has found its file
	return generated.New().Interface()
}
