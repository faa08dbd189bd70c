package sidecar_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a sidecar that stops leaves no running method to its retry before its time is up, and holds up no other work.

func detach(c *sidecar.Config) { c.Detached = true }

// stop ends a sidecar as kar run does at SIGTERM.
func (p *process) stop(ctx context.Context) <-chan response {
	now, cancel := context.WithCancel(ctx)
	cancel()
	p.side.Dismiss(now)
	return later(func() response {
		p.side.Drain(ctx)
		p.side.Linger(ctx)
		p.end()
		return response{}
	})
}

// slowCall is a call whose first attempt waits in the process old, while another process could make the next.
type slowCall struct {
	rig       *rig
	old, next *process
	release   func()
	answer    <-chan response
}

func beginSlowCall(t *testing.T, with ...options) *slowCall {
	t.Parallel()
	s, g := &slowCall{rig: newRig(t, server.KARConfig{})}, newGate()
	s.old = s.rig.join(&app{methods: map[string]method{
		"who": func(*call) any { return 1 },
		"slow": func(c *call) any {
			g.pass()
			got, _ := c.try(client, http.MethodPost, "/kar/v1/actor/A/x/call/who?session="+c.session, "[]") // the sidecar may have ended
			return raw{200, actorJSON, got.body}
		},
	}}, with...)
	s.release = sync.OnceFunc(func() { close(g.open) })
	t.Cleanup(s.release)
	want(t, s.old.invoke("idle", "who", "[]"), 200, actorJSON, value(1))
	front := s.rig.join(&app{}, func(c *sidecar.Config) { c.Types = nil })
	s.answer = later(func() response { return front.invoke("x", "slow", "[]") })
	g.wait(t)
	second := func(*call) any { return 2 }
	s.next = s.rig.join(&app{methods: map[string]method{"who": second, "slow": second}})
	return s
}

// wantHandover waits until the next process serves an actor that was idle in the old one.
func (s *slowCall) wantHandover(t *testing.T) {
	livetest.Eventually(t, "the idle actor moves", func() bool { return s.next.invoke("idle", "who", "[]").body == value(2) })
}

func TestStoppingSidecarKeepsARunningMethodAndGivesUpOtherActors(t *testing.T) {
	s := beginSlowCall(t, detach)
	stopped := s.old.stop(t.Context())
	s.wantHandover(t)
	s.release()
	want(t, <-s.answer, 200, actorJSON, value(1))
	<-stopped
}

func TestStoppingSidecarEndsInTimeAndSaysWhatItLeaves(t *testing.T) {
	s := beginSlowCall(t, detach)
	ctx, expire := context.WithCancel(t.Context())
	defer expire()
	stopped := s.old.stop(ctx)
	s.wantHandover(t)
	expire()
	<-stopped
	want(t, <-s.answer, 200, actorJSON, value(2))
	if !strings.Contains(s.rig.log.String(), "raise -stop_timeout") {
		t.Error("the log does not name the overlap")
	}
}

func TestShutdownByTheApplicationWaitsForItsMethods(t *testing.T) {
	for name, detached := range map[string]bool{"detached": true, "command": false} {
		t.Run(name, func(t *testing.T) {
			s := beginSlowCall(t, func(c *sidecar.Config) { c.Detached, c.StopTime = detached, patience })
			want(t, s.old.ask(http.MethodPost, "/kar/v1/system/shutdown", ""), 200, "text/plain", "OK")
			s.wantHandover(t)
			s.release()
			want(t, <-s.answer, 200, actorJSON, value(1))
			livetest.Eventually(t, "the sidecar ends", func() bool { return len(s.old.ended) > 0 })
		})
	}
}

func TestCommandWhoseMethodOutlastsItsShutdownIsKilled(t *testing.T) {
	s := beginSlowCall(t, func(c *sidecar.Config) { c.StopTime = time.Millisecond })
	want(t, s.old.ask(http.MethodPost, "/kar/v1/system/shutdown", ""), 200, "text/plain", "OK")
	select {
	case <-s.old.side.Doomed():
	case <-time.After(patience):
		t.Fatal("the application is not killed")
	}
}

func TestSessionThatMustEndOutlastsItsCommand(t *testing.T) {
	s := beginSlowCall(t)
	s.old.side.Superseded("of another actor")
	select {
	case <-s.old.side.Doomed():
	case early := <-s.answer:
		t.Fatalf("got %v while the first attempt runs", early)
	}
	if len(s.old.ended) > 0 || s.old.side.InProgress() != 1 {
		t.Error("the session has ended before its application")
	}
	s.old.wantEnd(sidecar.ErrStale)
	want(t, <-s.answer, 200, actorJSON, value(2))
}

// joinUnframed starts an application without an SDK, which ends the response to each method by closing its connection.
func joinUnframed(t *testing.T, contentType, body string) (p *process, methods *atomic.Int64) {
	behind, methods := &process{t: t, app: &app{}}, new(atomic.Int64)
	web := newPort(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			behind.ServeHTTP(w, r)
			return
		}
		methods.Add(1)
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", contentType)
		w.Header().Set("Transfer-Encoding", "identity")
		_, _ = io.WriteString(w, body)
	})
	return newRig(t, server.KARConfig{}).join(behind.app, web.use), methods
}

func TestResponseThatEndsWithItsConnectionCounts(t *testing.T) {
	t.Parallel()
	for body, contentType := range map[string]string{value(1): actorJSON, "": actorJSON, "plain": "application/json", `{"val`: "text/plain"} {
		p, _ := joinUnframed(t, contentType, body)
		if got := p.invoke("x", "any", "[]"); got.status >= 300 || got.body != body {
			t.Errorf("got %v, want %q", got, body)
		}
	}
}

func TestResponseThatEndsWithinItsJSONIsNoneAndNoOtherMethodFollows(t *testing.T) {
	t.Parallel()
	p, methods := joinUnframed(t, actorJSON, `{"val`)
	want(t, p.invoke("x", "any", "[]", "Pragma: async"), 202, "text/plain", "OK")
	livetest.Eventually(t, "the callback counts as unanswered", func() bool { return p.side.Unanswered() == 1 })
	if got := methods.Load(); got != 1 {
		t.Errorf("got %d methods, want 1", got)
	}
}
