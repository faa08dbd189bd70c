//go:build integration

package junctions

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/node/pools/live"
	"github.com/holdfast-io/holdfast/internal/node/session"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// This file runs the processes of one cell, in a bubble of testing/synctest and without sockets.

const (
	pool            = "pool"
	shutdownTimeout = 500 * time.Millisecond
)

// site is a server with its data, and a worker if the work needs one.
type site struct {
	t        *testing.T
	work     *work
	version  version
	resume   string // the request that ends a pause
	endpoint string // its key in customers, if it has one

	store          *memory.Store
	server, worker process
	handler        atomic.Pointer[http.Handler] // of the last server
	performed      atomic.Int32                 // effects of the activity, or of the endpoint
	refusing       atomic.Bool                  // for the endpoint
	log            livetest.Buffer
	outbox         *brokertest.Memory // nil unless the work needs it
}

// process is a server or a worker.
type process struct {
	start func(life, cut context.Context) (run func() error) // stops in order when life ends; cut ends its connections
	end   func(kill bool) error                              // nil while it does not run
}

func newSite(t *testing.T, w *work, v version) *site {
	s := &site{t: t, work: w, version: v, store: memory.New(memory.Config{Identity: host.Identity{Partitions: 4}})}
	s.server.start, s.worker.start = s.startServer, s.startWorker
	t.Cleanup(func() {
		if err := errors.Join(s.stop(&s.worker, false), s.stop(&s.server, false)); err != nil {
			t.Error(err)
		}
		time.Sleep(lingering)
		customers.Delete(s.endpoint) // or the site and its last server stay in memory
		if t.Failed() && testing.Verbose() {
			t.Log(s.log.String())
		}
	})
	if err := s.deploy(v); err != nil {
		t.Fatal(err)
	}
	return s
}

// deploy replaces the processes with those of a version.
func (s *site) deploy(v version) error {
	err := errors.Join(s.stop(&s.worker, false), s.stop(&s.server, false))
	s.version = v
	s.refusing.Store(v.refusing)
	s.start(&s.server)
	if s.work.onWorker && v.removed != act {
		s.start(&s.worker)
	}
	return err
}

func (s *site) restart(p *process, kill bool) error {
	err := s.stop(p, kill)
	s.start(p)
	return err
}

func (s *site) processOfWork() *process {
	if s.work.onWorker {
		return &s.worker
	}
	return &s.server
}

func (s *site) start(p *process) {
	life, stop := context.WithCancel(context.Background())
	connections, cut := context.WithCancel(context.Background())
	run, ended := p.start(life, connections), make(chan error)
	go func() { ended <- run() }()
	p.end = func(kill bool) error {
		defer cut()
		if kill {
			if cut(); p == &s.server {
				s.store.Crash()
			}
			synctest.Wait()
		}
		stop()
		if err := <-ended; !kill {
			return err
		}
		return nil
	}
	time.Sleep(time.Second)
}

func (s *site) stop(p *process, kill bool) error {
	end := p.end
	if p.end = nil; end == nil {
		return nil
	}
	return end(kill)
}

func (s *site) app() *holdfast.App {
	return newApp(s.work, s.version, func() { s.performed.Add(1) })
}

func (s *site) logger() *slog.Logger { return slog.New(slog.NewTextHandler(&s.log, nil)) }

func (s *site) startServer(life, cut context.Context) func() error {
	data, err := s.store.Open()
	if err != nil {
		s.t.Fatal(err)
	}
	brokers, drivers := s.brokers()
	made, err := server.New(server.Config{App: s.app(), Host: data, Brokers: brokers, Drivers: drivers, Listen: server.ListenOff, MemoryBytesMax: server.MemoryOff,
		Services: s.services(), AllowedURLs: []string{receiverURL}, AllowedEndpoints: []string{receiverURL}, ShutdownTimeout: shutdownTimeout, Logger: s.logger()})
	if err != nil {
		s.t.Fatal(err)
	}
	s.handler.Store(new(until(cut, livetest.Direct(made.Handler()))))
	return func() error { return made.Run(life) }
}

// startWorker does what server.Work does, with connections in memory.
func (s *site) startWorker(life, cut context.Context) func() error {
	code := s.app().Program()
	toServer := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { (*s.handler.Load()).ServeHTTP(w, r) })
	runner := live.NewRunner(live.RunnerConfig{
		Session: session.ClientConfig{Server: "localhost:7070", Local: until(cut, toServer), Logger: s.logger()},
		Program: code, WithClient: func(conn client.Conn) program.Program { return withClient{code, conn} },
		Name: time.Now().Format("worker-150405"), Pool: pool, Slots: 2, DrainMax: shutdownTimeout,
	})
	return func() error {
		_, err := runner.Run(life)
		return err
	}
}

// until returns a handler that loses its upgraded connections when a context ends, and then answers no request.
func until(cut context.Context, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, upgrades := w.(http.Hijacker); upgrades {
			w = cutWriter{w, cut}
		}
		if cut.Err() == nil {
			h.ServeHTTP(w, r)
		}
	})
}

type cutWriter struct {
	http.ResponseWriter
	cut context.Context
}

func (w cutWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffers, err := http.NewResponseController(w.ResponseWriter).Hijack()
	if err == nil {
		context.AfterFunc(w.cut, func() { _ = conn.Close() })
	}
	return conn, buffers, err
}

// request sends a request such as "GET /v1/parked" to the server, and returns the body of its answer.
func (s *site) request(line, body string) ([]byte, error) {
	method, path, _ := strings.Cut(line, " ")
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	w := httptest.NewRecorder()
	(*s.handler.Load()).ServeHTTP(w, httptest.NewRequestWithContext(ctx, method, "http://localhost"+path, strings.NewReader(body)))
	if w.Code >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("%s: %d %s", line, w.Code, strings.TrimSpace(w.Body.String()))
	}
	return w.Body.Bytes(), nil
}

// command sends a request, and lets its consequences happen.
func (s *site) command(line, body string) error {
	_, err := s.request(line, body)
	time.Sleep(time.Second)
	return err
}

func (s *site) must(line, body string) {
	s.t.Helper()
	if err := s.command(line, body); err != nil {
		s.t.Fatal(err)
	}
}

func get[Answer any](s *site, path string) (a Answer) {
	s.t.Helper()
	body, err := s.request("GET "+path, "")
	if err == nil {
		err = json.Unmarshal(body, &a)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return a
}
