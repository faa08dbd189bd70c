//go:build integration

package model

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
	"github.com/holdfast-io/holdfast/server"
)

// This file runs the servers of one case, in a bubble of testing/synctest and without sockets.

const (
	shutdownTimeout = 200 * time.Millisecond

	// pace is the time between two actions. It is enough for the server to make its records durable.
	pace = 10 * time.Millisecond
)

var errRefused = holdfast.NewError("refused", holdfast.Denied)

// site is a data store with one server after the other.
type site struct {
	t     *testing.T
	lines []*script.Node
	began time.Time
	store *memory.Store
	port  livetest.Port
	other *site // of the other application; nil if the case has only one

	retention time.Duration // of idempotency keys; 0 means the default

	server   *server.Server
	client   *holdfast.ClientContext // its requests end with the server
	requests sync.WaitGroup
	shutDown func() error
}

func newSite(t *testing.T, root *script.Node) *site {
	store := memory.New(memory.Config{Identity: host.Identity{Partitions: 3}})
	return &site{t: t, lines: root.Number(), began: time.Now(), store: store}
}

func (s *site) now() time.Duration { return time.Since(s.began) }

// pass lets time pass, and waits until the server is idle.
func (s *site) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%v, in the case\n%v", err, s.lines[1])
	}
}

func (s *site) start(app *holdfast.App) { s.must(s.tryStart(app)) }

// tryStart starts a server, and returns the reason if it does not become ready.
func (s *site) tryStart(app *holdfast.App) error {
	data, err := s.store.Open()
	s.must(err)
	logger := slog.New(slog.DiscardHandler)
	if *showLog {
		logger = slog.New(slog.NewTextHandler(os.Stderr, nil))
	}
	made, err := server.New(server.Config{App: app, Host: data, Listen: server.ListenOff, MemoryBytesMax: server.MemoryOff,
		Console: server.ConsoleOff, Executors: 2, ShutdownTimeout: shutdownTimeout, Retention: s.retention, Logger: logger})
	s.must(err)
	requests, cut := context.WithCancel(context.Background())
	running := livetest.Start(made)
	s.server = made
	s.client = made.Client().With(requests)
	s.shutDown = func() error {
		defer s.requests.Wait()
		defer cut()
		defer s.port.Close()
		return running.Stop()
	}
	if err := running.AwaitReady(); err != nil {
		return err
	}
	if s.other != nil {
		s.port.Open(made.Handler())
	}
	return nil
}

// stop ends the server. Its error does not count: the store may have crashed, and requests that wait for a
// lock outlast the shutdown.
func (s *site) stop() { _ = s.shutDown() }

// stopAll ends the servers of all applications.
func (s *site) stopAll() {
	for _, side := range s.sides() {
		side.stop()
	}
}

// crashStore also cuts the other application off, which would otherwise get the answers of a server that no longer exists.
func (s *site) crashStore() {
	s.store.Crash()
	s.port.Close()
}

// request sends a request such as "GET /v1/locks", and decodes the answer unless into is nil.
func (s *site) request(line, body string, into any) error {
	method, path, _ := strings.Cut(line, " ")
	w := httptest.NewRecorder()
	livetest.Direct(s.server.Handler()).ServeHTTP(w, httptest.NewRequestWithContext(s.client, method, "http://localhost"+path, strings.NewReader(body)))
	if w.Code >= http.StatusMultipleChoices {
		var failure struct {
			Error struct{ Code, Message string }
		}
		if err := json.Unmarshal(w.Body.Bytes(), &failure); err != nil {
			return fmt.Errorf("%s: status %d: %w", line, w.Code, err)
		}
		return &holdfast.Error{Code: failure.Error.Code, Message: failure.Error.Message}
	}
	if into == nil {
		return nil
	}
	return json.Unmarshal(w.Body.Bytes(), into)
}

// letter is a dead letter with the node of its input.
type letter struct {
	answer.DeadLetter
	node *script.Node
	site *site
}

// letters returns the dead letters whose input names a line.
func (s *site) letters() (letters []letter) {
	for _, side := range s.sides() {
		var page answer.DeadLetterPage
		s.must(side.request("GET /v1/dead-letters?limit=1000", "", &page))
		for _, l := range page.DeadLetters {
			if l.Remote != nil { // its own kind and key are not those of its target
				l.Kind, l.Key = l.Remote.Kind, l.Remote.Key
			}
			var in struct{ Line int }
			if json.Unmarshal(l.Input, &in) == nil && in.Line > 0 {
				letters = append(letters, letter{l, s.lines[in.Line], side})
			}
		}
	}
	return letters
}

func (s *site) letterLines() (lines []int) {
	for _, l := range s.letters() {
		lines = append(lines, l.node.Line)
	}
	return lines
}

// codeOf returns the code of an error, its text if it has none, and "" for nil.
func codeOf(err error) string {
	if declared, ok := errors.AsType[*holdfast.Error](err); ok {
		return declared.Code
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

// sendOptions returns the options of a message that is sent now.
func sendOptions(n *script.Node, now time.Time) (options []holdfast.SendOption) {
	if n.Has("after") && n.Has("absolute") {
		options = append(options, holdfast.At(now.Add(n.Time("after"))))
	} else if n.Has("after") {
		options = append(options, holdfast.After(n.Time("after")))
	}
	if n.Has("deadline") {
		options = append(options, holdfast.Deadline(now.Add(n.Time("deadline"))))
	}
	return options
}
