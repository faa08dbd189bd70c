//go:build integration

package tck_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// This file has the words of the cases. They write messages in the text format of protobuf.

// quietTime is the wait for stray messages after a case. A later one fails the next case.
const quietTime = 10 * time.Millisecond

// kit is the state that the cases of one run share.
type kit struct {
	t           *testing.T // of the current case
	interceptor *interceptor
	proxy       *grpc.ClientConn
	patience    time.Duration // for each message
	seen        []*recording

	info *wire.ProxyInfo
	spec *wire.EntitySpec
}

type testCase struct {
	name string
	run  func(*kit)
}

// runCases waits for the discovery, and runs cases one after the other.
func (k *kit) runCases(cases []testCase) {
	t := k.t
	discovery := k.expectCall(wire.EntityDiscovery_Discover_FullMethodName)
	k.info, _ = next(k, discovery.fromProxy, "the request for discovery").message.(*wire.ProxyInfo)
	k.spec, _ = next(k, discovery.fromService, "the result of discovery").message.(*wire.EntitySpec)
	livetest.Eventually(t, "the proxy listens", func() bool { return accepts(k.proxy.Target()) })
	passed := 0
	for i, c := range cases {
		t.Run(fmt.Sprintf("%02d %s", i+1, c.name), func(t *testing.T) {
			k.t = t
			defer func() {
				if k.expectQuiet(); !t.Failed() {
					passed++
				}
			}()
			c.run(k)
		})
	}
	t.Logf("conformance of %s: %d of %d cases", k.info.GetProxyName(), passed, len(cases))
}

func (k *kit) expectQuiet() {
	time.Sleep(quietTime)
	for _, stray := range k.strays() {
		k.t.Errorf("no case expects %s", stray)
	}
}

// strays removes and describes the calls and messages that no case has expected. Streams
// may end at any time, since idle entities are passivated.
func (k *kit) strays() (found []string) {
	for len(k.interceptor.calls) > 0 {
		r := <-k.interceptor.calls
		k.seen, found = append(k.seen, r), append(found, fmt.Sprint("a call of ", r.method.FullName()))
	}
	for _, r := range k.seen {
		for _, direction := range []chan observation{r.fromProxy, r.fromService} {
			for len(direction) > 0 {
				if o := <-direction; o.message != nil {
					found = append(found, o.String())
				}
			}
		}
	}
	return found
}

func next[T any](k *kit, from <-chan T, want string) (value T) {
	k.t.Helper()
	select {
	case value = <-from:
	case <-time.After(k.patience):
		k.t.Fatalf("got nothing within %v, want %s", k.patience, want)
	}
	return value
}

// String returns the form in which observations are compared.
func (o observation) String() string {
	switch m := o.message.(type) {
	case nil:
		if errors.Is(o.end, io.EOF) {
			return "the orderly end of the stream"
		}
		return o.end.Error()
	case *wire.ActionCommand, *wire.ActionResponse:
		o.message = withoutMetadata(m)
	}
	return "{" + prototext.MarshalOptions{EmitUnknown: true}.Format(o.message) + "}"
}

func withoutMetadata(m proto.Message) proto.Message {
	m = proto.Clone(m)
	_ = protorange.Range(m.ProtoReflect(), func(path protopath.Values) error { // returns only errors of this function
		if field := path.Index(-1).Step.FieldDescriptor(); field != nil && field.Name() == "metadata" {
			path.Index(-2).Value.Message().Clear(field)
		}
		return nil
	})
	return m
}

func parse(kind protoreflect.MessageDescriptor, text string) proto.Message {
	m := newMessage(kind)
	if err := prototext.Unmarshal([]byte(text), m); err != nil {
		panic(fmt.Sprintf("parse %s as %s: %v", text, kind.FullName(), err))
	}
	return m
}

// packed returns the text of an Any with a message from the package of a service.
func packed(service, message, text string) string {
	return fmt.Sprintf("{[type.googleapis.com/%s.%s] {%s}}", protoreflect.FullName(service).Parent(), message, text)
}

// newID returns an id that no entity has.
func newID(prefix string) string { return prefix + "-" + rand.Text()[:10] }

var orderlyEnd = observation{end: io.EOF}

func (k *kit) compare(where string, got, want observation) {
	k.t.Helper()
	if got.String() != want.String() {
		k.t.Fatalf("%s:\n got %v\nwant %v", where, got, want)
	}
}

// intercepted is a call from the proxy to the service.
type intercepted struct {
	*recording
	k *kit
}

// expectCall returns the next call of the proxy.
func (k *kit) expectCall(path string) *intercepted {
	k.t.Helper()
	r := next(k, k.interceptor.calls, "a call of "+path)
	if k.seen = append(k.seen, r); r.method != methodOf(path) {
		k.t.Fatalf("got a call of %s, want %s", r.method.FullName(), path)
	}
	return &intercepted{r, k}
}

func (c *intercepted) expect(sender string, from <-chan observation, want observation) proto.Message {
	c.k.t.Helper()
	got := next(c.k, from, fmt.Sprintf("from the %s %v", sender, want))
	c.k.compare("from the "+sender, got, want)
	return got.message
}

// proxySends expects a message of the proxy, and returns it.
func (c *intercepted) proxySends(text string) proto.Message {
	c.k.t.Helper()
	return c.expect("proxy", c.fromProxy, observation{message: parse(c.method.Input(), text)})
}

// serviceSends expects a message of the service.
func (c *intercepted) serviceSends(text string) {
	c.k.t.Helper()
	c.expect("service", c.fromService, observation{message: parse(c.method.Output(), text)})
}

// completes expects that both sides close the stream without an error.
func (c *intercepted) completes() {
	c.k.t.Helper()
	c.expect("proxy", c.fromProxy, orderlyEnd)
	c.expect("service", c.fromService, orderlyEnd)
}

// call is a call from the client to the proxy.
type call struct {
	k      *kit
	method protoreflect.MethodDescriptor
	stream grpc.ClientStream
	cancel func()
}

func (k *kit) open(service, method string) *call {
	k.t.Helper()
	ctx, cancel := context.WithTimeout(k.t.Context(), 2*k.patience)
	k.t.Cleanup(cancel)
	path := "/" + service + "/" + method
	stream, err := k.proxy.NewStream(ctx, anyShape, path)
	if err != nil {
		k.t.Fatalf("call %s: %v", path, err)
	}
	return &call{k, methodOf(path), stream, cancel}
}

// call makes a call with one request.
func (k *kit) call(service, method, request string) *call {
	k.t.Helper()
	c := k.open(service, method)
	c.send(request)
	c.close()
	return c
}

// send and close leave errors to the next expectation, which gets the status of the call.
func (c *call) send(request string) { _ = c.stream.SendMsg(parse(c.method.Input(), request)) }
func (c *call) close()              { _ = c.stream.CloseSend() }

func (c *call) expect(want observation) {
	c.k.t.Helper()
	c.k.compare("answer to "+string(c.method.Name()), receive(c.stream, c.method.Output()), want)
}

// gets expects a reply.
func (c *call) gets(reply string) {
	c.k.t.Helper()
	c.expect(observation{message: parse(c.method.Output(), reply)})
}

// returns expects replies, and then the successful end of the call.
func (c *call) returns(replies ...string) {
	c.k.t.Helper()
	for _, reply := range replies {
		c.gets(reply)
	}
	c.expect(orderlyEnd)
}

// fails expects a failure of the user function.
func (c *call) fails(description string) {
	c.k.t.Helper()
	c.expect(observation{end: status.Error(codes.Unknown, description)})
}

// post expects the status and the exact body of an answer over HTTP.
func (k *kit) post(path, body, want string) {
	k.t.Helper()
	if got := fetch(http.MethodPost, k.proxy.Target()+path, body); got != want {
		k.t.Fatalf("POST %s %s: got %q, want %q", path, body, got, want)
	}
}

// fetch returns the status and the body of an answer, or the text of an error.
func fetch(method, url, body string) string {
	request, err := http.NewRequest(method, "http://"+url, strings.NewReader(body))
	if err != nil {
		return err.Error()
	}
	request.Header.Set("Content-Type", "application/json")
	request.Close = true // the proxy may be killed before the next request
	response, err := (&http.Client{Timeout: *patience}).Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%d %s", response.StatusCode, answer)
}
