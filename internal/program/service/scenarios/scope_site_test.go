//go:build integration

package scenarios

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// This file has a real server in virtual time for the tests of scopes. Its only run has the id "x".

const scopedPath = "/v1/workflows/scoped/x"

type scopedFunction = func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error)

// toil is the input of an activity that notes its beginning and its end.
type toil struct {
	Name  string
	Takes time.Duration
	Deaf  bool // it ignores its context
	Flaky bool // it fails, and is retried
	Fails bool // for good
}

var (
	scopedFlow = holdfast.NewWorkflow[holdfast.Void, string]("scoped")
	scopedWord = holdfast.NewSignal[string](scopedFlow, "word")
	scopedToil = holdfast.NewActivity[toil, string]("toil")
)

type scopeSite struct {
	t      *testing.T
	began  time.Time
	store  *memory.Store
	server *server.Server
	client *holdfast.ClientContext
	stop   func()

	mu    sync.Mutex
	notes []string
}

// onScopeSite runs a test in a bubble, without a server.
func onScopeSite(t *testing.T, test func(s *scopeSite)) {
	synctest.Test(t, func(t *testing.T) {
		s := &scopeSite{t: t, began: time.Now(), store: memory.New(memory.Config{Identity: host.Identity{Partitions: 2}}), stop: func() {}}
		defer func() {
			s.stop()
			time.Sleep(2 * time.Hour) // for deaf activities
		}()
		test(s)
	})
}

// run serves a function, and starts its run.
func (s *scopeSite) run(fn scopedFunction, more ...holdfast.Part) {
	s.serve(append(more, scopedFlow.Handle(fn))...)
	s.submit()
}

func (s *scopeSite) submit() {
	_, err := scopedFlow.Submit(s.client, "x", holdfast.None)
	s.must(err)
}

// serve replaces the server.
func (s *scopeSite) serve(parts ...holdfast.Part) {
	s.stop()
	data, err := s.store.Open()
	s.must(err)
	app := holdfast.NewApp("scopes", holdfast.Parts(parts), scopedToil.Handle(s.toil, holdfast.Retry{First: 2 * time.Second, Factor: 1}))
	s.server, err = server.New(server.Config{App: app, Host: data, Listen: server.ListenOff, MemoryBytesMax: server.MemoryOff,
		Executors: 2, ShutdownTimeout: 100 * time.Millisecond, Logger: slog.New(slog.DiscardHandler)})
	s.must(err)
	stop := livetest.Serve(s.t, s.server)
	life, cancel := context.WithCancel(context.Background())
	s.stop = func() {
		cancel()
		_ = stop() // the store may have crashed, and deaf activities outlast the shutdown
	}
	s.client = s.server.Client().With(life)
}

func (s *scopeSite) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// until lets the time pass up to a number of seconds after the beginning.
func (s *scopeSite) until(seconds float64) {
	time.Sleep(time.Until(s.began.Add(time.Duration(seconds * float64(time.Second)))))
	synctest.Wait()
}

func (s *scopeSite) note(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.notes = append(s.notes, fmt.Sprintf(format, args...)+fmt.Sprint(" at ", time.Since(s.began).Round(time.Second)))
}

func (s *scopeSite) toil(ctx context.Context, in toil) (string, error) {
	s.note("%s begins", in.Name)
	if in.Deaf {
		ctx = context.WithoutCancel(ctx)
	}
	select {
	case <-time.After(in.Takes):
	case <-ctx.Done():
		s.note("%s is interrupted", in.Name)
		return "", ctx.Err()
	}
	switch {
	case in.Flaky:
		return "", errors.New("the partner is down")
	case in.Fails:
		return "", holdfast.ErrDenied
	case in.Takes > 0:
		s.note("%s ends", in.Name)
	}
	return in.Name, nil
}

func (s *scopeSite) wantNotes(want string) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := strings.Join(s.notes, "; "); got != want {
		s.t.Errorf("got the notes %q, want %q", got, want)
	}
}

// wantResult waits for the result of the run, or the code of its error.
func (s *scopeSite) wantResult(want string) {
	s.t.Helper()
	limited, cancel := context.WithTimeout(s.client, time.Hour)
	defer cancel()
	if got := textOrCode(scopedFlow.Result(s.server.Client().With(limited), "x")); got != want {
		s.t.Errorf("got the result %q, want %q; the steps are %s", got, want, s.steps())
	}
}

// textOrCode returns a value as text, or the code of an error.
func textOrCode[T any](v T, err error) string {
	if coded, ok := errors.AsType[*holdfast.Error](err); ok {
		return coded.Code
	}
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(v)
}

// request sends a request such as "GET /v1/locks", and returns the status and the body of the answer.
func (s *scopeSite) request(line, body string) (int, string) {
	method, path, _ := strings.Cut(line, " ")
	w := httptest.NewRecorder()
	livetest.Direct(s.server.Handler()).ServeHTTP(w, httptest.NewRequestWithContext(s.client, method, "http://localhost"+path, strings.NewReader(body)))
	return w.Code, w.Body.String()
}

func (s *scopeSite) page() (page answer.StepPage[client.PendingStep]) {
	_, body := s.request("GET "+scopedPath+"/steps", "")
	s.must(json.Unmarshal([]byte(body), &page))
	return page
}

// steps returns the kind of each step, with its state or the code of its error.
func (s *scopeSite) steps() string {
	var list []string
	page := s.page()
	for _, step := range page.Steps {
		switch {
		case step.Pending != nil:
			step.Kind += " pending"
		case step.Kind == "cancel":
			step.Kind += " " + step.Name
		case step.Outcome != nil && step.Outcome.Error != nil:
			step.Kind += " " + step.Outcome.Error.Code
		}
		list = append(list, step.Kind)
	}
	if page.Parked != nil {
		list = append(list, "parked: "+page.Parked.Reason)
	}
	return strings.Join(list, "; ")
}

func (s *scopeSite) wantSteps(want string) {
	s.t.Helper()
	if got := s.steps(); got != want {
		s.t.Errorf("got the steps %q, want %q", got, want)
	}
}
