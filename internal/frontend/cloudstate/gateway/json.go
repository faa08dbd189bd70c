package gateway

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/base/excerpt"
	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/transcode"
)

// response is the answer to a call over HTTP.
type response struct {
	w       http.ResponseWriter
	route   *transcode.Route
	events  bool // the client takes a stream as server-sent events
	replied bool
}

func (g *Gateway) serveJSON(w http.ResponseWriter, r *http.Request, to target) {
	out := &response{w: w, events: strings.Contains(r.Header.Get("Accept"), transcode.TypeEvents)}
	if err := g.transcode(out, r, to); err != nil {
		out.fail(err)
	}
}

func (g *Gateway) transcode(out *response, r *http.Request, to target) error {
	services, err := g.services(r.Context())
	if err != nil {
		return err
	}
	if services != to.services { // after a discovery, the path may belong to another method than the guard has seen
		var need access.Need
		if to, need = parseJSON(r, services); !access.PassOf(out.w).Allows(need) {
			return status.Error(codes.Unavailable, "the services have changed during the call: call again")
		}
	}
	if out.route = to.route; out.route == nil {
		return status.Errorf(codes.NotFound, "no method has the route %.20s %.200s: /openapi.json lists the routes", r.Method, r.URL.Path)
	}
	body, err := web.ReadBody(out.w, r, messageBytesMax)
	if err = cmp.Or(err, decodeBinary(r.Header)); err != nil {
		return err
	}
	inputs, err := out.route.Inputs(r, body)
	if err != nil {
		return status.Error(codes.InvalidArgument, excerpt.Of(err.Error()))
	}
	c := &proxy.Call{Method: out.route.Method, Headers: r.Header, Send: out.reply}
	if c.Method.StreamsIn {
		c.Receive = receiverOf(inputs)
	} else {
		c.Input = inputs[0]
	}
	return g.call(r.Context(), c)
}

func receiverOf(inputs [][]byte) func() ([]byte, error) {
	return func() (next []byte, err error) {
		if len(inputs) == 0 {
			return nil, io.EOF
		}
		next, inputs = inputs[0], inputs[1:]
		return next, nil
	}
}

func (r *response) reply(m *cloudstate.Message) error {
	contentType, body, err := r.route.Output(m.Payload.Value)
	if err != nil {
		return status.Errorf(codes.Internal, "the command has run, but its reply cannot be transcoded: %v", err)
	}
	streams := r.route.Method.StreamsOut
	switch {
	case !streams || r.route.HasRawOutput():
	case r.events:
		contentType, body = transcode.TypeEvents, fmt.Appendf(nil, "data:%s\n\n", body)
	default:
		body = append(body, '\n')
	}
	if !r.replied {
		addMetadata(r.w.Header(), m.Metadata)
		r.w.Header().Set("Content-Type", contentType)
	}
	if r.replied = true; streams {
		return push(r.w, body)
	}
	return web.Write(r.w, body)
}

// httpCodes has the errors of the proxy. All others, such as failures of the user function, are 500.
var httpCodes = map[codes.Code]int{
	codes.InvalidArgument: http.StatusBadRequest, codes.NotFound: http.StatusNotFound, codes.ResourceExhausted: http.StatusTooManyRequests,
	codes.Unimplemented: http.StatusNotImplemented, codes.Unavailable: http.StatusServiceUnavailable, codes.DeadlineExceeded: http.StatusGatewayTimeout,
}

func (r *response) fail(err error) {
	s := statusOf(err)
	_, tooLarge := errors.AsType[*web.TooLargeError](err)
	switch {
	case tooLarge:
		writeText(r.w, http.StatusRequestEntityTooLarge, s.Message())
	case !r.replied:
		writeText(r.w, cmp.Or(httpCodes[s.Code()], http.StatusInternalServerError), s.Message())
	case r.events && !r.route.HasRawOutput():
		text, _ := json.Marshal(s.Message())                              // a string has an encoding
		_ = push(r.w, fmt.Appendf(nil, "event:error\ndata:%s\n\n", text)) // the client may have left
	default:
		panic(http.ErrAbortHandler) // or the stream would look complete
	}
}

func (g *Gateway) serveOpenAPI(w http.ResponseWriter, r *http.Request) {
	services, err := g.services(r.Context())
	if err != nil {
		(&response{w: w}).fail(err)
		return
	}
	w.Header().Set("Content-Type", transcode.TypeJSON)
	_ = web.Write(w, services.routes.OpenAPI()) // the client may have left
}
