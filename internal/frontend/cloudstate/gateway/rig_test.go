package gateway

// Goal: clients of each protocol reach a backend. Method: real clients call a backend that echoes.

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/spec"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
)

// shop has a message Item, which a StringValue can stand for.
const shop = `file { name: "shop.proto" package: "shop" syntax: "proto3" dependency: ["google/api/annotations.proto", "google/api/httpbody.proto"]
message_type { name: "Item"
	field { name: "item_id" number: 1 type: TYPE_STRING }
	field { name: "data" number: 2 type: TYPE_BYTES oneof_index: 0 }
	field { name: "new" number: 5 type: TYPE_BOOL oneof_index: 0 }
	field { name: "counts" number: 6 type: TYPE_INT64 label: LABEL_REPEATED }
	field { name: "part" number: 4 type_name: "Item" } oneof_decl { name: "extra" } }
service { name: "Shop"
	method { name: "One" input_type: "Item" output_type: "Item" }
	method { name: "Many" input_type: "Item" output_type: "Item" client_streaming: true server_streaming: true }
	method { name: "Raw" input_type: "Item" output_type: ".google.api.HttpBody" }
	method { name: "Routed" input_type: "Item" output_type: "Item" options { [google.api.http] { get: "/items/{item_id}"
		additional_bindings { get: "/items/{item_id}:counts" response_body: "counts" }
		additional_bindings { put: "/items/{item_id}" body: "part" }
		additional_bindings { post: "/items/{item_id}" body: "*" }
		additional_bindings { delete: "/*/{item_id=a/*}/{part.item_id=**}" }
		additional_bindings { custom { kind: "*" path: "/part" } response_body: "part" }
		additional_bindings { get: "/wrong/{missing}" }
		additional_bindings { get: "/wrong/**/x" }
		additional_bindings { get: "/wrong/{item_id" } } } } } }`

func shopSpec(t *testing.T, service string) *spec.Spec {
	var set descriptorpb.FileDescriptorSet
	must(t, prototext.Unmarshal([]byte(strings.Replace(shop, "Shop", service, 1)), &set))
	encoded, err := proto.Marshal(&set)
	must(t, err)
	s, err := spec.New(&wire.EntitySpec{Proto: encoded, Entities: []*wire.Entity{{EntityType: string(spec.Action), ServiceName: "shop." + service}}})
	must(t, err)
	return s
}

func must(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

// rig is a gateway, its backend and a client.
type rig struct {
	*Gateway
	client  *grpc.ClientConn
	away    atomic.Bool
	wake    atomic.Pointer[func() error]
	waiting chan struct{} // an input with "wait" sends on it
	release chan struct{} // and waits for this
}

func newRig(t *testing.T) *rig {
	r := newUndiscovered(t)
	r.SetSpec(shopSpec(t, "Shop"))
	return r
}

func newUndiscovered(t *testing.T) *rig {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	r := &rig{waiting: make(chan struct{}), release: make(chan struct{})}
	r.Gateway = New(Config{Backend: r, Wake: r.Wake, Listener: listener, Origins: []string{"https://shop.example"}, Logger: slog.New(slog.DiscardHandler)})
	go r.Gateway.Serve()
	r.client, err = grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	must(t, err)
	t.Cleanup(func() {
		r.client.Close()
		r.Shutdown(t.Context())
	})
	return r
}

func (r *rig) Metrics() http.Handler { return http.NotFoundHandler() }

func (r *rig) Wake(context.Context) error {
	if wake := r.wake.Load(); wake != nil {
		return (*wake)()
	}
	return nil
}

func (r *rig) Ready() error {
	if r.away.Load() {
		return errors.New("away")
	}
	return nil
}

func (r *rig) Serve(ctx context.Context, c *proxy.Call) error {
	if c.Receive == nil {
		return r.echo(ctx, c, c.Input)
	}
	for {
		input, err := c.Receive()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = r.echo(ctx, c, input)
		}
		if err != nil {
			return err
		}
	}
}

const failure = "100% + ü\n"

// echo replies with the input and the headers of a call.
func (r *rig) echo(ctx context.Context, c *proxy.Call, input []byte) error {
	switch text := string(input); {
	case strings.Contains(text, "fail"):
		return status.Error(codes.Unknown, failure)
	case strings.Contains(text, "lengthy"):
		return status.Error(codes.Unknown, strings.Repeat("😀", 10_000))
	case strings.Contains(text, "wait"):
		r.waiting <- struct{}{}
		select {
		case <-r.release:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	m := &cloudstate.Message{Payload: cloudstate.Any{Value: input}}
	for name, values := range c.Headers {
		m.Metadata = append(m.Metadata, cloudstate.Metadatum{Key: name, Value: []byte(values[0])})
	}
	return c.Send(m)
}

// ask sends "METHOD PATH BODY" with headers, and returns "CODE BODY".
func (r *rig) ask(t *testing.T, line string, headers ...string) (string, http.Header) {
	t.Helper()
	words := append(strings.SplitN(line, " ", 3), "")
	request, err := http.NewRequestWithContext(t.Context(), words[0], "http://"+r.client.Target()+words[1], strings.NewReader(words[2]))
	must(t, err)
	request.Close = true
	for _, h := range append([]string{"Content-Type: application/json"}, headers...) {
		if name, value, ok := strings.Cut(h, ": "); ok {
			request.Header.Set(name, value)
		}
	}
	response, err := http.DefaultClient.Do(request)
	must(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		body = append(body, "(broken)"...)
	}
	return response.Status[:4] + string(body), response.Header
}

func (r *rig) stream(t *testing.T, method string) grpc.ClientStream {
	s, err := r.client.NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	must(t, err)
	return s
}
