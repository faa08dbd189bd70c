package sidecar

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/textfile"
	"github.com/holdfast-io/holdfast/internal/base/tracecontext"
	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/frontend/kar"
	"github.com/holdfast-io/holdfast/internal/frontend/remote/worker"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// streamsMax bounds the requests in progress on one connection. Each call that waits is
// one.
const streamsMax = 1 << 18

// base is the prefix of all paths of the REST interface.
const base = "/kar/v1"

// newServer returns the server of the REST interface.
func (s *Sidecar) newServer() *http.Server {
	current := func(w http.ResponseWriter, r *http.Request) { s.current.Load().handler.ServeHTTP(w, r) }
	return web.NewServer(web.Config{
		Handler: s.guarded(http.HandlerFunc(current)), Address: s.listener.Addr(), Hosts: s.config.Hosts, StreamsMax: streamsMax,
		Refuse: func(w http.ResponseWriter, _ *http.Request, reason error) {
			web.Error(w, reason.Error(), http.StatusForbidden)
		},
		ErrorLog: slog.NewLogLogger(s.config.Logger.Handler(), slog.LevelDebug),
	})
}

// routes returns the handler of all paths.
func (s *Sidecar) routes() http.Handler {
	mux := http.NewServeMux()
	handle := func(pattern string, h func(w http.ResponseWriter, r *request)) {
		method, path, _ := strings.Cut(pattern, " ")
		mux.HandleFunc(method+" "+base+path, func(w http.ResponseWriter, r *http.Request) { s.handle(w, r, h) })
	}
	for _, method := range []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"} {
		if method != "HEAD" { // GET stands for both
			handle(method+" /service/{service}/call/{path...}", s.callService)
		}
	}
	handle("POST /actor/{type}/{id}/call/{path...}", s.callActor)
	handle("DELETE /actor/{type}/{id}", s.deleteActor)
	handle("POST /await", s.await)
	s.stateRoutes(handle)
	s.reminderRoutes(handle)
	s.eventRoutes(handle)
	s.systemRoutes(handle)
	mux.HandleFunc("GET "+readyPath, s.serveReady)
	mux.Handle("GET /metrics", s.metrics.handler())
	if s.config.Probes {
		mux.HandleFunc("GET "+StartedPath, s.serveStarted)
		mux.HandleFunc("GET "+AlivePath, s.serveAlive)
	}
	return mux
}

// request is a request of the REST interface.
type request struct {
	*http.Request
	target remote.Target
	body   []byte
}

// handle reads the target and the body of a request, and refuses invalid ones.
func (s *Sidecar) handle(w http.ResponseWriter, r *http.Request, h func(w http.ResponseWriter, r *request)) {
	q := &request{Request: s.markOutsider(r), target: remote.Target{App: s.config.App, Type: r.PathValue("type"), ID: r.PathValue("id")}}
	for _, name := range []string{"type", "id", "service", "key", "subkey", "reminder", "subscription", "topic"} {
		if value := r.PathValue(name); strings.Contains(value, "/") {
			http.NotFound(w, r)
			return
		}
	}
	if q.target.Type != "" {
		if err := msg.ValidKey(q.target.Key()); err != nil {
			web.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
	}
	body, err := web.ReadBody(w, r, s.bodyBytesMax(r))
	var large *web.TooLargeError
	switch {
	case errors.As(err, &large):
		if q.target.Type != "" {
			s.logExcess(q.target, err.Error())
		}
		web.Error(w, err.Error(), http.StatusRequestEntityTooLarge)
		return
	case err != nil:
		web.Error(w, "the body could not be read: "+err.Error(), http.StatusBadRequest)
		return
	}
	q.body = body
	if !strings.HasPrefix(r.URL.Path, base+"/system/") {
		defer s.config.Gate.Keep()() // the application may be the client
		if !s.passesFence(q.Request) {
			s.config.Logger.Warn("a request was refused", "path", r.URL.Path, "reason", errFenced)
			web.Error(w, errFenced.Error(), http.StatusServiceUnavailable)
			return
		}
	}
	h(w, q)
}

// bodyBytesMax returns the limit of a request's body. Only the state of an actor may exceed one value, if the server allows that.
func (s *Sidecar) bodyBytesMax(r *http.Request) int64 {
	switch {
	case s.config.BodyBytesMax > 0:
		return s.config.BodyBytesMax
	case r.ContentLength != 0 && strings.Contains(r.Pattern, "/{id}/state"):
		return int64(s.client.ChangesBytesMax())
	}
	return worker.RecordBytesMax
}

// pragma returns the kind of invocation that the caller wants.
func (r *request) pragma() remote.InvocationKind {
	for _, value := range r.Header.Values("Pragma") {
		switch strings.ToLower(value) {
		case "async":
			return remote.InvocationTell
		case "promise":
			return remote.InvocationPromise
		}
	}
	return remote.InvocationCall
}

// trace returns the trace of the caller, for remote.Request.
func (r *request) trace() string { return tracecontext.FromHeaders(r.Header) }

// session returns the flow and the request of the caller, from the URL.
func (r *request) session() (flow, parent string) {
	flow, parent, _ = strings.Cut(r.URL.Query().Get("session"), ":")
	return flow, parent
}

func (s *Sidecar) callActor(w http.ResponseWriter, r *request) {
	s.call(w, r, remote.Invocation{Target: r.target, Path: "/" + r.PathValue("path"), ContentType: kar.ContentType})
}

func (s *Sidecar) callService(w http.ResponseWriter, r *request) {
	path := "/" + strings.TrimPrefix(r.URL.EscapedPath(), base+"/service/"+url.PathEscape(r.PathValue("service"))+"/call/")
	query := r.URL.Query()
	query.Del("session")
	if len(query) > 0 {
		path += "?" + query.Encode()
	}
	s.call(w, r, remote.Invocation{
		Target: remote.Target{App: s.config.App, Type: r.PathValue("service")}, Method: r.Method, Path: path,
		Headers: headersOf(r.Header), ContentType: r.Header.Get("Content-Type"),
	})
}

func (s *Sidecar) deleteActor(w http.ResponseWriter, r *request) {
	i := remote.Invocation{Target: r.target, Kind: remote.InvocationDelete}
	s.send(w, r, &i, "OK")
}

// call makes an invocation, of the attempt that calls or from outside.
func (s *Sidecar) call(w http.ResponseWriter, r *request, i remote.Invocation) {
	i.Kind, i.Body, i.BusyTimeout = r.pragma(), r.body, s.config.BusyTimeout

	// The body fits, but the path, the session and the headers are in the same record.
	flow, parent := r.session()
	if size := i.Size() + len(flow) + len(parent); size > remote.RequestBytesMax {
		reason := fmt.Sprintf("the request is too large with its path and headers: %d bytes, want at most %d", size, remote.RequestBytesMax)
		s.logExcess(i.Target, reason)
		web.Error(w, reason, http.StatusRequestEntityTooLarge)
		return
	}

	switch i.Kind {
	case remote.InvocationTell:
		s.send(w, r, &i, "OK")
		return
	case remote.InvocationPromise:
		s.send(w, r, &i, "")
		return
	}
	i.StartWithin = s.config.StartWithin
	var result *remote.Result
	var err error
	if a := s.attemptOf(parent); a != nil {
		result, err = a.call(r.Context(), &remote.Outgoing{Invocation: i})
	} else {
		i.Request, i.Flow, i.Parent = "req-"+random(), flow, parent
		if flow == "" {
			i.Flow = "flow-" + random()
		}
		if s.config.Cancel {
			i.CancelWith = s.name
		}
		result, err = s.invoke(r, &i)
	}
	s.reply(w, result, err, "failed to send message: ")
}

// attemptOf returns the attempt of a request, or nil if it is not in progress here. It notes that the
// application knows the attempt.
func (s *Sidecar) attemptOf(request string) *attempt {
	s.mu.Lock()
	defer s.mu.Unlock()

	a := s.attempts[request]
	if a != nil {
		a.named.Store(true)
	}
	return a
}

// send makes an invocation whose caller does not wait. An attempt sends it later. The
// response is text, or the name of the request if text is empty.
func (s *Sidecar) send(w http.ResponseWriter, r *request, i *remote.Invocation, text string) {
	i.StartWithin = s.config.StartWithin
	if i.Kind != remote.InvocationPromise {
		i.StartWithin = 0 // it waits for a process without a bound
	}
	_, parent := r.session()
	if a := s.attemptOf(parent); a != nil {
		if name, ok := a.sendLater(remote.Outgoing{Invocation: *i}); ok {
			accepted(w, text, name)
			return
		}
	}
	i.Request, i.Flow, i.Parent = "req-"+random(), "flow-"+random(), parent
	result, err := s.invoke(r, i)
	if err != nil || result.Failure != "" {
		s.reply(w, result, err, "failed to send message: ")
		return
	}
	accepted(w, text, i.Request)
}

func accepted(w http.ResponseWriter, text, name string) {
	if text == "" {
		text = name
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(http.StatusAccepted)
	_, _ = io.WriteString(w, text)
}

// await waits for the result of a promise.
func (s *Sidecar) await(w http.ResponseWriter, r *request) {
	name := strings.TrimSpace(string(r.body))
	if err := msg.ValidKey(name); err != nil {
		web.Error(w, "failed to await promise: the body must be the id of a promise", http.StatusInternalServerError)
		return
	}
	_, parent := r.session()
	s.mu.Lock()
	waits := []*attempt{s.attempts[parent], s.promised[name]}
	s.mu.Unlock()
	for _, a := range waits {
		if a == nil {
			continue
		}
		if _, err := a.call(r.Context(), nil); err != nil {
			s.reply(w, nil, err, "failed to await promise: ")
			return
		}
	}
	answer, err := s.client.DoRequest(r.Context(), &remote.Request{Kind: remote.RequestAwait, Name: name})
	if err != nil {
		s.reply(w, nil, err, "failed to await promise: ")
		return
	}
	s.reply(w, &answer.Result, nil, "failed to await promise: ")
}

// reply responds with a result. Failures of the system have the prefix that KAR's SDKs
// know.
func (s *Sidecar) reply(w http.ResponseWriter, result *remote.Result, err error, prefix string) {
	var refused *refusal
	if errors.As(err, &refused) {
		result, err = &refused.result, nil
	}
	switch {
	case errors.Is(err, context.Canceled):
		return // the caller has left
	case err != nil && (s.isStale() || endsSession(err)): // after 503, SDKs would repeat it in the next session
		web.Error(w, prefix+"the session has ended: the request may have taken effect", http.StatusInternalServerError)
	case err != nil:
		s.config.Logger.Warn("a request could not be made", "error", err)
		web.Error(w, "Service Unavailable", http.StatusServiceUnavailable)
	case result.Failure != "":
		status := int(result.Status)
		s.config.Logger.Warn("a request was refused", "status", status, "reason", result.Failure)
		if status == http.StatusServiceUnavailable {
			web.Error(w, "Service Unavailable", status)
			return
		}
		web.Error(w, prefix+result.Failure, status)
	default:
		for _, h := range result.Headers {
			w.Header().Add(h.Name, h.Value)
		}
		w.Header()["Content-Type"] = []string{result.ContentType}
		w.WriteHeader(int(result.Status))
		_ = web.Write(w, result.Body)
	}
}

// decode reads a body of JSON that is meant for the sidecar itself.
func (r *request) decode(into any) error {
	body, err := textfile.Body(r.body)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}

// writeJSON responds with a value.
func writeJSON(w http.ResponseWriter, v any) {
	body, err := json.Marshal(v)
	if err != nil {
		web.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = web.Write(w, body)
}

// writeText responds with a text.
func writeText(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, text)
}

// replyError responds with an error, and reports whether there is one.
func (s *Sidecar) replyError(w http.ResponseWriter, err error) bool {
	if err != nil {
		s.reply(w, nil, err, "")
	}
	return err != nil
}
