package server_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"runtime"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// The guide and the chart advise these metrics for an autoscaler.
func TestMetricsForAnAutoscalerRiseInOverloadAndFallAfterIt(t *testing.T) {
	fulltest.Slow(t, "keeps a processor busy")
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // so that the load is too much on any machine
	advised := []string{"holdfast_overload_held_calls", "holdfast_overload_held_attempts"}

	overload, end := context.WithCancel(t.Context())
	defer end()
	seal, digest := holdfast.NewWorkflow[int, byte]("seal"), holdfast.NewActivity[int, byte]("digest")
	app := holdfast.NewApp("notary",
		seal.Handle(func(ctx *holdfast.WorkflowContext, rounds int) (byte, error) { return digest.Call(ctx, rounds) }),
		digest.Handle(func(_ context.Context, rounds int) (byte, error) {
			var sum [sha256.Size]byte
			for n := 0; n < rounds && overload.Err() == nil; n++ {
				sum = sha256.Sum256(sum[:])
			}
			return sum[0], nil
		}))
	s, err := server.New(server.Config{App: app, DataDir: t.TempDir(), Partitions: 2, Listen: server.ListenOff, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	livetest.Serve(t, s)
	isPositive := func(metric string) bool {
		w := httptest.NewRecorder()
		livetest.Direct(s.Handler()).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/metrics", nil))
		return regexp.MustCompile(metric + `\{.*\} [1-9]`).Match(w.Body.Bytes())
	}

	var callers sync.WaitGroup
	for caller := range 300 {
		callers.Go(func() {
			for n := 0; overload.Err() == nil; n++ {
				_, _ = seal.Call(s.Client().With(overload), fmt.Sprint(caller, "-", n), 100_000) // the server may shed it
			}
		})
	}
	for _, metric := range advised {
		livetest.Eventually(t, metric+" rises", func() bool { return isPositive(metric) })
	}

	end()
	callers.Wait()
	for _, metric := range advised {
		livetest.Eventually(t, metric+" falls to 0", func() bool { return !isPositive(metric) })
	}
}
