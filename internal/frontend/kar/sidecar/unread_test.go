package sidecar_test

import (
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a request that a web server has given up is sent again if, and only if, its handler cannot have started.
// Method: the first POST gets the bytes that Node 20 sends after its headersTimeout.

const (
	callOfMethod  = "/kar/v1/actor/A/x/call/one"
	callOfService = "/kar/v1/service/svc/call/one"
)

var largeArguments = `["` + strings.Repeat("x", 20_000) + `"]`

// joinTimingOut starts an application with an SDK. A forwarder turns its reset into an orderly close.
func joinTimingOut(r *rig, resets bool) (p *process, posts *atomic.Int64) {
	p, posts = joinAnswering408(r, resets, func(*http.Request) bool { return false })
	p.side.AssumePauses()
	return p, posts
}

// joinAnswering408 gives a bare 408 to the first POST, and to those that again selects.
func joinAnswering408(r *rig, resets bool, again func(*http.Request) bool) (p *process, posts *atomic.Int64) {
	behind := withSDK(r.t)
	posts = new(atomic.Int64)
	web := newPort(r.t, func(w http.ResponseWriter, q *http.Request) {
		if q.Method != http.MethodPost || posts.Add(1) > 1 && !again(q) {
			behind.ServeHTTP(w, q)
			return
		}
		_, _ = io.Copy(io.Discard, q.Body)
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			r.t.Error(err)
			return
		}
		defer conn.Close()
		_, _ = io.WriteString(conn, "HTTP/1.1 408 Request Timeout\r\nConnection: close\r\n\r\n")
		if resets {
			_ = conn.(*net.TCPConn).SetLinger(0)
		}
	})
	return r.join(behind.app, web.use), posts
}

func TestRequestThatTheWebServerHasNotReadIsSentAgain(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		path, body, want string
		resets           bool
	}{
		"method":             {callOfMethod, "[]", value(1), true},
		"behind a forwarder": {callOfMethod, "[]", value(1), false},
		"large arguments":    {callOfMethod, largeArguments, value(1), true},
		"service":            {callOfService, "[]", "Peachy Keen!", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, posts := joinTimingOut(newRig(t, server.KARConfig{}), c.resets)
			want(t, p.ask(http.MethodPost, c.path, c.body), 200, "", c.want)
			if got := posts.Load(); got != 2 {
				t.Errorf("got %d requests, want 2", got)
			}
		})
	}
}

func TestServiceThatMayHaveStartedIsNotCalledAgainAndTheLogNamesTheSetting(t *testing.T) {
	t.Parallel()
	r := newRig(t, server.KARConfig{})
	p, posts := joinTimingOut(r, true)
	want(t, p.ask(http.MethodPost, callOfService, largeArguments, "Pragma: async"), 202, "text/plain", "OK")
	livetest.Eventually(t, "the log names the setting", func() bool { return strings.Contains(r.log.String(), "headersTimeout") })
	if posts.Load() != 1 || p.side.Unanswered() != 1 {
		t.Errorf("got %d requests and %d unanswered callbacks, want 1 and 1", posts.Load(), p.side.Unanswered())
	}
}

func TestHandlerMayAnswer408(t *testing.T) {
	t.Parallel()
	a := &app{service: func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close")
		w.WriteHeader(http.StatusRequestTimeout)
	}}
	p := newRig(t, server.KARConfig{}).join(a, distrust, onlyService)
	want(t, p.ask(http.MethodPost, callOfService, "[]"), 408, "", "")
}

func isFirstAttempt(r *http.Request) bool { return r.Header.Get("X-Holdfast-Attempt") == "1" }

func TestQuickBare408IsAnAnswer(t *testing.T) {
	t.Parallel()
	p, _ := joinAnswering408(newRig(t, server.KARConfig{}), false, isFirstAttempt)
	want(t, p.ask(http.MethodPost, callOfService, "[]"), 408, "", "")
}

func TestRepeatsOfAnUnreadRequestAreBoundedAndLogged(t *testing.T) {
	t.Parallel()
	r := newRig(t, server.KARConfig{})
	p, posts := joinAnswering408(r, false, isFirstAttempt)
	p.side.AssumePauses()
	want(t, p.ask(http.MethodPost, callOfService, "[]"), 200, "", "Peachy Keen!")
	if posts.Load() != 4 || !strings.Contains(r.log.String(), "a callback is repeated") {
		t.Errorf("got %d requests and the log %s, want 3 in the first attempt, 1 in the second, and an error", posts.Load(), r.log.String())
	}
}
