package httpapi

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/clientwire"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
)

// callForms has the operations that a frame of a call may have.
var callForms = [...]struct {
	operation client.Operation
	route     Route
	status    int
}{
	msg.OperationCall:   {client.Call, RouteCall, http.StatusOK},
	msg.OperationSubmit: {client.Submit, RouteSubmit, http.StatusAccepted},
	msg.OperationPeek:   {client.Peek, RoutePeek, http.StatusOK},
}

// prepareCall sets the request for a frame. It reports false if the Guard or the Handler would
// refuse the same call over HTTP.
func (c *connection) prepareCall(r *request, f *clientwire.Request) bool {
	need := needCall
	c.Handler.setKind(&need, f.Target.Kind)
	need.Key = f.Target.Key
	need.Handler, need.Resolve = f.Handler, c.Handler.resolve

	// No handler may be named "reminders". Over HTTP, that path lists the reminders of the entity, and refuses a POST.
	if int(f.Operation) >= len(callForms) || f.Handler == "reminders" || !isHeaderValue(f.Payload.ContentType) ||
		!isHeaderValue(f.Traceparent) || !isIdentity(&f.Identity) || int64(len(f.Payload.Body)) > c.Handler.bodyBytesMax || !c.pass.Allows(need) {
		return false
	}

	form, request := &callForms[f.Operation], &r.call.Request
	if translate.Translate(request, &client.Request{
		Operation: form.operation, Kind: f.Target.Kind, Key: f.Target.Key, Handler: f.Handler,
		Body: f.Payload.Body, ContentType: f.Payload.ContentType, IdempotencyKey: f.Identity.IdempotencyKey,
	}, c.Handler.now) != nil {
		return false
	}

	if isTraceparent(f.Traceparent) {
		request.Traceparent = f.Traceparent
	}
	request.Identity = f.Identity
	r.route = form.route
	r.call.Waiter = r
	r.call.Operation = f.Operation
	r.call.Target = f.Target
	r.call.Handler = f.Handler
	translate.SetCaller(request, c.caller)
	return true
}

// isIdentity reports whether a request has a whole session, an idempotency key, or neither.
func isIdentity(i *msg.Identity) bool {
	return i.Session.IsZero() == (i.SessionNumber == 0) && (i.Session.IsZero() || i.IdempotencyKey == "")
}

// isHeaderValue reports whether a header of HTTP can carry a text unchanged.
func isHeaderValue(text string) bool {
	return text == "" || (strings.Trim(text, " \t") == text && !strings.ContainsFunc(text, func(r rune) bool { return (r < ' ' && r != '\t') || r == 0x7f }))
}

// beginCall gives a call to the Door: without a goroutine, if the Door takes it that way.
func (r *request) beginCall() {
	c := r.connection
	if c.Door.Begin(&r.call) {
		return
	}
	r.spawn(c.values, func(ctx context.Context) clientwire.Answer {
		r.reply = c.Handler.door.Do(ctx, &r.call.Request)
		status, body := r.render()
		if ctx.Err() != nil {
			status = statusClientClosed
		}
		c.Handler.observe(r.route, status, time.Since(r.arrived))
		return clientwire.Answer{Status: status, Outcome: r.outcome(), Payload: body}
	})
}

// Answer implements msg.Waiter. It runs in the loop of a partition, so it leaves all that may wait
// to another goroutine.
func (r *request) Answer(reply msg.Reply) {
	c := r.connection
	if !c.take(r) {
		return
	}
	r.reply = reply
	if reply.Err != nil { // the partition may keep the request, so its memory is not used again
		go func() {
			a := r.finish()
			a.Outcome = r.outcome()
			c.sendLate(a)
		}()
		return
	}
	a := r.finish()
	*r = request{}
	freeRequests.Put(r)
	if !c.needsParts(&a) && c.conn.Post(a.Append) {
		c.end()
		return
	}
	go c.sendLate(a)
}

// finish ends the call at the Door, and returns its answer.
func (r *request) finish() clientwire.Answer {
	c := r.connection
	r.body.End()
	took := time.Since(r.arrived)
	c.Door.End(c.values, &r.call, &r.reply, took)
	status, body := r.render()
	c.Handler.observe(r.route, status, took)
	return clientwire.Answer{Kind: clientwire.KindReply, Number: r.number, Status: status, Payload: body}
}

func (c *connection) sendLate(a clientwire.Answer) {
	c.send(a)
	c.end()
}

// render returns the status and the body of the same call over HTTP, and audits it likewise.
func (r *request) render() (status int, body msg.Payload) {
	if r.reply.Err == nil {
		output := translate.Output(r.call.Operation, &r.reply)
		return callForms[r.call.Operation].status, msg.Payload{ContentType: output.ContentType, Body: output.Body}
	}

	translate.MarkFinal(r.connection.Handler.door, &r.call.Request, &r.reply)
	failed := r.reply.Err
	status = failed.HTTPStatus()
	if status == http.StatusForbidden {
		r.connection.pass.Denied(r.connection.Handler.urlOf(&r.call))
	}
	text, _ := answer.Encode(translate.Failure(failed)) // Failure checks the detail, so it has a JSON form
	return status, msg.Payload{ContentType: translate.ContentTypeJSON, Body: text}
}

// outcome returns the mark of a rendered call. A call of another application arrives as an exchange.
func (r *request) outcome() crossing.Outcome {
	if r.reply.Err != nil && r.reply.Err.Advice.Refusal {
		return crossing.Refusal
	}
	return crossing.Unmarked
}

// urlOf returns the path of a call over HTTP.
func (h *Handler) urlOf(c *ingress.Call) *url.URL {
	path := "/v1/entities/" + url.PathEscape(c.Target.Kind) + "/" + url.PathEscape(c.Target.Key) + "/" + url.PathEscape(h.presentName(c.Target.Kind, c.Handler))
	if c.Operation == msg.OperationSubmit {
		path += "/send"
	}
	parsed, _ := url.ParseRequestURI(path) // it is escaped
	return parsed
}

// exchangePaths has the paths below /v1/ that package client uses. The others are for operators, and
// some have answers without a bound.
var exchangePaths = []string{"entities/", "workflows/", "invocations/", "promises/", "events/", "topics/", "views/", "schedules/", "queues/", "query", "await/"}

var exchangeMethods = []string{http.MethodPost, http.MethodGet, http.MethodHead, http.MethodPut, http.MethodDelete}

// prepareExchange returns the function that passes the request of a frame through the Guard and the
// Handler, or nil if it needs HTTP.
func (c *connection) prepareExchange(f *clientwire.Request) func(*request) {
	rest, ok := strings.CutPrefix(f.Path, "/v1/")
	target, err := url.ParseRequestURI(f.Path)
	if !ok || err != nil || !slices.Contains(exchangeMethods, f.Method) ||
		!slices.ContainsFunc(exchangePaths, func(prefix string) bool { return strings.HasPrefix(rest, prefix) }) {
		return nil
	}

	inner := &http.Request{
		Method: f.Method, URL: target, RequestURI: f.Path, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Header: make(http.Header, len(f.Headers)+1),
		Body: frameBody{bytes.NewReader(f.Payload.Body)}, ContentLength: int64(len(f.Payload.Body)),
		Host: c.upgrade.Host, RemoteAddr: c.upgrade.RemoteAddr, TLS: c.upgrade.TLS,
	}
	for _, h := range f.Headers {
		if !isHeaderValue(h.Value) {
			return nil
		}
		inner.Header.Add(h.Name, h.Value) // package translate checks the names that it keeps
	}
	c.pass.Sign(inner)

	return func(r *request) {
		r.spawn(context.Background(), func(ctx context.Context) clientwire.Answer {
			// A GET decodes no input, and may wait for long, so it keeps its small stack.
			if inner.Method == http.MethodPost {
				web.GrowStack()
			}

			w := &recorder{header: http.Header{}, status: http.StatusOK}
			c.Guarded.ServeHTTP(w, inner.WithContext(ctx))
			if inner.Method == http.MethodHead && w.status == http.StatusOK { // an error keeps its code
				w.body = nil
			}
			return clientwire.Answer{
				Status: w.status, Outcome: crossing.OutcomeIn(w.header),
				Payload: msg.Payload{ContentType: w.header.Get(headerContentType), Body: w.body},
			}
		})
	}
}

// frameBody is the body of an exchange. Its connection has counted it.
type frameBody struct{ *bytes.Reader }

// Close implements io.Closer.
func (frameBody) Close() error { return nil }

// recorder is the http.ResponseWriter of an exchange. It cannot flush, so a stream ends after its first event.
type recorder struct {
	header http.Header
	status int
	body   []byte
}

// Header implements http.ResponseWriter.
func (w *recorder) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *recorder) WriteHeader(status int) { w.status = status }

// Write keeps one byte beyond the limit, by which the client knows that the answer is too large.
func (w *recorder) Write(b []byte) (int, error) {
	n := min(len(b), clientwire.AnswerBytesMax+1-len(w.body))
	w.body = append(w.body, b[:n]...)
	if n < len(b) {
		return n, io.ErrShortWrite
	}
	return n, nil
}
