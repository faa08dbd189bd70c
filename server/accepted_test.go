//go:build integration

package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: no limit and no shutdown discards work that a server has accepted.

// repeatAtOnce calls a function with each number below a count, from several goroutines.
func repeatAtOnce(t *testing.T, count int, do func(n int) error) {
	const callers = 50
	var all sync.WaitGroup
	for first := range callers {
		all.Go(func() {
			for n := first; n < count; n += callers {
				if err := do(n); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
}

func TestEndpointGetsAWholeBurst(t *testing.T) {
	fulltest.Slow(t, "posts thousands of entries")
	const count = 2000
	var received atomic.Int64
	appended := make(chan struct{})
	s, url := startWithReceiver(t, Config{}, func(http.ResponseWriter, *http.Request) {
		<-appended
		received.Add(1)
	})
	c := s.Client().With(t.Context())
	if err := customerFeed.SetEndpoint(c, "k", holdfast.Endpoint{URL: url}); err != nil {
		t.Fatal(err)
	}
	repeatAtOnce(t, count, func(n int) error {
		_, err := customerFeed.Submit(s.Client().With(t.Context()), "k", n)
		return err
	})
	close(appended)
	s.answerWith("feeds/customer/k/endpoints", `"lag":0,"missed":0`)
	if s.answerWith("feeds/customer/k/endpoints", `"entries":1000,`); received.Load() < count {
		t.Errorf("got %d entries, want %d", received.Load(), count)
	}
}

func TestOverviewShowsMissedEntries(t *testing.T) {
	receiver := livetest.NewUnstartedServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusGone) }))
	receiver.Start()
	t.Cleanup(receiver.Close)
	config := memoryConfig(t)
	config.App, config.AllowedEndpoints = holdfast.NewApp("shop", customerFeed.Options(holdfast.FeedOptions{For: 50 * time.Millisecond})), []string{receiver.URL}
	s := startServer(t, config).waitReady()
	defer endAll(t, s)
	s.addTenants(0, 2, receiver.URL)
	s.answerWith("overview", `"endpoints_off":{"customer":2},"entries_missed":{"customer":2}`)
	s.says("POST", "/v1/feeds/customer/0/endpoints/default/resume", "", 200, `"missed":1`)
	for range 3 {
		s.says("POST", "/v1/feeds/customer/1", "7", 200, "id")
	}
	s.answerWith("overview", `"endpoints_off":{"customer":1},"entries_missed":{"customer":4}`)
	s.says("GET", "/metrics", "", 200, `holdfast_feed_missed_entries_total{feed="customer"} 5`)
	s.says("GET", "/ui/stuck", "", 200, "has trimmed 4 entries before their delivery")
	s.says("GET", "/v1/feeds/customer?state=missed", "", 200, `{"keys":[{"key":"1",`)
	s.says("POST", "/v1/feeds/customer/1/endpoints/default/resume", "", 200, `"missed":4`)
	if _, overview := s.ask("GET", "/v1/overview", ""); strings.Contains(overview, "entries_missed") {
		t.Errorf("got %s, want no missed entries after the resume", overview)
	}
}

func TestOverviewShowsFailingAndPausedEndpoints(t *testing.T) {
	var works atomic.Bool
	s, url := startWithReceiver(t, Config{}, func(w http.ResponseWriter, _ *http.Request) {
		if !works.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	s.addTenants(0, 3, url)
	s.answerWith("overview", `"endpoints_failing":{"customer":3}`)
	s.says("POST", "/v1/feeds/customer/1/endpoints/default/pause", "", 200, "paused")
	s.answerWith("overview", `"endpoints_failing":{"customer":2},"endpoints_paused":{"customer":1}`)
	s.says("GET", "/ui/stuck", "", 200, "has 2 failing endpoints")
	s.says("GET", "/ui/", "", 200, "has 1 paused endpoint")
	works.Store(true)
	for key := range 3 {
		s.says("POST", fmt.Sprint("/v1/feeds/customer/", key, "/endpoints/default/resume"), "", 200, "active")
	}
	livetest.Eventually(t, "the overview has no endpoints", func() bool {
		_, overview := s.ask("GET", "/v1/overview", "")
		return !strings.Contains(overview, "endpoints_")
	})
}

func TestEachFailedMessageStaysADeadLetter(t *testing.T) {
	fulltest.Slow(t, "sends thousands of messages")
	const count = 3000
	config := Config{DataDir: t.TempDir(), Partitions: 1}
	s := startServer(t, config).waitReady()
	repeatAtOnce(t, count, func(n int) error {
		_, err := add.Submit(s.Client().With(t.Context()), fmt.Sprint(n%2), 1001)
		return err
	})
	s.answerWith("dead-letters?kind=tally&limit=1", `"total":3000`)
	endAll(t, s)
	s = startServer(t, config).waitReady()
	defer endAll(t, s)
	s.answerWith("dead-letters?kind=tally&limit=1", `"total":3000`)
	s.answerWith("overview", `"count":3000`)
	s.says("POST", "/v1/erase/tally/0", "", 200, "")
	s.answerWith("dead-letters?kind=tally&limit=1", `"total":1500`)
	s.says("POST", "/v1/bulk/dead-letters/discard?kind=tally&until=0s", "", 200, "1500")
	s.answerWith("dead-letters", `"dead_letters":[]`)
}

func TestShutdownLetsAFollowerCatchUp(t *testing.T) {
	fulltest.Slow(t, "follows a server in real time")
	var log livetest.Buffer
	s := startServer(t, Config{DataDir: t.TempDir(), Partitions: 2, ShutdownTimeout: time.Minute, Logger: slog.New(slog.NewTextHandler(&log, nil))}).waitReady()
	var slow atomic.Bool
	to := backup.Location{Name: t.TempDir()}
	follower := backup.New(backup.Config{To: to, Follow: true, Server: func(ctx context.Context, method, path string) (io.ReadCloser, error) {
		if slow.Load() && strings.Contains(path, "/log?") {
			livetest.Wait(func() bool { return strings.Contains(log.String(), "shutting down") })
		}
		request, err := http.NewRequestWithContext(ctx, method, "http://"+s.Addr()+path, nil)
		if err != nil {
			return nil, err
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return nil, err
		}
		if response.StatusCode/100 != 2 {
			return nil, errors.Join(errors.New(response.Status), response.Body.Close())
		}
		return response.Body, nil
	}})
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- follower.Run(ctx) }()
	livetest.Eventually(t, "the first copy", func() bool { return !follower.Progress().Until.IsZero() })
	slow.Store(true)
	s.expect("POST", "/v1/entities/tally/a/add", "7", http.StatusOK, "")
	endAll(t, s)
	stop()
	if err := <-ended; err != nil || strings.Contains(log.String(), "has not confirmed") {
		t.Fatalf("got %v and the log\n%s\nwant a follower that has confirmed everything", err, &log)
	}
	second := startServer(t, Config{DataDir: to.Name}).waitReady()
	defer endAll(t, second)
	second.says("GET", "/v1/entities/tally/a", "", http.StatusOK, `"N":7`)
}
