package crashtest

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ballasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// The environment of a process that serves.
const (
	dataVariable   = "HOLDFAST_CRASHTEST_DATA"
	listenVariable = "HOLDFAST_CRASHTEST_LISTEN"
	memoryVariable = "HOLDFAST_CRASHTEST_MEMORY"
)

// aliveMax is the longest time between giving work to a process and killing it.
// An fdatasync takes 0.1 to 1 ms: that is some tens of frames, and most kills
// interrupt work that has begun.
const aliveMax = 20 * time.Millisecond

// Main serves the app if Start has started this process, and runs the tests
// otherwise. The TestMain of a package that uses Start must call it.
func Main(m *testing.M, app *holdfast.App) {
	if os.Getenv(dataVariable) == "" {
		os.Exit(m.Run())
	}
	go func() { // standard input ends with the parent, also where the kernel does not kill this process
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(0)
	}()
	fmt.Fprintln(os.Stderr, serve(app))
	os.Exit(1)
}

func serve(app *holdfast.App) error {
	c := server.Config{App: app, DataDir: os.Getenv(dataVariable), Listen: os.Getenv(listenVariable), Logger: slog.New(slog.NewJSONHandler(os.Stderr, nil))}
	if os.Getenv(memoryVariable) == memoryTiny {
		c.Memory = ballasttest.Memory
	}
	s, err := server.New(c)
	if err != nil {
		return err
	}
	return s.Run(context.Background())
}

// Server serves an application on one data directory and address, by one process
// after the other.
type Server struct {
	t       *testing.T
	dir     string
	address string
	process *child.Server
	parent  *os.File // standard input of the processes
	log     child.Log
	random  *rand.Rand
	memory  string       // see memoryVariable
	message func(string) // see child.Config
}

// Start serves the app that the package's TestMain gives to Main, until the end of
// the test. The seed decides when Survive kills.
func Start(t *testing.T, seed uint64) *Server {
	t.Helper()
	s := newServer(t, seed, t.TempDir())
	s.startProcess()
	s.waitServing()
	return s
}

// newServer returns a server without a process.
func newServer(t *testing.T, seed uint64, dir string) *Server {
	t.Helper()
	s := &Server{t: t, dir: dir, address: livetest.FreeAddress(t), random: rand.New(rand.NewPCG(seed, 1))}
	input, parent, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	s.parent = input
	t.Cleanup(func() {
		if s.process != nil {
			s.process.Kill()
		}
		_, _ = input.Close(), parent.Close()
		if t.Failed() {
			t.Logf("log of the server:\n%s", &s.log)
		}
	})
	return s
}

func (s *Server) startProcess() {
	s.t.Helper()
	process, err := child.Start(child.Config{
		Command: launcher.Self(), Environment: []string{dataVariable + "=" + s.dir, listenVariable + "=" + s.address, memoryVariable + "=" + s.memory},
		Stdin: s.parent, Log: &s.log, Message: s.message,
	})
	if err != nil {
		s.t.Fatal(err)
	}
	s.process = process
}

func (s *Server) waitServing() {
	s.t.Helper()
	if err := s.process.Wait(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
}

// Kill kills the process and starts another on the same data.
func (s *Server) Kill() {
	s.t.Helper()
	s.process.Kill()
	s.startProcess()
	s.waitServing()
}

// Move kills the process, and starts another on a new directory that move has filled.
func (s *Server) Move(move func(from, to string)) {
	s.t.Helper()
	s.process.Kill()
	from := s.dir
	s.dir = s.t.TempDir()
	move(from, s.dir)
	s.startProcess()
	s.waitServing()
}

// Supervise starts a process whenever one ends by itself, until the condition
// holds. It returns the number of processes that have ended.
func (s *Server) Supervise(what string, holds func() bool) (ended int) {
	s.t.Helper()
	s.Wait(what, func() bool {
		if !s.process.Running() {
			ended++
			s.startProcess()
		}
		return holds()
	})
	return ended
}

// Survive calls work several times and kills the process each time while it works,
// after a random time. Then it waits until the condition holds.
func (s *Server) Survive(kills int, work func(n int), what string, holds func() bool) {
	s.t.Helper()
	for n := range kills {
		work(n)
		<-time.After(time.Duration(s.random.Int64N(int64(aliveMax))))
		s.Kill()
	}
	s.Wait(what, holds)
}

// Wait waits until the condition holds. It fails the test after two minutes, with the
// dead letters and the parked inputs.
func (s *Server) Wait(what string, holds func() bool) {
	s.t.Helper()
	if !livetest.Wait(holds) {
		letters, _ := s.Request(http.MethodGet, "/v1/dead-letters")
		parked, _ := s.Request(http.MethodGet, "/v1/parked")
		s.t.Fatalf("timeout: %s\n%s\n%s", what, letters, parked)
	}
}

// Client returns a client whose calls continue when the process is killed.
func (s *Server) Client() *holdfast.ClientContext {
	return holdfast.Dial("http://" + s.address).With(s.t.Context())
}

// Get returns the body of a path of the HTTP interface.
func (s *Server) Get(path string) string {
	s.t.Helper()
	body, err := s.Request(http.MethodGet, path)
	if err != nil {
		s.t.Fatal(err)
	}
	return body
}

// Request makes a request without a body to the HTTP interface. It returns the body
// of the response, with any status, and an error while no process serves.
func (s *Server) Request(method, path string) (string, error) {
	request, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+s.address+path, nil)
	if err != nil {
		return "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}
