//go:build integration

package endings

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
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
	"github.com/holdfast-io/holdfast/internal/testkit/goldentest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

type (
	void     = holdfast.Void
	flow     = *holdfast.WorkflowContext
	function = func(flow, void) (void, error)
)

var (
	order  = holdfast.NewWorkflow[void, void]("order")
	child  = holdfast.NewWorkflow[void, void]("child")
	book   = holdfast.NewActivity[void, string]("book")
	refuse = holdfast.NewActivity[time.Duration, string]("refuse")
	note   = holdfast.NewActivity[string, void]("note")

	errRefused = holdfast.NewError("refused", holdfast.Denied)
)

const pool = "pool"

// site is a server with its data, and the partner at which activities have their effects.
type site struct {
	*testing.T
	c *holdfast.ClientContext

	app      *holdfast.App
	store    *memory.Store
	dir      string                    // takes the place of store, unless it is empty
	wrap     func(host.Host) host.Host // may be nil
	patience time.Duration             // of a stop; default one second
	server   *server.Server
	stop     func() error
	log      livetest.Buffer

	mutex   sync.Mutex
	effects []string
}

// inSite runs a test in virtual time.
func inSite(t *testing.T, test func(s *site)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		test(&site{T: t, store: memory.New(memory.Config{Identity: host.Identity{Partitions: 4}})})
	})
}

// serve starts a server with some parts, and with the activities refuse and note.
func (s *site) serve(parts ...holdfast.Part) {
	s.app = holdfast.NewApp("shop", holdfast.Parts(parts),
		refuse.Handle(func(_ context.Context, after time.Duration) (string, error) {
			time.Sleep(after)
			return "", errRefused
		}),
		note.Handle(func(_ context.Context, effect string) (void, error) {
			s.effect(effect)
			return void{}, nil
		}))
	s.start()
	s.Cleanup(func() {
		synctest.Wait()
		s.must(s.stop())
		time.Sleep(time.Hour) // for attempts that were left behind
	})
}

func (s *site) logger() *slog.Logger { return slog.New(slog.NewTextHandler(&s.log, nil)) }

func (s *site) start() {
	config := server.Config{App: s.app, DataDir: s.dir, Listen: server.ListenOff, MemoryBytesMax: server.MemoryOff,
		ShutdownTimeout: cmp.Or(s.patience, time.Second), Logger: s.logger()}
	if s.dir == "" {
		opened, err := s.store.Open()
		s.must(err)
		config.Host = opened
		if s.wrap != nil {
			config.Host = s.wrap(opened)
		}
	}

	var err error
	s.server, err = server.New(config)
	s.must(err)
	s.stop = livetest.Serve(s.T, s.server)
	s.c = s.server.Client().With(context.Background())
	time.Sleep(time.Second)
}

// useFormat7 gives the next server stored data, and advances the clock to the time of its last record.
func (s *site) useFormat7(name string, age time.Duration) {
	s.dir = goldentest.Format7(s.T, name)
	time.Sleep(age)
}

// inBackground runs a process, and returns the function that stops it.
func inBackground(run func(context.Context) error) (stop func() error) {
	life, end := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- run(life) }()
	return func() error {
		end()
		return <-ended
	}
}

// crash cuts the power of the server, and starts it again.
func (s *site) crash() {
	s.store.Crash()
	synctest.Wait()
	s.Log("the crashed server:", s.stop())
	s.start()
}

// startWorker runs the activities of the pool in a worker.
func (s *site) startWorker() {
	code := s.app.Program()
	runner := live.NewRunner(live.RunnerConfig{
		Session: session.ClientConfig{Server: "localhost:7070", Local: livetest.Direct(s.server.Handler()), Logger: s.logger()},
		Program: code, WithClient: func(client.Conn) program.Program { return code },
		Name: "worker", Pool: pool, Slots: 2, DrainMax: time.Second,
	})
	stop := inBackground(func(life context.Context) error {
		_, err := runner.Run(life)
		return err
	})
	s.Cleanup(func() { s.must(stop()) })
	time.Sleep(time.Minute) // until the server has the facts of its workers
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// post sends an operator's request, and returns the body of the answer.
func (s *site) post(path string) string { return s.exchange(http.MethodPost, path) }

func (s *site) get(path string) string { return s.exchange(http.MethodGet, path) }

func (s *site) exchange(method, path string) string {
	s.Helper()
	w := httptest.NewRecorder()
	livetest.Direct(s.server.Handler()).ServeHTTP(w, httptest.NewRequestWithContext(s.Context(), method, "http://localhost"+path, http.NoBody))
	if w.Code >= http.StatusMultipleChoices {
		s.Fatalf("%s %s: got %d %s", method, path, w.Code, w.Body)
	}
	return w.Body.String()
}

// submit starts a run, and lets some time pass.
func (s *site) submit(w holdfast.Workflow[void, void], id string, wait time.Duration) {
	s.Helper()
	_, err := w.Submit(s.c, id, void{})
	s.must(err)
	time.Sleep(wait)
}

func (s *site) effect(name string) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.effects = append(s.effects, name)
}

// count returns how often the partner has seen an effect.
func (s *site) count(name string) int {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return len(slices.DeleteFunc(slices.Clone(s.effects), func(effect string) bool { return effect != name }))
}

// wantEffects checks all effects, once nothing can follow them.
func (s *site) wantEffects(want string) {
	s.Helper()
	time.Sleep(5 * time.Minute)
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if got := strings.Join(s.effects, ", "); got != want {
		s.Errorf("got the effects %q, want %q", got, want)
	}
}

func (s *site) wantStatus(w holdfast.Workflow[void, void], id, want string) {
	s.Helper()
	got, err := w.Status(s.c, id)
	if s.must(err); got.Status != want || got.Parked != "" {
		s.Errorf("%s: got %+v, want it %s", id, got, want)
	}
}

// noting returns a compensation that has an effect after a pause.
func noting(effect string, pause time.Duration) func(flow) error {
	return func(ctx flow) error {
		if err := ctx.Sleep(pause); err != nil {
			return err
		}
		_, err := note.Call(ctx, effect)
		return err
	}
}

func errorOf[T any](_ T, err error) error { return err }
