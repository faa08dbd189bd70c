package sidecar_test

import (
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: only the end of an application ends a callback without an answer, and a proxy's answer is none.
// Method: the test is the supervisor, and opens and closes the port of a detached application.

// port is a server before an application, whose listener can close while its requests go on.
type port struct {
	t        *testing.T
	address  string
	web      *http.Server
	listener net.Listener
}

func newPort(t *testing.T, handler http.HandlerFunc) *port {
	p := &port{t: t, address: livetest.FreeAddress(t), web: &http.Server{Handler: handler, ReadHeaderTimeout: patience}}
	t.Cleanup(func() { _ = p.web.Close() })
	p.open()
	return p
}

func (p *port) open() {
	listener, err := new(net.ListenConfig).Listen(p.t.Context(), "tcp", p.address)
	if err != nil {
		p.t.Fatal(err)
	}
	p.listener = listener
	go func() { _ = p.web.Serve(listener) }()
}

func (p *port) use(c *sidecar.Config) {
	c.Application, c.Detached, c.TrustClosed = p.address, true, false
}

// broken is a detached application whose first call has got no answer.
type broken struct {
	*process
	rig      *rig
	port     *port
	attempts atomic.Int64
	answer   <-chan response
	other    *gate // of the method "other", which then breaks off too
}

// breakCall runs during before the connection of the first attempt closes.
func breakCall(t *testing.T, config server.KARConfig, probes bool, during func(*broken)) *broken {
	fulltest.Slow(t, "waits for several looks at the application")
	t.Parallel()
	b, g := &broken{rig: newRig(t, config), other: newGate()}, newGate()
	a := &app{methods: map[string]method{
		"break": func(*call) any {
			if b.attempts.Add(1) > 1 {
				return 1
			}
			g.pass()
			return breakOff()
		},
		"other": func(*call) any {
			if isOpen(b.other) {
				return 2
			}
			b.other.pass()
			return breakOff()
		},
	}}
	b.port = newPort(t, (&process{t: t, app: a}).ServeHTTP)
	front := b.rig.join(&app{}, func(c *sidecar.Config) { c.Types = nil })
	b.process = b.rig.join(a, b.port.use, func(c *sidecar.Config) { c.Probes = probes })
	if probes {
		b.probe(sidecar.StartedPath, 200)
	}
	b.answer = later(func() response { return front.invoke("x", "break", "[]") })
	g.wait(t)
	during(b)
	close(g.open)
	livetest.Eventually(t, "the callback counts as unanswered, or is retried", func() bool {
		return strings.Contains(b.rig.log.String(), "may still run") || b.attempts.Load() > 1
	})
	return b
}

func isOpen(g *gate) bool {
	select {
	case <-g.open:
		return true
	default:
		return false
	}
}

func (b *broken) probe(path string, status int) {
	b.t.Helper()
	if got := b.ask(http.MethodGet, path, ""); got.status != status {
		b.t.Fatalf("%s: got %v, want %d", path, got, status)
	}
}

// wantWaiting fails unless some callbacks still wait after each could look at the application a few times.
func (b *broken) wantWaiting(callbacks int64) {
	b.t.Helper()
	b.side.AwaitLooks()
	if got := b.side.Unanswered(); got != callbacks || b.attempts.Load() != 1 || strings.Contains(b.rig.log.String(), "the session has ended") {
		b.t.Fatalf("got %d waiting callbacks and %d attempts, want %d and 1, in the first session", got, b.attempts.Load(), callbacks)
	}
}

func TestPortThatClosesAtOnceIsNoCrashWhileAnotherConnectionStaysOpen(t *testing.T) {
	for name, stops := range map[string]bool{"serving": false, "stopping": true} {
		t.Run(name, func(t *testing.T) {
			var other <-chan response
			b := breakCall(t, server.KARConfig{}, false, func(b *broken) {
				other = later(func() response { return b.invoke("y", "other", "[]") })
				b.other.wait(t)
				if err := b.port.listener.Close(); err != nil {
					t.Fatal(err)
				}
				if stops {
					b.side.Drain(t.Context())
				}
			})
			b.wantWaiting(1)
			b.port.open()
			want(t, <-b.answer, 200, actorJSON, value(1))
			close(b.other.open)
			livetest.Eventually(t, "the other callback waits", func() bool { return b.side.Unanswered() == 1 })
			b.side.Stopped()
			want(t, <-other, 200, actorJSON, value(2))
		})
	}
}

// withSDK answers for the health of an application as KAR's SDKs do.
func withSDK(t *testing.T) *process {
	return &process{t: t, app: &app{
		methods: map[string]method{"one": func(*call) any { return 1 }},
		service: func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "Peachy Keen!") },
	}}
}

func TestProxysAnswerToAnyCallbackOfAnActorIsNone(t *testing.T) {
	t.Parallel()
	for _, verb := range []string{http.MethodGet, http.MethodPost, http.MethodDelete} {
		t.Run(verb, func(t *testing.T) {
			t.Parallel()
			behind := withSDK(t)
			proxy := newPort(t, func(w http.ResponseWriter, r *http.Request) {
				if r.Method == verb && strings.Contains(r.URL.Path, "/A/x") {
					w.WriteHeader(http.StatusGatewayTimeout)
					return
				}
				behind.ServeHTTP(w, r)
			})
			p := newRig(t, server.KARConfig{}).join(behind.app, proxy.use)
			if verb == http.MethodDelete {
				want(t, p.invoke("x", "one", "[]"), 200, actorJSON, value(1))
				p.side.Evict(remote.Eviction{Actor: remote.Target{App: "app", Type: "A", ID: "x"}})
			} else {
				want(t, p.invoke("x", "one", "[]", "Pragma: async"), 202, "text/plain", "OK")
			}
			livetest.Eventually(t, "the callback counts as unanswered", func() bool { return p.side.Unanswered() == 1 })
		})
	}
}

func TestProxyThatIsUpBeforeItsApplicationGetsNoCallbackAndHidesNoSDK(t *testing.T) {
	t.Parallel()
	for name, detached := range map[string]bool{"detached": true, "command": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var up atomic.Bool
			var refused atomic.Int64
			behind := withSDK(t)
			proxy := newPort(t, func(w http.ResponseWriter, r *http.Request) {
				if !up.Load() || strings.HasSuffix(r.URL.Path, "/slow") {
					refused.Add(1)
					w.WriteHeader(http.StatusBadGateway)
					return
				}
				behind.ServeHTTP(w, r)
			})
			p := newRig(t, server.KARConfig{}).join(behind.app, proxy.use, func(c *sidecar.Config) { c.Detached = detached })
			got := later(func() response { return p.invoke("x", "one", "[]") })
			livetest.Eventually(t, "the sidecar asks again and again", func() bool { return refused.Load() > 6 || len(got) > 0 })
			up.Store(true)
			want(t, <-got, 200, actorJSON, value(1))
			want(t, p.invoke("x", "slow", "[]", "Pragma: async"), 202, "text/plain", "OK")
			livetest.Eventually(t, "the callback counts as unanswered", func() bool { return p.side.Unanswered() == 1 })
		})
	}
}

func writePage(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/html")
	_, _ = io.WriteString(w, "\n<html>We will be back soon</html>")
}

func TestPageInPlaceOfTheHealthHidesNoSDK(t *testing.T) {
	t.Parallel()
	for name, detached := range map[string]bool{"detached": true, "command": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var up, asked atomic.Bool
			behind := withSDK(t)
			proxy := newPort(t, func(w http.ResponseWriter, r *http.Request) {
				switch {
				case !up.Load():
					writePage(w)
					asked.CompareAndSwap(false, strings.HasSuffix(r.URL.Path, "/health"))
				case strings.HasSuffix(r.URL.Path, "/slow"):
					w.WriteHeader(http.StatusBadGateway)
				default:
					behind.ServeHTTP(w, r)
				}
			})
			p := newRig(t, server.KARConfig{}).join(behind.app, proxy.use, func(c *sidecar.Config) { c.Detached = detached })
			livetest.Eventually(t, "the health is a page", asked.Load)
			up.Store(true)
			want(t, p.invoke("x", "slow", "[]", "Pragma: async"), 202, "text/plain", "OK")
			livetest.Eventually(t, "the callback counts as unanswered", func() bool { return p.side.Unanswered() == 1 })
		})
	}
}

func TestPageForEveryPathIsNoAnswerOfAnActor(t *testing.T) {
	t.Parallel()
	proxy := newPort(t, func(w http.ResponseWriter, _ *http.Request) { writePage(w) })
	p := newRig(t, server.KARConfig{}).join(&app{}, proxy.use)
	want(t, p.invoke("x", "one", "[]", "Pragma: async"), 202, "text/plain", "OK")
	livetest.Eventually(t, "the callback counts as unanswered", func() bool { return p.side.Unanswered() == 1 })
}

func TestApplicationWithoutAnSDKMayHaveOnePageForUnknownPaths(t *testing.T) {
	t.Parallel()
	a := &app{
		methods: map[string]method{
			"one":    func(*call) any { return 1 },
			"render": func(*call) any { return raw{200, "text/html", "<html>1</html>"} },
		},
		service: func(w http.ResponseWriter, _ *http.Request) { writePage(w) },
	}
	p := newRig(t, server.KARConfig{}).join(a, distrust, detach)
	want(t, p.invoke("x", "one", "[]"), 200, actorJSON, value(1))
	want(t, p.invoke("x", "render", "[]"), 200, "text/html", "<html>1</html>")
	want(t, p.ask(http.MethodGet, "/kar/v1/service/svc/call/any", ""), 200, "text/html", "<html>We will be back soon</html>")
}

func TestApplicationWithoutAnSDKMayAnswerAsAProxyDoes(t *testing.T) {
	t.Parallel()
	a := &app{
		methods: map[string]method{"busy": func(*call) any { return raw{503, "text/plain", "busy"} }},
		service: func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) },
	}
	p := newRig(t, server.KARConfig{}).join(a, distrust, func(c *sidecar.Config) { c.Detached = true })
	want(t, p.invoke("x", "busy", "[]"), 503, "text/plain", "busy")
	want(t, p.ask(http.MethodGet, "/kar/v1/service/svc/call/any", ""), 502, "", "")
}
