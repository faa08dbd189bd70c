//go:build integration

package sidecar_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: the sidecar does not take a busy or stopping application for a broken one, or for one of another kind.

// Nothing accepts the connections of the port, as in a blocked event loop.
func TestNoNumberOfTimeoutsMakesABlockedApplicationOneWithoutAnSDK(t *testing.T) {
	t.Parallel()
	for path, types := range map[string][]string{callOfMethod: {"A"}, callOfService: nil} {
		t.Run(path, func(t *testing.T) {
			t.Parallel()
			web := livetest.NewUnstartedServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method != http.MethodHead && !asksHealth(r) {
					t.Errorf("got %s %s, although kar-sdk has no connection", r.Method, r.URL)
				}
				w.Header().Set("X-Powered-By", "Express")
				_, _ = io.WriteString(w, "Peachy Keen!")
			}))
			t.Cleanup(web.Close)
			r := newRig(t, server.KARConfig{})
			p := r.join(throwing(asksHealth), distrust, func(c *sidecar.Config) {
				c.Application = web.Listener.Addr().String()
				c.Detached = true
				c.Types = types
			})
			want(t, p.ask(http.MethodPost, path, "[]", "Pragma: async"), 202, "text/plain", "OK")
			livetest.Eventually(t, "the application is withdrawn", func() bool { return strings.Contains(r.log.String(), "the application is away") })
			web.Start()
			livetest.Eventually(t, "the sidecar asks for a restart", func() bool { return strings.Contains(fmt.Sprint(p.side.Ready()), "kar-sdk has not connected") })
		})
	}
}

func TestApplicationThatIgnoresEachQuestionGetsItsCalls(t *testing.T) {
	t.Parallel()
	web := newPort(t, func(w http.ResponseWriter, r *http.Request) {
		if hasUnknownPath(r) {
			<-r.Context().Done()
		}
		answer(w, 1)
	})
	p := newRig(t, server.KARConfig{}).join(throwing(asksHealth), web.use, onlyService)
	want(t, p.ask(http.MethodPost, callOfService, "[]"), 200, actorJSON, value(1))
}

func TestCommandIsEndedIfItsPortStaysClosedButNotBeforeItOpens(t *testing.T) {
	t.Parallel()
	behind := &process{t: t, app: throwing(asksHealth)}
	web := newPort(t, behind.ServeHTTP)
	web.web.SetKeepAlivesEnabled(false)
	_ = web.listener.Close()
	r := newRig(t, server.KARConfig{})
	p := r.join(behind.app, distrust, func(c *sidecar.Config) {
		c.Application = web.address
		c.StopTime = 100 * time.Millisecond
	})
	isDoomed := func() bool {
		select {
		case <-p.side.Doomed():
			return true
		default:
			return false
		}
	}
	want(t, p.invoke("x", "one", "[]", "Pragma: async"), 202, "text/plain", "OK")
	p.side.AwaitLooks()
	web.open()
	want(t, p.invoke("x", "one", "[]"), 200, actorJSON, value(1))
	if isDoomed() {
		t.Fatal("a command that starts slowly is ended")
	}
	_ = web.listener.Close()
	want(t, p.invoke("x", "one", "[]", "Pragma: async"), 202, "text/plain", "OK")
	livetest.Eventually(t, "the command is ended", isDoomed)
}

func TestTellsWaitWhileTheApplicationIsBlockedButNotWhileItsMethodsWait(t *testing.T) {
	t.Parallel()
	tellBlockedApplication(t, true)
}

func TestNoTellWaitsWithoutOverloadControl(t *testing.T) {
	t.Parallel()
	tellBlockedApplication(t, false)
}

func tellBlockedApplication(t *testing.T, controlled bool) {
	const tells = 50
	blocked, unblock := context.WithCancel(t.Context())
	defer unblock()
	var begun, questions atomic.Int64
	var blocks atomic.Bool
	behind := &process{t: t, app: throwing(asksHealth)}
	behind.app.methods["wait"] = func(*call) any {
		begun.Add(1)
		<-t.Context().Done()
		return nil
	}
	web := newPort(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodHead && blocks.Load() {
			<-blocked.Done()
		}
		questions.Add(1)
		behind.ServeHTTP(w, r)
	})
	p := newRig(t, server.KARConfig{}).join(behind.app, func(c *sidecar.Config) {
		c.Application = web.address
		c.NoOverloadControl = !controlled
	})
	livetest.Eventually(t, "the type is confirmed", func() bool { return questions.Load() > 0 })
	blocks.Store(true)
	for i := range tells {
		want(t, p.invoke(fmt.Sprint(i), "wait", "[]", "Pragma: async"), 202, "text/plain", "OK")
	}
	livetest.Eventually(t, "the sidecar has all tells", func() bool { return p.side.InProgress() == tells })
	want(t, p.invoke("x", "one", "[]"), 200, actorJSON, value(1))
	if controlled {
		if begun.Load() > 4 {
			t.Errorf("got %d tells, want at most 4", begun.Load())
		}
		unblock()
	}
	livetest.Eventually(t, "all tells run together", func() bool { return begun.Load() == tells })
}
