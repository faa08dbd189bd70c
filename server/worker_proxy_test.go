//go:build integration && unix

package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/node/session"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: workers work behind proxies that drop upgrades. Method: that of worker_test.go, with leases that
// outlast each test.

// dropUpgrades returns a proxy below the path /below that has not started. It gives requests to the
// servers in turn.
func dropUpgrades(t *testing.T, trust *tls.Config, servers ...*runningServer) *httptest.Server {
	var urls []string
	for _, s := range servers {
		urls = append(urls, s.scheme()+s.Addr())
	}
	var turn atomic.Int64
	transport := &http.Transport{TLSClientConfig: trust}
	proxy := httptest.NewUnstartedServer(http.StripPrefix("/below", &httputil.ReverseProxy{
		Transport: transport, ErrorLog: log.New(io.Discard, "", 0),
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host, _ = strings.Cut(urls[int(turn.Add(1))%len(urls)], "://")
			r.Out.Header.Del("Upgrade")
			r.Out.Header.Del("Connection")
			if r.Out.ContentLength > 0 { // see toLeader in package leader
				r.Out.Body = io.NopCloser(io.LimitReader(r.Out.Body, r.Out.ContentLength))
			}
		},
	}))
	t.Cleanup(func() { proxy.Close(); transport.CloseIdleConnections() })
	return proxy
}

func fixedToken(token string) func(context.Context) (string, error) {
	return func(context.Context) (string, error) { return token, nil }
}

func TestPollingWorkerHasTheLoginOfAnUpgrade(t *testing.T) {
	p, site, config := newPress(t), accesstest.NewSite(t), memoryConfig(t)
	config.Access, config.WorkerLease, config.Frontends = Access(site.Config), time.Hour, []Frontend{KAR(KARConfig{})}
	tokens := map[string]string{"w1": site.Token("w1", access.Worker), "w2": site.Token("w2", access.Worker), "c": site.Token("c", access.Call)}
	s := p.serve(config)
	proxy := dropUpgrades(t, site.ClientTLS(), s)
	proxy.TLS = site.ClientTLS("proxy")
	proxy.StartTLS()
	ended := make(chan error, 1)
	go func() {
		ended <- Work(t.Context(), WorkConfig{App: p.app("press", "w1"), Pool: "printers", Server: proxy.URL + "/below",
			TLS: site.ClientTLS(), Token: fixedToken(tokens["w1"]), Logger: s.config.Logger})
	}()
	p.expect(s, "a", "w1 1, attempt 1")
	p.expect(s, "terminate", ".*needs the role operate.*")
	sidecar := session.NewClient(session.ClientConfig{Server: proxy.URL + "/below", Handler: session.Idle{App: "a", Session: "s"},
		Login: login.Login{TLS: site.ClientTLS(), Token: fixedToken(tokens["w2"])}, Logger: s.config.Logger})
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = sidecar.Run(t.Context()) })
	livetest.Eventually(t, "the session of a sidecar", func() bool { return sidecar.Ready() == nil })
	if audit := site.Audit(); !strings.Contains(audit, `"status":101`) || strings.Contains(audit, "POST") {
		t.Errorf("got the audit log %s, want the upgrade and no polls", audit)
	}

	poll := func(name, step string, want int) string {
		r := httptest.NewRequest(http.MethodPost, "https://localhost/v1/session/work", nil)
		r.Header = http.Header{"Holdfast-Poll": {step}, "Authorization": {"Bearer " + tokens[name]}}
		w := httptest.NewRecorder()
		if s.Handler().ServeHTTP(w, r); w.Code != want || want == http.StatusOK && w.Header().Get("Cache-Control") != "no-store" {
			t.Errorf("%s by %q: got %d %s, %v, want %d", step, name, w.Code, w.Body, w.Header(), want)
		}
		return w.Body.String()
	}
	receive := "receive " + poll("w2", "open", http.StatusOK) + " 0"
	for _, step := range []string{"open", receive} {
		poll("", step, http.StatusUnauthorized)
		poll("c", step, http.StatusForbidden)
	}
	poll("w1", receive, http.StatusGone)
	poll("w2", receive, http.StatusOK)

	site.Revoke("w1")
	if err := <-ended; !errors.Is(err, session.ErrRefused) {
		t.Errorf("got %v, want a refused worker", err)
	}
}

func TestWorkerPollsThroughNginxAndItsRestart(t *testing.T) {
	fulltest.Slow(t, "starts nginx")
	t.Parallel()
	p, site, config, listener := newPress(t), accesstest.NewSite(t), memoryConfig(t), livetest.Listen(t)
	config.Access, config.WorkerLease = Access{Tokens: site.Tokens}, time.Hour
	token, operator := site.Token("w1", access.Worker), site.Token("o", access.Operate)
	s := p.serve(config)
	bare := "location / { proxy_pass http://" + s.Addr() + "; }"
	stop := livetest.Nginx(t, listener, bare)
	p.work("w1", WorkConfig{Server: listener.Addr().String(), Token: fixedToken(token), Slots: 4, ShutdownTimeout: time.Millisecond})
	texts := []string{"slow1", "slow2", "slow3"}
	p.submit(s, texts...)
	p.await("begin slow", len(texts))
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "http://localhost/metrics", nil)
	r.Header.Set("Authorization", "Bearer "+operator)
	if s.Handler().ServeHTTP(w, r); !strings.Contains(w.Body.String(), "\nholdfast_polled_connections 1\n") {
		t.Error("the metrics lack the polled connection")
	}
	stop()
	close(p.release)
	livetest.Nginx(t, listener, bare)
	for _, text := range texts {
		if p.expect(s, text, "w1 1, attempt 1"); p.count("begin "+text) != 1 {
			t.Errorf("got %q, want each attempt once", p.events)
		}
	}
}

func TestPayloadsAboveTheLimitOfNginxReachAPollingWorker(t *testing.T) {
	fulltest.Slow(t, "starts nginx")
	app := func() *holdfast.App {
		return holdfast.NewApp("press",
			printPage.Handle(func(_ context.Context, text string) (string, error) { return strings.ToUpper(text), nil }, holdfast.Pool("printers")),
			printJob.Handle(func(ctx *holdfast.WorkflowContext, text string) (string, error) { return printPage.Call(ctx, text) }))
	}
	config, listener := memoryConfig(t), livetest.Listen(t)
	config.App, config.WorkerLease = app(), time.Hour
	config.Access.Insecure = true
	s := startServer(t, config).waitReady()
	defer func() { s.ended <- s.end() }()
	livetest.Nginx(t, listener, "location /below/ { proxy_pass http://"+s.Addr()+"/; }")
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		ended <- Work(ctx, WorkConfig{App: app(), Pool: "printers", Server: "http://" + listener.Addr().String() + "/below", Logger: s.config.Logger})
	}()
	var text strings.Builder
	for n := 0; text.Len() < 3<<19; n++ {
		fmt.Fprint(&text, "page ", n)
	}
	if got, err := printJob.Call(newPress(t).client(s), "large", text.String()); got != strings.ToUpper(text.String()) {
		t.Errorf("got %d bytes and %v, want %d", len(got), err, text.Len())
	}
	if cancel(); <-ended != nil {
		t.Error("the worker has failed")
	}
}

func TestWorkerPollsAFollowerOfReplicas(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	listeners, addresses := []net.Listener{livetest.Listen(t), livetest.Listen(t), livetest.Listen(t)}, []string{}
	for _, l := range listeners {
		addresses = append(addresses, l.Addr().String())
	}
	p, nodes := newPress(t), []*runningServer{}
	for n, l := range listeners {
		nodes = append(nodes, p.serve(Config{DataDir: t.TempDir(), Partitions: 2, Replicas: strings.Join(addresses, ","), Advertise: addresses[n],
			Heartbeat: 200 * time.Millisecond, WorkerLease: time.Minute, ListenForReplicas: func(context.Context, string, string) (net.Listener, error) { return l, nil }}))
	}
	leader := -1
	livetest.Eventually(t, "a leader", func() bool {
		leader = slices.IndexFunc(nodes, func(s *runningServer) bool { return s.hub.Load() != nil })
		return leader >= 0
	})
	followers := slices.Delete(slices.Clone(nodes), leader, leader+1)
	proxy := dropUpgrades(t, nil, followers...)
	proxy.Start()
	p.work("w1", WorkConfig{Server: proxy.URL + "/below", ShutdownTimeout: time.Millisecond})
	p.submit(followers[0], "slow")
	p.await("begin slow", 1)
	nodes[leader].ended <- nodes[leader].end()
	close(p.release)
	p.expect(followers[0], "slow", "w1 1, attempt 1")
}

func TestWorkerFindsTheNodesOfAClusterThroughAProxy(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	p := newPress(t)
	s := p.serve(Config{Cluster: database.ForTest(t).URL(), Groups: 2, Partitions: 2, WorkerLease: time.Minute})
	proxy := dropUpgrades(t, nil, s)
	proxy.Start()
	p.work("w1", WorkConfig{Server: proxy.URL + "/below"})
	p.expect(s, "a", "w1 1, attempt 1")
}
