//go:build integration

package embedding

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

var _ = fulltest.Waiting()

type flow = *holdfast.WorkflowContext

var (
	job   = holdfast.NewWorkflow[string, string]("job")
	child = holdfast.NewWorkflow[string, string]("child")
	next  = holdfast.NewSignal[string](job, "next")
	ask   = holdfast.NewRequest[string, string](job, "ask")
	peek  = holdfast.NewQuery[string, string](job, "peek")
	work  = holdfast.NewActivity[string, string]("work")
	boxes = holdfast.NewEntity[string]("box")
	touch = holdfast.NewUpdate[string, string](boxes, "touch")

	renew = holdfast.OnConflict(holdfast.Renew)

	callsWork   = job.Handle(func(ctx flow, in string) (string, error) { return work.Call(ctx, in) })
	showsTenant = touch.Handle(func(ctx *holdfast.UpdateContext[string], _ string) (string, error) {
		return tenantOf(ctx.Context()), nil
	})
)

func tenantOf(ctx context.Context) string { return holdfast.HeaderFrom(ctx, "Tenant") }

func tenant(name string) holdfast.Option { return holdfast.Header("tenant", name) }

func appOf(parts ...holdfast.Part) *holdfast.App {
	return holdfast.NewApp("test", holdfast.Carry("Tenant", "request-id"), holdfast.Parts(parts))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func errorOf[T any](_ T, err error) error { return err }

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

func is(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("got the error %v, want %v", got, want)
	}
}

func matches(t *testing.T, got string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(got) {
			t.Errorf("got %s\nwant a match of %s", got, pattern)
		}
	}
}

func lacks(t *testing.T, got, text string) {
	t.Helper()
	if strings.Contains(got, text) {
		t.Errorf("got %s\nwant no %s", got, text)
	}
}

// rig is a store in memory with one server after the other.
type rig struct {
	*server.Server
	t     *testing.T
	store *memory.Store
	c     *holdfast.ClientContext
	log   livetest.Buffer
	stop  func()
}

func newRig(t *testing.T) *rig {
	return &rig{t: t, store: memory.New(memory.Config{Identity: host.Identity{Partitions: 2}})}
}

// inBubble runs a test in virtual time.
func inBubble(t *testing.T, test func(t *testing.T, r *rig)) {
	synctest.Test(t, func(t *testing.T) { test(t, newRig(t)) })
}

func onLoopback(c *server.Config) { c.Listen = "127.0.0.1:0" }

func (r *rig) prepare(app *holdfast.App, options ...server.Option) *rig {
	config := server.Config{App: app, Listen: server.ListenOff, MemoryBytesMax: server.MemoryOff,
		Logger: slog.New(slog.NewTextHandler(&r.log, nil))}
	for _, option := range options {
		option(&config)
	}
	if config.DataDir == "" && config.Cluster == "" {
		config.Host = must(r.store.Open())
	}
	r.Server = must(server.New(config))
	r.c = r.Client().With(r.t.Context())
	return r
}

func (r *rig) run() *rig {
	stop := livetest.Serve(r.t, r.Server)
	r.stop = sync.OnceFunc(func() { is(r.t, stop(), nil) })
	r.t.Cleanup(r.stop)
	return r
}

func (r *rig) start(app *holdfast.App, options ...server.Option) *rig {
	return r.prepare(app, options...).run()
}

// send returns the status and the body of a response. Headers are pairs of a name and a value.
func send(ctx context.Context, h http.Handler, route, body string, headers ...string) string {
	method, path, _ := strings.Cut(route, " ")
	request := httptest.NewRequestWithContext(ctx, method, "http://localhost"+path, strings.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	for pair := range slices.Chunk(headers, 2) {
		request.Header.Set(pair[0], pair[1])
	}
	response := httptest.NewRecorder()
	h.ServeHTTP(response, request)
	return fmt.Sprint(response.Code, " ", strings.TrimSpace(response.Body.String()))
}

func (r *rig) send(route, body string, headers ...string) string {
	return send(r.t.Context(), livetest.Direct(r.Handler()), route, body, headers...)
}
