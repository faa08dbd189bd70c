//go:build integration

package server

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// The clocks are hours apart, so a duration that is judged by another clock ends at once, or not within the test.
func TestDurationsHaveTheSameLengthThroughEveryMember(t *testing.T) {
	onEachStorage(t, func(t *testing.T, _ *database.Schema, configs []Config) {
		for i := range configs {
			configs[i] = new(clockRig).configure(configs[i])
		}
		servers := startAll(t, configs)
		for round := range servers { // each member is the furthest ahead once
			servers[round].clock.Raise(servers[round].clock.Wall().Add(time.Duration(round+1) * wrongHours))
			livetest.Eventually(t, "the nodes of a cluster agree, so that no jump cuts a timeout short", func() bool {
				isBehind := func(s *runningServer) bool { return servers[round].clock.Ahead()-s.clock.Ahead() > time.Hour }
				return configs[0].Cluster == "" || !slices.ContainsFunc(servers, isBehind)
			})
			for i, s := range servers {
				wantDurationsThrough(t, s.Server, fmt.Sprint(round, "-", i))
			}
			wantRetriesToMatch(t, servers, fmt.Sprint("retried", round))
		}
		endAll(t, servers...)
	})
}

// wantDurationsThrough uses several keys, so that other members own some of them.
func wantDurationsThrough(t *testing.T, s *Server, prefix string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	port := httptest.NewServer(s.Handler())
	defer port.Close()
	remote := holdfast.NewClient(client.HTTP(port.URL))
	for n, c := range []*holdfast.Client{s.Client(), remote, s.Client(), remote} {
		key := fmt.Sprint(prefix, "-", n)
		wantTimeToPass(t, s, key)
		sent, err := add.Submit(c.With(ctx), key, 1, holdfast.After(time.Millisecond), holdfast.Deadline(time.Now().Add(time.Minute)))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := sent.Await(c.With(ctx)); got != 3 || err != nil {
			t.Errorf("a short delay at %s: got %d, %v, want 3", key, got, err)
		}
	}
}

func wantRetriesToMatch(t *testing.T, servers []*runningServer, key string) {
	t.Helper()
	receipts := map[string]bool{}
	for _, s := range servers {
		w := httptest.NewRecorder()
		request := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://localhost/v1/entities/tally/"+key+"/add/send?delay=1h", strings.NewReader("1"))
		request.Header.Set("Idempotency-Key", key)
		livetest.Direct(s.Handler()).ServeHTTP(w, request)
		receipts[w.Body.String()] = true
		if w.Code != http.StatusAccepted || len(receipts) != 1 {
			t.Errorf("got status %d and the responses %v, want one invocation", w.Code, receipts)
		}
	}
}
