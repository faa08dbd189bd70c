//go:build integration

package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/msg/clientwire"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: the binary connection of Dial keeps the rules of HTTP. Method: real servers; the other tests that
// dial use it, too.

func dial(t *testing.T, address string, options ...client.HTTPOption) *holdfast.Client {
	c := holdfast.Dial(address, options...)
	t.Cleanup(func() { c.Conn().(io.Closer).Close() })
	return c
}

// dialed is dial for a client that has its binary connection, however slow the upgrade was.
func (r *runningServer) dialed(t *testing.T, options ...client.HTTPOption) *holdfast.Client {
	c, before := dial(t, r.Addr(), options...), r.metrics.connections()
	livetest.Eventually(t, "the client has upgraded", func() bool {
		_, _ = c.Conn().Invoke(t.Context(), client.Request{Operation: client.Exists, Kind: "book", Key: "a"})
		return r.metrics.connections() > before
	})
	return c
}

func TestCallersShareOneConnectionAndCountAsHTTP(t *testing.T) {
	t.Parallel()
	s := startServer(t, memoryConfig(t)).waitReady()
	c := s.dialed(t).With(t.Context())
	var callers sync.WaitGroup
	for i := range 50 {
		callers.Go(func() {
			for want := int64(i); want <= 4*int64(i) && i > 0; want += int64(i) {
				if got, err := add.Call(c, fmt.Sprint(i), int64(i)); got != want {
					t.Errorf("caller %d got %d, %v, want %d", i, got, err, want)
				}
			}
		})
	}
	callers.Wait()
	if _, err := add.Call(c, "a", 1001); !errors.Is(err, errTooMuch) {
		t.Errorf("got %v, want too_much", err)
	}
	_, metrics := s.ask("GET", "/metrics", "")
	for _, want := range []string{
		"holdfast_client_connections 1\n", `holdfast_http_requests_total{route="call",status="200"} 196`, `holdfast_http_requests_total{route="call",status="409"} 1`,
		`holdfast_request_duration_seconds_count{operation="call"} 197`, `holdfast_request_errors_total{code="too_much"} 1`,
	} {
		if !strings.Contains(metrics, want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
	endAll(t, s)
}

func TestDialUsesHTTPWhereEachRequestMustBeSeen(t *testing.T) {
	t.Parallel()
	config, proxied := memoryConfig(t), memoryConfig(t)
	config.OnlyHTTP = true
	proxied.Access.Insecure = true
	s, only := startServer(t, proxied).waitReady(), startServer(t, config).waitReady()
	proxy := httptest.NewServer(httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.Addr()})) // it passes upgrades
	defer proxy.Close()
	mounted := httptest.NewServer(s.Handler())
	defer mounted.Close()
	for name, address := range map[string]string{"proxy": proxy.URL, "Handler": mounted.URL, "OnlyHTTP": only.Addr()} {
		if n, err := add.Call(dial(t, address).With(t.Context()), name, 2); n != 2 || s.metrics.connections()+only.metrics.connections() > 0 {
			t.Errorf("%s: got %d, %v, or a binary connection", name, n, err)
		}
	}
	endAll(t, s, only)
}

func TestOpenConnectionKeepsToLimitsAndEndsWithItsToken(t *testing.T) {
	t.Parallel()
	site := accesstest.NewSite(t)
	s := serveGuests(t, site, memoryConfig(t))
	token, err := access.AddToken(site.Tokens, access.Entry{Name: "ada", Grant: access.Grant{Role: access.Call, Only: []string{"book/sign"}, Prefix: "a"}})
	if err != nil {
		t.Fatal(err)
	}
	ada := s.dialed(t, client.WithTLS(site.ClientTLS()), client.WithToken(token))
	for _, r := range []client.Request{
		{Kind: "book", Key: "b", Handler: "sign"}, {Kind: "book", Key: "a", Handler: "other"}, {Operation: client.Delete, Kind: "book", Key: "ab"},
	} {
		_, err := ada.Conn().Invoke(t.Context(), r)
		if e, _ := errors.AsType[*client.Error](err); e == nil || e.Code != "denied" || !strings.Contains(site.Audit(), "/book/"+r.Key) {
			t.Errorf("%+v: got %v, want a refusal, also in %s", r, err, site.Audit())
		}
	}
	if got, err := signBook.Call(ada.With(t.Context()), "a", holdfast.None); got != "ada" {
		t.Errorf("got %q, %v, want ada", got, err)
	}
	site.Revoke("ada")
	if got, err := signBook.Call(ada.With(t.Context()), "a", holdfast.None); !errors.Is(err, holdfast.ErrUnauthenticated) {
		t.Errorf("got %q, %v right after the revocation, want unauthenticated", got, err)
	}
	livetest.Eventually(t, "the connection has ended", func() bool { return s.metrics.connections() == 0 })
}

func TestCallOnAConnectionIsConcealedAndCanBeLeftAndDelaysAShutdown(t *testing.T) {
	t.Parallel()
	entered, release, config := make(chan struct{}), make(chan struct{}), memoryConfig(t)
	config.VerboseErrors, config.App = new(false), holdfast.NewApp("tally", add.Handle(func(_ *holdfast.UpdateContext[tally], n int64) (int64, error) {
		if n == 0 {
			return 0, errors.New("the password")
		}
		entered <- struct{}{}
		<-release
		return n, nil
	}), get.Handle(holdfast.NoInput(func(*holdfast.ReadContext[tally]) (int64, error) { return 0, nil })))
	s := startServer(t, config).waitReady()
	c := s.dialed(t)
	if _, err := add.Call(c.With(t.Context()), "a", 0); err == nil || !strings.Contains(err.Error(), "error_id") {
		t.Errorf("got %v, want a concealed error", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-entered; cancel() }()
	if _, err := add.Call(c.With(ctx), "a", 1); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the error of the context", err)
	}
	livetest.Eventually(t, "the server has stopped waiting", func() bool { return s.gate.inside.Load() == 0 })
	release <- struct{}{}
	go func() {
		<-entered
		s.stop()
		livetest.Wait(func() bool { return phase(s.gate.phase.Load()) == phaseClosing })
		close(release)
	}()
	if n, err := add.Call(c.With(t.Context()), "a", 2); n != 2 {
		t.Errorf("got %d, %v during the shutdown, want 2", n, err)
	}
	if err := s.wait(); err != nil || s.metrics.connections() != 0 {
		t.Errorf("Run returned %v with %v connections", err, s.metrics.connections())
	}
}

func TestClientOfAClusterCallsTheOwnersAndOutlastsThem(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	config := Config{Cluster: database.ForTest(t).URL(), Partitions: 4, Groups: 2}
	first, second := startServer(t, config).waitReady(), startServer(t, config).waitReady()
	c, rounds := first.dialed(t).With(t.Context()), int64(0)
	round := func() {
		rounds++
		for key := range 8 {
			if n, err := add.Call(c, fmt.Sprint(key), 1); n != rounds {
				t.Fatalf("key %d: got %d, %v, want %d", key, n, err, rounds)
			}
		}
	}
	livetest.Eventually(t, "the second node gets calls from the client", func() bool {
		round()
		_, metrics := second.ask("GET", "/metrics", "")
		return strings.Contains(metrics, `holdfast_http_requests_total{route="call",status="200"}`)
	})
	for second.stop(); len(second.ended) == 0; {
		round()
	}
	round()
	endAll(t, second, first)
}

func TestClientsLearnOnlyOwnersWithTheVersionOfTheirNode(t *testing.T) {
	self, same, older := host.NodeID{1}, host.NodeID{2}, host.NodeID{3}
	got := directOwners(host.Directory{
		Nodes:  []host.Node{{ID: self, URL: "a", Version: "2"}, {ID: same, URL: "b", Version: "2"}, {ID: older, URL: "c", Version: "1"}},
		Groups: []host.Ownership{{Owner: self}, {Owner: same}, {Owner: older}, {}},
	}, self)
	if want := []clientwire.Node{{}, {ID: same.String(), URL: "b"}, {}, {}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
