package scenarios

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// This file runs a server and a service in virtual time, for the tests of schedules, sources and subscriptions.

const shopManifest = `{"protocolMode":"REQUEST_RESPONSE","minProtocolVersion":7,"maxProtocolVersion":7,"services":[
	{"name":"Mail","ty":"SERVICE","handlers":[{"name":"send","input":{"required":true,"contentType":"application/json"}},
		{"name":"bytes","input":{"contentType":"*/*"}},{"name":"nap"},{"name":"fail"},{"name":"later"}]},
	{"name":"Cart","ty":"VIRTUAL_OBJECT","handlers":[{"name":"add","input":{"contentType":"application/json"}},{"name":"nap"},{"name":"peek","ty":"SHARED"}]},
	{"name":"Order","ty":"WORKFLOW","handlers":[{"name":"run"}]}]}`

const napTime = 150 * time.Second

// shop is a deployment. Add appends its input and a space to the state, nap sleeps for napTime, and fail fails.
// Later starts Order/ada/run after napTime.
type shop struct {
	mutex sync.Mutex
	down  bool
	calls []shopCall // in the order of their first attempts

	untilInterrupt int // attempts
	interrupt      func()
}

type shopCall struct {
	id, text string // the text is "SERVICE/KEY/HANDLER INPUT"
	input    string // the whole frame, with the headers
}

func (s *shop) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	w := httptest.NewRecorder()
	switch {
	case s.down:
		return nil, errors.New("connection refused")
	case r.Method == http.MethodGet:
		_, _ = io.WriteString(w, shopManifest)
	default:
		if s.untilInterrupt--; s.untilInterrupt == 0 {
			s.interrupt()
		}
		body, _ := io.ReadAll(r.Body)
		replay, _ := frames.Split(body)
		w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
		_, _ = w.Write(frames.Append(nil, s.answer(r, replay)...))
	}
	return w.Result(), nil
}

func (s *shop) answer(r *http.Request, replay []frames.Frame) (list []frames.Frame) {
	service, handler, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/invoke/"), "/")
	id, argument := r.Header.Get("X-Restate-Invocation-Id"), textAt(replay[1].Body, 14, 1)
	if !slices.ContainsFunc(s.calls, func(c shopCall) bool { return c.id == id }) {
		s.calls = append(s.calls, shopCall{id, fmt.Sprintf("%s/%s/%s %s", service, textAt(replay[0].Body, 6), handler, argument), string(replay[1].Body)})
	}
	has := func(t frames.Type) bool {
		return slices.ContainsFunc(replay, func(f frames.Frame) bool { return f.Type == t })
	}
	var m frames.Message
	output := m.Bytes(14, m.Text(1, "null"))
	switch {
	case handler == "fail":
		output = m.Bytes(15, m.Number(1, http.StatusTeapot).Text(2, "no tea for ada"))
	case handler == "add" && !has(frames.TypeSetState):
		list = append(list, frames.Frame{Type: frames.TypeSetState, Body: m.Text(1, "all").Bytes(3, m.Text(1, textAt(replay[0].Body, 4, 2)+argument+" "))})
	case handler == "later" && !has(frames.TypeSend):
		due := uint64(time.Now().Add(napTime).UnixMilli())
		list = append(list, frames.Frame{Type: frames.TypeSend, Body: m.Text(1, "Order").Text(2, "run").Text(3, "0").Number(4, due).Text(6, "ada").Number(10, 1)})
	case has(frames.TypeSignal):
		output = m.Bytes(15, m.Number(1, http.StatusConflict).Text(2, "cancelled"))
	case handler == "nap" && !has(frames.TypeSleep):
		list = append(list, frames.Frame{Type: frames.TypeSleep, Body: m.Number(1, uint64(time.Now().Add(napTime).UnixMilli())).Number(11, 1)})
		fallthrough
	case handler == "nap" && !has(frames.TypeSleep.Completion()):
		return append(list, frames.Frame{Type: frames.TypeSuspension})
	}
	return append(list, frames.Frame{Type: frames.TypeOutput, Body: output}, frames.Frame{Type: frames.TypeEnd})
}

// textAt returns the bytes at a path of nested fields.
func textAt(body []byte, path ...msg.FieldNumber) string {
	for _, number := range path {
		d := msg.NewDecoder("frame", body)
		for body = nil; d.Next(); {
			if d.Field() == number {
				body = d.View()
			}
		}
	}
	return string(body)
}

func (s *shop) setDown(down bool) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.down = down
}

// interruptAfter calls a function during a later attempt.
func (s *shop) interruptAfter(attempts int, interrupt func()) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.untilInterrupt, s.interrupt = attempts, interrupt
}

func (s *shop) seen() []shopCall {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return slices.Clone(s.calls)
}

// site is a server with its data and a shop.
type site struct {
	t       *testing.T
	config  server.Config
	shop    shop
	broker  brokertest.Memory // "main"; the server also has the webhook "shop"
	store   *memory.Store
	server  *server.Server
	handler http.Handler
	stop    func()
	log     livetest.Buffer

	deployment string
}

// inSite runs a test in virtual time, from midnight on. The server has the shop, and the application unless that is nil.
func inSite(t *testing.T, app *holdfast.App, test func(*site)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &site{t: t, store: memory.New(memory.Config{Identity: host.Identity{Partitions: 4}})}
		s.config = server.Config{App: app, WithoutApp: app == nil, Listen: server.ListenOff, MemoryBytesMax: server.MemoryOff,
			Services: server.Services{Listen: server.ListenOff, Transport: &s.shop}, AllowedURLs: []string{"http://shop"},
			VerboseErrors: new(true), Logger: slog.New(slog.NewTextHandler(&s.log, nil))}
		s.connect()
		s.start()
		defer func() {
			s.stop()
			time.Sleep(time.Hour) // for the timers of closed connections
		}()
		s.register()
		test(s)
	})
}

const hookSecret = "the secret of the shop's webhook"

func (s *site) connect() {
	file := filepath.Join(s.t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte(hookSecret), 0o600); err != nil {
		s.t.Fatal(err)
	}
	if _, err := s.broker.CreateTopic(s.t.Context(), "orders", 2, 1); err != nil {
		s.t.Fatal(err)
	}
	s.config.Hooks, s.config.Brokers = []string{"shop=github:" + file}, []string{"main=memory://127.0.0.1:1"}
	s.config.Drivers = map[string]broker.Driver{"memory": func(broker.Config) (broker.Conn, error) { return &s.broker, nil }}
}

// added returns the inputs that a cart has stored.
func (s *site) added(key string) string {
	s.t.Helper()
	var object struct {
		State struct {
			State struct{ All struct{ Base64 []byte } }
		}
	}
	s.get("/v1/entities/service-object/Cart%2F"+key, &object)
	return string(object.State.State.All.Base64)
}

func (s *site) start() {
	var err error
	if s.config.Host, err = s.store.Open(); err != nil {
		s.t.Fatal(err)
	}
	if s.server, err = server.New(s.config); err != nil {
		s.t.Fatal(err)
	}
	s.handler = livetest.Direct(s.server.Handler())
	stop := livetest.Serve(s.t, s.server)
	s.stop = func() { _ = stop() } // it has an error after a crash
}

// crash loses all records that are not durable, and starts another server.
func (s *site) crash() {
	s.store.Crash()
	s.stop()
	s.start()
}

func (s *site) register() {
	s.deployment = s.want(`POST /deployments {"uri":"http://shop","use_http_11":true}`, `^20[01] \{"id":"(dp_\w+)"`)
}

func (s *site) remove() { s.want("DELETE /deployments/"+s.deployment+"?force=true", "^202") }

// send sends "METHOD PATH [BODY]", and returns "STATUS BODY".
func (s *site) send(request string, headers ...string) string {
	method, rest, _ := strings.Cut(request, " ")
	path, body, _ := strings.Cut(rest, " ")
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(s.t.Context(), method, "http://localhost"+path, strings.NewReader(body))
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Add(name, value)
	}
	s.handler.ServeHTTP(w, r)
	return fmt.Sprint(w.Code, " ", w.Body)
}

// want is send, and returns the last group of a pattern that the answer must match.
func (s *site) want(request, pattern string, headers ...string) string {
	s.t.Helper()
	got := s.send(request, headers...)
	match := regexp.MustCompile("(?s)" + pattern).FindStringSubmatch(got)
	if match == nil {
		s.t.Fatalf("%.200s:\n got %s\nwant %s", request, got, pattern)
	}
	return match[len(match)-1]
}

func (s *site) get(path string, into any) {
	s.t.Helper()
	if err := json.Unmarshal([]byte(s.want("GET "+path, "^200 (.*)")), into); err != nil {
		s.t.Fatal(err)
	}
}

// wantCalls compares the invocations that the shop has seen, in any order.
func (s *site) wantCalls(want ...string) {
	s.t.Helper()
	var got []string
	for _, c := range s.shop.seen() {
		got = append(got, c.text)
	}
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		s.t.Fatalf("got the invocations\n%q, want\n%q", got, want)
	}
}

func (s *site) wantNoProblem() {
	s.t.Helper()
	if got := s.want("GET /v1/overview", "^200 (.*)"); strings.Contains(got, `"problem"`) {
		s.t.Fatalf("got the overview %s, want no problem", got)
	}
}
