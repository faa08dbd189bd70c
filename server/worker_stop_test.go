//go:build integration

package server

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a planned stop uses up no attempt, and no repeat runs beside its predecessor. Method: an activity with
// one attempt in a queue with one permit. The lease is an hour, so nothing here waits for it.

func uploadAtOnce(context.Context) error { return nil }

func serveApp(t *testing.T, c Config, app *holdfast.App) *runningServer {
	c.App, c.WorkerLease = app, time.Hour
	s := startServer(t, c).waitReady()
	t.Cleanup(func() { s.ended <- s.end() })
	return s
}

// workFor starts a worker with one slot. Stop drains it.
func workFor(s *runningServer, app *holdfast.App) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		c := WorkConfig{App: app, Pool: "printers", Slots: 1, Server: s.Addr(), ShutdownTimeout: time.Millisecond, Logger: slog.New(slog.DiscardHandler)}
		if err := Work(ctx, c); err != nil {
			s.t.Error(err)
		}
	}()
	stop = func() { cancel(); <-ended }
	s.t.Cleanup(stop)
	return stop
}

func TestAttemptThatOutlastsWorkIsRepeatedWhenItsFunctionReturns(t *testing.T) {
	p, s := newPress(t), serveApp(t, memoryConfig(t), uploads("server", uploadAtOnce))
	stop := workFor(s, uploads("w1", func(ctx context.Context) error { p.note("begin"); <-p.release; return ctx.Err() }))
	p.submit(s, "a")
	p.await("begin", 1)
	workFor(s, uploads("w2", func(context.Context) error { p.note("repeat"); return nil }))
	stop()
	awaitPool(s, `"state":"draining","slots":1,"running":1`) // the session lasts as long as the function
	if p.count("repeat") > 0 {
		t.Error("the repeat runs beside the function")
	}
	close(p.release)
	p.expect(s, "a", "w2, attempt 1")
}

func TestAttemptThatOutlastsItsTerminatedWorkerIsRepeatedUnderItsNumber(t *testing.T) {
	for _, polls := range []bool{false, true} {
		t.Run(fmt.Sprint("polls=", polls), func(t *testing.T) {
			t.Parallel()
			p, s := newPress(t), serveApp(t, memoryConfig(t), uploads("server", uploadAtOnce))
			proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
				if r.Out.URL.Scheme, r.Out.URL.Host = "http", s.Addr(); polls {
					r.Out.Header.Del("Upgrade")
				}
			}, ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }})
			defer proxy.Close()
			ctx, kill := context.WithCancel(t.Context())
			defer kill()
			child, output := exec.CommandContext(ctx, os.Args[0]), new(livetest.Buffer)
			child.Env, child.Stdout, child.Stderr = append(os.Environ(), workerVariable+"="+proxy.URL), output, output
			if err := child.Start(); err != nil {
				t.Fatal(err)
			}
			p.submit(s, "a")
			livetest.Eventually(t, "the upload", func() bool { return strings.Contains(output.String(), "uploading") })
			if _, metrics := s.ask("GET", "/metrics", ""); strings.Contains(metrics, "holdfast_polled_connections 1") != polls {
				t.Errorf("the worker has the other kind of connection: %s", output)
			}
			workFor(s, uploads("w2", uploadAtOnce))
			if err := child.Process.Signal(syscall.SIGTERM); err != nil {
				t.Fatal(err)
			}
			if err := child.Wait(); err != nil {
				t.Errorf("got %v, want exit code 0: %s", err, output)
			}
			p.expect(s, "a", "w2, attempt 1")
		})
	}
}

func TestStoppingServerServesTheAttemptsOfItsOwnPool(t *testing.T) {
	p := newPress(t)
	config := Config{DataDir: t.TempDir(), Partitions: 2, Pools: []string{"printers"}}
	app := uploads("server", func(ctx context.Context) error {
		p.note("begin")
		<-p.release
		_, err := add.Call(holdfast.ClientFrom(ctx), "a", 1)
		return err
	})
	s := serveApp(t, config, app)
	p.submit(s, "a")
	p.await("begin", 1)
	s.stop()
	livetest.Eventually(t, "the hold", s.gate.hold.HasBegun)
	close(p.release)
	s.ended <- s.end()
	p.expect(serveApp(t, config, app), "a", "server, attempt 1")
	if p.count("begin") != 1 {
		t.Errorf("got %q, want one call", p.events)
	}
}
