package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/connect"
)

// connectRequest is a request about sources or sinks.
type connectRequest struct {
	operator connect.Operator
	name     string
	letter   uint64 // in the path; 0: there is none
	values   url.Values
	body     []byte
}

// connectRoute is a method of a path, in which * is a name or an id. Its function returns the answer, or nil.
type connectRoute struct {
	path, method string
	parameters   []string
	serve        func(context.Context, *connectRequest) (any, *msg.Error)
}

// steering has the methods that sources and sinks both have.
type steering[Rule, Shown any] struct {
	example       string // of a Rule
	list          func(connect.Operator, context.Context) ([]Shown, *msg.Error)
	show          func(connect.Operator, context.Context, string) (Shown, *msg.Error)
	set           func(connect.Operator, context.Context, string, Rule) *msg.Error
	delete        func(connect.Operator, context.Context, string, bool) *msg.Error
	pause, resume func(connect.Operator, context.Context, string) *msg.Error
	seek          func(connect.Operator, context.Context, string, connect.Seek) *msg.Error
}

// connectRoutes has the routes by the segment after /v1/.
var connectRoutes = map[string][]connectRoute{
	"sources": append(steering[connect.SourceRule, connect.Source]{
		example: `{"from":"main/sales","to":"topic/sales"}`,
		list:    connect.Operator.Sources, show: connect.Operator.Source, set: connect.Operator.SetSource, delete: connect.Operator.DeleteSource,
		pause: connect.Operator.PauseSource, resume: connect.Operator.ResumeSource, seek: connect.Operator.SeekSource,
	}.routes("sources"),
		connectRoute{"/*/letters", http.MethodGet, []string{"after"}, listLetters},
		connectRoute{"/*/letters/*/redeliver", http.MethodPost, nil, removeLetters(connect.Operator.Redeliver)},
		connectRoute{"/*/letters/*", http.MethodDelete, nil, removeLetters(connect.Operator.Discard)},
		connectRoute{"/*/redeliver", http.MethodPost, nil, removeLetters(connect.Operator.Redeliver)},
		connectRoute{"/*/discard", http.MethodPost, nil, removeLetters(connect.Operator.Discard)}),
	"sinks": append(steering[connect.SinkRule, connect.Sink]{
		example: `{"from":"topic/paid","to":"main/paid"}`,
		list:    connect.Operator.Sinks, show: connect.Operator.Sink, set: connect.Operator.SetSink, delete: connect.Operator.DeleteSink,
		pause: connect.Operator.PauseSink, resume: connect.Operator.ResumeSink, seek: connect.Operator.SeekSink,
	}.routes("sinks"), connectRoute{"/*/skip", http.MethodPost, nil, skipInSink}),
}

func (s steering[Rule, Shown]) routes(member string) []connectRoute {
	// showing returns a route whose answer is the source or sink after a change.
	showing := func(path, method string, change func(context.Context, *connectRequest) *msg.Error) connectRoute {
		return connectRoute{path, method, nil, func(ctx context.Context, c *connectRequest) (any, *msg.Error) {
			if err := change(ctx, c); err != nil {
				return nil, err
			}
			return s.show(c.operator, ctx, c.name)
		}}
	}
	return []connectRoute{
		{"", http.MethodGet, nil, func(ctx context.Context, c *connectRequest) (any, *msg.Error) {
			if c.operator.Config == nil {
				return map[string][]Shown{member: {}}, nil
			}
			list, err := s.list(c.operator, ctx)
			return map[string][]Shown{member: append([]Shown{}, list...)}, err
		}},
		showing("/*", http.MethodGet, func(context.Context, *connectRequest) *msg.Error { return nil }),
		showing("/*", http.MethodPut, withObject(s.set, s.example)),
		showing("/*/pause", http.MethodPost, func(ctx context.Context, c *connectRequest) *msg.Error { return s.pause(c.operator, ctx, c.name) }),
		showing("/*/resume", http.MethodPost, func(ctx context.Context, c *connectRequest) *msg.Error { return s.resume(c.operator, ctx, c.name) }),
		showing("/*/seek", http.MethodPost, withObject(s.seek, `{"to":"oldest"}`)),
		{"/*", http.MethodDelete, []string{"force"}, func(ctx context.Context, c *connectRequest) (any, *msg.Error) {
			force, err := boolean(c.values, "force")
			if err != nil {
				return nil, err
			}
			return nil, s.delete(c.operator, ctx, c.name, force)
		}},
	}
}

// withObject returns a change that takes the body.
func withObject[T any](change func(connect.Operator, context.Context, string, T) *msg.Error, example string) func(context.Context, *connectRequest) *msg.Error {
	return func(ctx context.Context, c *connectRequest) *msg.Error {
		value, err := objectIn[T](c.body, example)
		if err != nil {
			return err
		}
		return change(c.operator, ctx, c.name, value)
	}
}

// objectIn decodes a body. It refuses unknown fields, which may be misspelt options.
func objectIn[T any](body []byte, example string) (value T, _ *msg.Error) {
	input, err := translate.Input("", body)
	if err != nil {
		return value, err
	}
	if !bytes.HasPrefix(input.Body, []byte("{")) {
		return value, msg.Invalid("the body is no JSON object: want one such as %s", example)
	}
	decoder := json.NewDecoder(bytes.NewReader(input.Body))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&value); err != nil {
		return value, msg.Invalid("invalid body: %v; want an object such as %s", err, example)
	}
	return value, nil
}

func skipInSink(ctx context.Context, c *connectRequest) (any, *msg.Error) {
	if err := c.operator.SkipInSink(ctx, c.name); err != nil {
		return nil, err
	}
	return c.operator.Sink(ctx, c.name)
}

func listLetters(ctx context.Context, c *connectRequest) (any, *msg.Error) {
	text := c.values.Get("after")
	after, err := strconv.ParseUint(text, 10, 64)
	if err != nil && text != "" {
		return nil, queryError("after", text, "want the id of a dead letter")
	}
	return c.operator.Letters(ctx, c.name, after)
}

func removeLetters(remove func(connect.Operator, context.Context, string, uint64) (int, *msg.Error)) func(context.Context, *connectRequest) (any, *msg.Error) {
	return func(ctx context.Context, c *connectRequest) (any, *msg.Error) {
		count, err := remove(c.operator, ctx, c.name, c.letter)
		if err != nil && count > 0 {
			err = msg.Errorf(err.Code, "after %d dead letters: %s", count, err.Message)
		}
		return connect.Count{Count: count}, err
	}
}

// serveConnect serves /v1/sources, /v1/sinks and the paths under them. The path begins with that word.
func (h *Handler) serveConnect(w http.ResponseWriter, r *http.Request, path segments) int {
	shape := path.escaped
	shape[0], shape[1], shape[3] = "", "*", "*"
	var allowed []string
	for _, route := range connectRoutes[path.escaped[0]] {
		if route.path != strings.Join(shape[:path.count], "/") {
			continue
		}
		if route.method != r.Method && (route.method != http.MethodGet || !isGet(r)) {
			allowed = append(allowed, route.method)
			continue
		}
		body, err := h.serveConnectRoute(w, r, route, &path)
		if body == nil && err == nil {
			return writeAnswer(w, http.StatusNoContent, &translate.Result{})
		}
		return writeSurveyed(w, body, err)
	}
	if allowed == nil {
		return writeError(w, unknownPath(r.URL.EscapedPath()))
	}
	return refuseMethod(w, r, allowed...)
}

func (h *Handler) serveConnectRoute(w http.ResponseWriter, r *http.Request, route connectRoute, path *segments) (_ any, err *msg.Error) {
	c := &connectRequest{operator: connect.Operator{Door: h.door, Config: h.connections}, name: path.text(1)}
	if h.connections == nil && path.count > 1 {
		return nil, msg.NotFound("this server has no sources or sinks")
	}
	if c.values, err = parameters(r, route.parameters...); err != nil {
		return nil, err
	}
	if path.count > 3 {
		var invalid error
		if c.letter, invalid = strconv.ParseUint(path.text(3), 10, 64); invalid != nil || c.letter == 0 {
			return nil, msg.Invalid("the id of the dead letter is %.100q: want a number from 1", path.text(3))
		}
	}
	var p translate.Parsed
	if err = h.parseWithBody(w, r, &p); err != nil {
		return nil, err
	}
	ctx := r.Context()
	if c.body = p.Body; !p.Deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.Deadline.Sub(h.now()))
		defer cancel()
	}
	body, err := route.serve(ctx, c)
	return body, withNearest(err, c.name, func() []string { return connectionNames(ctx, c.operator, path.escaped[0]) })
}
