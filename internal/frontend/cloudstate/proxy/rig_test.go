package proxy_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/sourcedmodel"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

var _ = fulltest.Waiting()

// relay passes connections on to an address that may change. It lets a server or a user function
// come back without binding a port twice.
type relay struct {
	address string
	mu      sync.Mutex
	to      string // empty: refuse connections
	conns   []net.Conn
}

func newRelay(t testing.TB, to string) *relay {
	l := livetest.Listen(t)
	r := &relay{address: l.Addr().String(), to: to}
	t.Cleanup(func() { r.switchTo("") })
	go func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			r.connect(in)
		}
	}()
	return r
}

func (r *relay) connect(in net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	out, err := net.Dial("tcp", r.to)
	if err != nil {
		_ = in.Close()
		return
	}
	r.conns = append(r.conns, in, out)
	go func() { _, _ = io.Copy(in, out); _ = in.Close() }()
	go func() { _, _ = io.Copy(out, in); _ = out.Close() }()
}

// switchTo breaks all connections.
func (r *relay) switchTo(address string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.conns {
		_ = c.Close()
	}
	r.to, r.conns = address, nil
}

// hook sees each message that the user function receives or sends. It may change the message, wait,
// or end the call with an error.
type hook func(ctx context.Context, m any) error

// function is the model, behind a relay.
type function struct {
	*relay
	direct string
	hook   atomic.Pointer[hook]
	lock   sync.Mutex
	seen   []any // messages, and the full names of calls when they end
}

func newFunction(t testing.TB, options ...grpc.ServerOption) *function {
	l := livetest.Listen(t)
	f := &function{relay: newRelay(t, l.Addr().String()), direct: l.Addr().String()}
	s := model.NewServer(append(options, grpc.UnaryInterceptor(f.unary), grpc.StreamInterceptor(f.stream))...)
	go func() { _ = s.Serve(l) }()
	t.Cleanup(s.Stop)
	return f
}

func (f *function) see(ctx context.Context, m any) error {
	h := f.hook.Load()
	f.lock.Lock()
	f.seen = append(f.seen, m)
	f.lock.Unlock()
	if h == nil {
		return nil
	}
	return (*h)(ctx, m)
}

func (f *function) unary(ctx context.Context, in any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	if err := f.see(ctx, in); err != nil {
		return nil, err
	}
	out, err := handle(ctx, in)
	if err != nil {
		return nil, err
	}
	return out, f.see(ctx, out)
}

func (f *function) stream(service any, s grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	defer func() { _ = f.see(s.Context(), info.FullMethod) }()
	return handle(service, hookedStream{s, f})
}

type hookedStream struct {
	grpc.ServerStream
	f *function
}

func (s hookedStream) RecvMsg(m any) error {
	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	return s.f.see(s.Context(), m)
}

func (s hookedStream) SendMsg(m any) error {
	if err := s.f.see(s.Context(), m); err != nil {
		return err
	}
	return s.ServerStream.SendMsg(m)
}

// on sets the hook, for messages of one type.
func on[T any](f *function, h func(context.Context, T) error) {
	f.hook.Store(new(hook(func(ctx context.Context, m any) error {
		if m, ok := m.(T); ok {
			return h(ctx, m)
		}
		return nil
	})))
}

// once sets a hook for the next message of a type.
func once[T any](f *function, h func(T)) {
	on(f, func(_ context.Context, m T) error {
		if f.hook.Swap(nil) != nil {
			h(m)
		}
		return nil
	})
}

func seen[T any](f *function) (found []T) {
	f.lock.Lock()
	defer f.lock.Unlock()
	for _, m := range f.seen {
		if m, ok := m.(T); ok {
			found = append(found, m)
		}
	}
	return found
}

// commands returns the commands that an event-sourced entity has received.
func (f *function) commands(id string) (found []*wire.Command) {
	for _, m := range seen[*wire.EventSourcedStreamIn](f) {
		if c := m.GetCommand(); c != nil && c.EntityId == id {
			found = append(found, c)
		}
	}
	return found
}

// stall makes an event-sourced entity stop reading at its next command, until resume is called.
func (f *function) stall(id string) (resume func()) {
	resumed := make(chan struct{})
	on(f, func(ctx context.Context, m *wire.EventSourcedStreamIn) error {
		if m.GetCommand().GetEntityId() == id {
			select {
			case <-resumed:
			case <-ctx.Done():
			}
		}
		return ctx.Err()
	})
	return func() { close(resumed) }
}

// rig is a server behind a relay.
type rig struct {
	*relay
	t       testing.TB
	dir     string
	direct  string
	config  server.CloudstateConfig
	options []server.Option
	stop    func()
}

func newRig(t *testing.T) *rig {
	t.Parallel()
	return startRig(t, server.CloudstateConfig{})
}

func startRig(t testing.TB, c server.CloudstateConfig, options ...server.Option) *rig {
	r := &rig{t: t, dir: t.TempDir(), relay: newRelay(t, ""), config: c, options: options}
	r.start()
	return r
}

var quiet = slog.New(slog.DiscardHandler)

// background calls run until stop is called or the test ends.
func background(t testing.TB, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := run(ctx); err != nil {
			t.Errorf("run: %v", err)
		}
	})
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

func (r *rig) start() {
	c := server.Config{WithoutApp: true, Frontends: []server.Frontend{server.Cloudstate(r.config)},
		DataDir: r.dir, Partitions: 2, Listen: livetest.FreeAddress(r.t), Logger: quiet}
	for _, option := range r.options {
		option(&c)
	}
	s, err := server.New(c)
	if err != nil {
		r.t.Fatal(err)
	}
	stop := livetest.Serve(r.t, s)
	r.stop = func() {
		if err := stop(); err != nil {
			r.t.Errorf("run: %v", err)
		}
	}
	r.t.Cleanup(r.stop)
	r.direct = s.Addr()
	r.switchTo(r.direct)
}

// http makes a request of the server, and returns the body of the response.
func (r *rig) http(method, path string) string {
	request, _ := http.NewRequest(method, "http://"+r.direct+path, nil)
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		r.t.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return string(body)
}

// changedAt returns the index of the last record that has changed an entity of model.Sourced.
func (r *rig) changedAt(id string) int {
	var entity struct{ Version int }
	if err := json.Unmarshal([]byte(r.http(http.MethodGet, sourcedPath(id))), &entity); err != nil {
		r.t.Fatal(err)
	}
	return entity.Version
}

func sourcedPath(id string) string {
	return "/v1/entities/cloudstate-eventsourced/" + url.PathEscape("default/event-sourced-tck-model/"+id)
}

// process is a proxy with its user function.
type process struct {
	*proxy.Proxy
	t    testing.TB
	f    *function
	stop func()
}

func (r *rig) join(c proxy.Config) *process { return startProxy(r.t, r.address, newFunction(r.t), c) }

func startProxy(t testing.TB, server string, f *function, c proxy.Config) *process {
	c.Server, c.UserFunction, c.Logger = server, f.address, cmp.Or(c.Logger, quiet)
	if c.PassivateAfter == 0 {
		c.PassivateAfter = time.Hour
	}
	p := &process{Proxy: proxy.New(c), t: t, f: f}
	p.stop = background(t, p.Run)
	livetest.Eventually(t, "the proxy is ready", func() bool { return p.Ready() == nil })
	return p
}

// sourced returns a request of model.Sourced. An action is "emit", "fail", "forward", "effect" or
// "await", a space, and the argument.
func sourced(id string, actions ...string) *sourcedmodel.Request {
	r := &sourcedmodel.Request{Id: id}
	for _, action := range actions {
		a := new(sourcedmodel.RequestAction)
		switch verb, argument, _ := strings.Cut(action, " "); verb {
		case "emit":
			a.Action = &sourcedmodel.RequestAction_Emit{Emit: &sourcedmodel.Emit{Value: argument}}
		case "fail":
			a.Action = &sourcedmodel.RequestAction_Fail{Fail: &sourcedmodel.Fail{Message: argument}}
		case "forward":
			a.Action = &sourcedmodel.RequestAction_Forward{Forward: &sourcedmodel.Forward{Id: argument}}
		default:
			a.Action = &sourcedmodel.RequestAction_Effect{Effect: &sourcedmodel.Effect{Id: argument, Synchronous: verb == "await"}}
		}
		r.Actions = append(r.Actions, a)
	}
	return r
}

// to returns the argument of an action that appends a text to an entity of model.Sourced.
func to(id, text string) string { return model.Route(model.Sourced, id, text) }

// call calls the main method for the type of a request. Headers are names and values.
func (p *process) call(request proto.Message, headers ...string) (string, error) {
	service, method := model.Sourced, "Process"
	switch name := string(proto.MessageName(request)); {
	case strings.Contains(name, "valueentity"):
		service = model.Value
	case strings.Contains(name, "action"):
		service, method = model.Action, "ProcessUnary"
	}
	return p.invoke(p.t.Context(), service, method, headers, request)
}

// invoke calls a method and joins the texts of its replies. All models have them in the same field.
func (p *process) invoke(ctx context.Context, service, method string, headers []string, request proto.Message) (text string, err error) {
	c := &proxy.Call{Method: p.Spec().Method(service, method), Headers: metadata.Pairs(headers...), Input: model.Pack(request).Value}
	if end := error(nil); c.Method.StreamsIn {
		c.Receive = func() (input []byte, err error) {
			err, end = end, io.EOF
			return c.Input, err
		}
	}
	c.Send = func(m *cloudstate.Message) error {
		var r sourcedmodel.Response
		err := proto.Unmarshal(m.Payload.Value, &r)
		text += r.Message
		return err
	}
	err = p.Serve(ctx, c)
	return text, err
}

func (p *process) want(want string, request proto.Message, headers ...string) {
	p.t.Helper()
	if got, err := p.call(request, headers...); got != want || err != nil {
		p.t.Errorf("%.200s: got %.200q and error %v, want %.200q", fmt.Sprint(request), got, err, want)
	}
}

func (p *process) wantError(code codes.Code, text string, request proto.Message, headers ...string) {
	p.t.Helper()
	if _, err := p.call(request, headers...); status.Code(err) != code || !strings.Contains(err.Error(), text) {
		p.t.Errorf("got error %v, want %v with %q", err, code, text)
	}
}

// await waits until an entity of model.Sourced has a state.
func (p *process) await(id, state string) {
	p.t.Helper()
	livetest.Eventually(p.t, id+" has the state "+state, func() bool {
		got, _ := p.call(sourced(id))
		return got == state
	})
}

// hasMetric reports whether a line of the metrics begins with a name and ends with a value.
func (p *process) hasMetric(name string, value int) bool {
	w := httptest.NewRecorder()
	p.Metrics().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return slices.ContainsFunc(strings.Split(w.Body.String(), "\n"), func(line string) bool {
		return strings.HasPrefix(line, "cloudstate_"+name) && strings.HasSuffix(line, fmt.Sprint(" ", value))
	})
}

func wantIn(t testing.TB, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("got %.600s, want %s in it", got, part)
		}
	}
}
