// Package port serves the clients of services, and the paths that administer them.
//
// Invariants:
//
//  1. One parser decides about the right that a request needs and about its target.
//  2. An id is in an answer of success only when its run exists, except for a lookup.
//  3. The headers of an invocation have no login of this server, and no cookie of its console.
package port

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/tracecontext"
	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/frontend/services/registry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/shortage"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// Config configures both sets of paths. The server has applied the defaults.
type Config struct {
	Door         invoke.Door
	Ready        func() error
	Registry     *registry.Follower
	Send         func(ctx context.Context, d *registry.Deployment, path string, h http.Header, body io.Reader) (*http.Response, error)
	Kinds        []msg.Kind // no service may have one of their names
	Retention    time.Duration
	BodyBytesMax int
	Memory       func() *shortage.Watch // returns the watch that counts large bodies; may be nil
	Now          func() time.Time       // the server's clock
}

// exchange is a request with its answer. A method that returns an error has written no answer.
type exchange struct {
	*Config
	w http.ResponseWriter
	r *http.Request
}

// newPort returns a port whose errors are all written by refuse.
func newPort[R any](c *Config, parse func(*http.Request) (R, access.Need), serve func(exchange, R) *msg.Error, refuse func(http.ResponseWriter, *msg.Error)) access.Port[R] {
	return access.Port[R]{Parse: parse, Refuse: refuse, Serve: func(w http.ResponseWriter, r *http.Request, parsed R) {
		if c.Memory != nil {
			var body *shortage.Body
			r, body = c.Memory().CountBody(r, shortage.Stored)
			defer body.End()
		}
		if err := serve(exchange{c, w, r}, parsed); err != nil {
			refuse(w, access.Failure(w, err))
		}
	}}
}

// do sends a request with the client's name and trace.
func (x exchange) do(request *msg.Request) msg.Reply {
	return x.Door.Do(x.r.Context(), x.signed(request))
}

// signed adds the client's name and trace to a request.
func (x exchange) signed(request *msg.Request) *msg.Request {
	if caller := access.CallerFrom(x.r.Context()); caller != nil {
		translate.SetCaller(request, caller.Name)
	}
	if parent := x.r.Header.Get("Traceparent"); traceparentForm().MatchString(parent) {
		request.Traceparent = tracecontext.Join(parent, strings.Join(x.r.Header["Tracestate"], ","))
	}
	return request
}

var errNoInvocation = msg.NotFound("invocation not found")

// describe returns the run of an invocation, with wait after its end.
func (x exchange) describe(id invoke.ID, wait bool) (*msg.Workflow, *msg.Error) {
	reply := x.do(&msg.Request{Operation: msg.OperationDescribe, Mode: msg.ModeWorkflow, Hidden: true, Target: id.Ref(), Wait: wait})
	if reply.Err == nil && reply.Workflow == nil {
		return nil, errNoInvocation
	}
	return reply.Workflow, reply.Err
}

// allow returns an error unless the request has one of the methods.
func (x exchange) allow(methods ...string) *msg.Error {
	if slices.Contains(methods, x.r.Method) {
		return nil
	}
	x.w.Header().Set("Allow", strings.Join(methods, ", "))
	return msg.Errorf(msg.CodeMethodNotAllowed, "the method is %.20s, want %s", x.r.Method, strings.Join(methods, " or "))
}

// body leaves room for the fields around a value in a frame.
func (x exchange) body() ([]byte, *msg.Error) {
	body, err := web.ReadBody(x.w, x.r, int64(min(x.BodyBytesMax, invoke.FrameBytesMax-64)))
	if large := (*web.TooLargeError)(nil); errors.As(err, &large) {
		return nil, msg.Errorf(msg.CodePayloadTooLarge, "%v", err)
	} else if errors.Is(err, web.ErrNoRoom) {
		return nil, msg.NoMemoryForBody()
	} else if err != nil {
		return nil, msg.Invalid("read the body: %v", err)
	}
	return body, nil
}

func (x exchange) decode(v any) *msg.Error {
	body, refused := x.body()
	if refused != nil {
		return refused
	}
	if err := json.Unmarshal(body, v); err != nil {
		return msg.Invalid("decode the body as a JSON object: %v", err)
	}
	return nil
}

func (x exchange) checkReady() *msg.Error {
	if x.Ready() != nil {
		return msg.Errorf(msg.CodeUnavailable, "the server is not ready: see /readyz on its main port")
	}
	return nil
}

func parseID(text string) (invoke.ID, *msg.Error) {
	id, ok := invoke.ParseID(text)
	if !ok {
		return id, msg.Invalid("the invocation id is %.100q, want inv_1 and 32 hexadecimal digits", text)
	}
	return id, nil
}

// members is a JSON object.
type members = map[string]any

func writeJSON(w http.ResponseWriter, status int, v members) {
	body, _ := json.Marshal(v) // numbers and strings cannot fail
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = web.Write(w, body) // fails if the client has gone
}
