package sidecar_test

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: an application needs no route for its health, and a port without an application still gets no callback.

func asksHealth(r *http.Request) bool {
	return r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "/health")
}

func onlyService(c *sidecar.Config) { c.Types = nil }

// throwing returns an application that closes the connection of some requests, and answers 1 to others.
func throwing(throws func(*http.Request) bool) *app {
	return &app{
		methods: map[string]method{"one": func(*call) any { return 1 }},
		service: func(w http.ResponseWriter, r *http.Request) {
			if throws(r) {
				breakOff()
			}
			answer(w, 1)
		},
	}
}

// wantServed checks that an application gets a call and is ready, with and without a command.
func wantServed(t *testing.T, types []string, path string, throws func(*http.Request) bool) {
	t.Parallel()
	for _, mode := range []struct{ detached, h2c bool }{{false, false}, {true, false}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", mode), func(t *testing.T) {
			t.Parallel()
			p := newRig(t, server.KARConfig{}).join(throwing(throws), distrust, func(c *sidecar.Config) {
				c.Types = types
				c.Detached = mode.detached
				c.H2C = mode.h2c
			})
			want(t, p.ask(http.MethodPost, path, "[]"), 200, actorJSON, value(1))
			livetest.Eventually(t, "the sidecar is ready", func() bool { return p.side.Ready() == nil })
		})
	}
}

func hasUnknownPath(r *http.Request) bool { return r.URL.Path != "/one" }

func TestActorsNeedNoHealthRoute(t *testing.T) {
	wantServed(t, []string{"A"}, callOfMethod, hasUnknownPath)
}

func TestServiceGetsNoQuestionThatCouldWrite(t *testing.T) {
	wantServed(t, nil, callOfService, func(r *http.Request) bool {
		if hasUnknownPath(r) && !asksHealth(r) {
			t.Errorf("got %s %s, want only the call and the health", r.Method, r.URL)
		}
		return false
	})
}

func TestCommandWithABareServerIsNotAskedForItsHealth(t *testing.T) {
	t.Parallel()
	a := throwing(func(r *http.Request) bool {
		if hasUnknownPath(r) {
			t.Error("got a request for the health, which may end a program in Node")
		}
		return false
	})
	r := newRig(t, server.KARConfig{})
	want(t, r.join(a, distrust, onlyService).ask(http.MethodPost, callOfService, "[]"), 200, actorJSON, value(1))
	want(t, r.join(a, distrust).invoke("x", "one", "[]"), 200, actorJSON, value(1))
}

func TestForwarderWithoutItsApplicationGetsNoCallback(t *testing.T) {
	t.Parallel()
	for path, types := range map[string][]string{callOfMethod: {"A"}, callOfService: nil} {
		const closes = 12 // several rounds of questions
		var connections atomic.Int64
		behind := &process{t: t, app: throwing(asksHealth)}
		web := livetest.NewUnstartedServer(t, behind)
		web.Config.ConnState = func(conn net.Conn, state http.ConnState) {
			if state == http.StateNew && connections.Add(1) <= closes {
				_ = conn.Close()
			}
		}
		web.Start()
		t.Cleanup(web.Close)
		p := newRig(t, server.KARConfig{}).join(behind.app, distrust, func(c *sidecar.Config) {
			c.Types = types
			c.Application = web.Listener.Addr().String()
		})
		want(t, p.ask(http.MethodPost, path, "[]"), 200, actorJSON, value(1))
	}
}
