//go:build integration && unix

package teams

import (
	"context"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync"
)

// fault replaces the work of a gateway.
type fault func(w http.ResponseWriter, r *http.Request, callee http.Handler)

// answer returns a fault that lets no request pass.
func answer(status int, body string) fault {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		io.WriteString(w, body)
	}
}

// gateway is a reverse proxy before a callee. It passes upgrades, so real processes use the binary connection.
type gateway struct {
	callee http.Handler

	mu      sync.Mutex
	fault   fault
	current context.Context // ends with the next change
	change  func()
}

func newGateway(address string, transport http.RoundTripper) *gateway {
	g := &gateway{callee: &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: address}) },
		Transport: transport,
		ErrorLog:  log.New(io.Discard, "", 0),
	}}
	g.current, g.change = context.WithCancel(context.Background())
	return g
}

// set begins a fault, or ends it with nil. It interrupts all requests and connections, so that none escapes the change.
func (g *gateway) set(f fault) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.fault = f
	g.change()
	g.current, g.change = context.WithCancel(context.Background())
}

func (g *gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	g.mu.Lock()
	f, current := g.fault, g.current
	g.mu.Unlock()

	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(current, cancel)()
	if f != nil {
		f(w, r.WithContext(ctx), g.callee)
		return
	}
	g.callee.ServeHTTP(w, r.WithContext(ctx))
}
