//go:build integration

package runs

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
	"github.com/holdfast-io/holdfast/server"
)

// site is a data store with one server after the other, in a bubble of testing/synctest.
type site struct {
	t       *testing.T
	root    *script.Node
	lines   []*script.Node
	store   *memory.Store
	partner *partner
	desk    frontDesk

	server   *server.Server
	client   *holdfast.ClientContext
	exit     func() // ends the context of the server's process
	shutDown func()
}

func newSite(t *testing.T, root *script.Node) *site {
	store := memory.New(memory.Config{Identity: host.Identity{Partitions: 2}})
	return &site{t: t, root: root, lines: root.Number(), store: store, partner: newPartner()}
}

// pass lets time pass, and waits until the server is idle.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%v, in the case\n%v", err, s.root)
	}
}

// start starts a server. Its goroutines outlive a crash, so the app gets a context that ends with its process.
func (s *site) start(app func(process context.Context) *holdfast.App) {
	data, err := s.store.Open()
	s.must(err)
	logger := slog.New(slog.DiscardHandler)
	if *showLog {
		logger = slog.New(slog.NewTextHandler(os.Stderr, nil))
	}
	process, exit := context.WithCancel(s.t.Context())
	s.exit = exit
	made, err := server.New(server.Config{App: app(process), Host: slowHost{data, s.root.Time("disk"), exit}, Listen: server.ListenOff,
		MemoryBytesMax: server.MemoryOff, Console: server.ConsoleOff, Executors: 8, Logger: logger,
		ShutdownTimeout: 3 * time.Second}) // so that a stop interrupts some steps, and waits for others
	s.must(err)
	running := livetest.Start(made)
	s.t.Cleanup(running.Cancel)
	s.server = made
	s.client = made.Client().With(process)
	s.shutDown = func() { _ = running.Stop() } // a crashed store and unfinished work are both errors here
	s.must(running.AwaitReady())
	pass(100 * time.Millisecond)
}

// crash ends the server like kill -9. The store goes first, so that it gets no result of an interrupted attempt.
func (s *site) crash() {
	synctest.Wait()
	s.store.Crash()
	s.exit()
	s.shutDown()
}

// loseAfterBackup copies the directory of the server, which then goes on for a time and stops. It returns the copy, as a restore
// would leave it. The function open starts the server on its directory.
func (s *site) loseAfterBackup(dir string, after time.Duration, open func()) (backup string) {
	backup = s.t.TempDir()
	s.shutDown()
	s.must(os.CopyFS(backup, os.DirFS(dir)))
	open()
	pass(after)
	s.shutDown()

	pass(time.Second)
	s.must(os.WriteFile(filepath.Join(backup, "RESTORED"), []byte(time.Now().UTC().Format(time.RFC3339Nano)), 0o600))
	s.must(os.WriteFile(filepath.Join(backup, "HELD"), nil, 0o600))
	return backup
}

// exchange makes a request over HTTP. Its idempotency key and its body, which is JSON, may be empty.
func (s *site) exchange(method, path, key, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(s.t.Context(), method, "http://localhost"+path, strings.NewReader(body))
	if key != "" {
		r.Header.Set("Idempotency-Key", key)
	}
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}

	w := httptest.NewRecorder()
	livetest.Direct(s.server.Handler()).ServeHTTP(w, r)
	return w
}

// operate makes a request that must succeed, and returns the body of its response.
func (s *site) operate(method, path string) []byte {
	w := s.exchange(method, path, "", "")
	if w.Code >= http.StatusMultipleChoices {
		s.must(fmt.Errorf("%s %s: %d %s", method, path, w.Code, w.Body))
	}
	return w.Body.Bytes()
}

// slowHost takes time for each append, so that a crash can lose results which the server already has.
type slowHost struct {
	*memory.Host
	delay time.Duration
	exit  func()
}

// Close ends the process, and lets its interrupted turns return. The server frees only the runs that wait by
// then, and the goroutine of any other would be left in the bubble.
func (h slowHost) Close() error {
	err := h.Host.Close()
	h.exit()
	time.Sleep(time.Millisecond)
	return err
}

func (h slowHost) Log() host.Log { return slowLog{h.Host.Log(), h.delay} }

type slowLog struct {
	host.Log
	delay time.Duration
}

func (l slowLog) Append(f *host.Frame) error {
	time.Sleep(l.delay)
	return l.Log.Append(f)
}
