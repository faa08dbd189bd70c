package sidecar_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/idle"
	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

func (r *rig) awaitDemand(text string) {
	r.t.Helper()
	server := &process{t: r.t, base: "http://" + r.address}
	livetest.Eventually(r.t, text, func() bool { return strings.Contains(server.ask(http.MethodGet, "/v1/demand", "").body, text) })
}

func TestDismissedSidecarEndsItsAttemptsAndLeavesLaterOnesToTheNext(t *testing.T) {
	t.Parallel()
	r := newRig(t, server.KARConfig{AttemptsMax: 1})
	begun, release := make(chan struct{}), make(chan struct{})
	a := &app{methods: map[string]method{
		"slow": func(c *call) any { close(begun); <-release; return c.within("b", "add", "[]").status },
		"add":  func(c *call) any { return c.add("n") },
	}}
	front, old := r.join(&app{}, func(c *sidecar.Config) { c.Types = nil }), r.join(a)
	slow := later(func() response { return front.invoke("a", "slow", "[]") })
	<-begun
	dismissed := later(func() response { old.side.Dismiss(context.Background()); return response{} })
	close(release)
	<-dismissed
	want(t, <-slow, 200, actorJSON, value(200))
	late := later(func() response { return front.invoke("c", "add", "[]") })
	r.awaitDemand(`"count":1`)
	if old.leave(); a.noted() != "+a, +b" {
		t.Errorf("got the activations %s, want none after Dismiss", a.noted())
	}
	r.join(a)
	want(t, <-late, 200, actorJSON, value(1))
}

// It would keep its application running, and start it again for ever.
func TestInvocationInQuarantineIsNoDemand(t *testing.T) {
	t.Parallel()
	r := newRig(t, server.KARConfig{AttemptsMax: 1})
	p := r.join(&app{methods: map[string]method{"break": func(*call) any { panic(http.ErrAbortHandler) }}})
	want(t, p.invoke("a", "break", "[]", "Pragma: async"), 202, "text/plain", "OK")
	c, err := sidecar.Call(t.Context(), sidecar.CallerConfig{App: "app", Server: r.address, Wait: patience, Logger: discard})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	livetest.Eventually(t, "a quarantine", func() bool { return quarantined(t, c) != "" })
	r.awaitDemand(`"app/actor/A","count":0`)
	p.leave()

	// An attempt that the server still gave to that process would be lost, and return to the quarantine.
	livetest.Eventually(t, "the server knows", func() bool { return strings.Contains(r.log.String(), `msg="a process has left"`) })
	decide(t, c, quarantined(t, c), true)
	r.awaitDemand(`"app/actor/A","count":1`)
	client.CloseIdleConnections()
}

// joinIdle returns a process whose actor a has counted to 1, behind its closed gate.
func joinIdle(t *testing.T, deactivated func(p *process, id string)) (*process, *idle.Gate) {
	t.Parallel()
	gate := idle.NewGate()
	a := &app{methods: map[string]method{"add": func(c *call) any { return c.add("n") }}, deactivated: deactivated}
	p := newRig(t, server.KARConfig{}).join(a, func(c *sidecar.Config) { c.Gate = gate })
	want(t, p.invoke("a", "add", "[]"), 200, actorJSON, value(1))
	gate.CloseWhenIdle(t.Context(), time.Millisecond)
	return p, gate
}

// The assignment has the state from before the deactivation.
func TestCallThatWaitsForASlowStartSeesWhatTheDeactivationHasSaved(t *testing.T) {
	p, gate := joinIdle(t, func(p *process, id string) { (&call{process: p, id: id}).set("n", "10") })
	added := later(func() response { return p.invoke("a", "add", "[]") })
	livetest.Eventually(t, "the call waits at the gate", func() bool { return p.side.InProgress() == 1 })
	p.side.Stopping(t.Context())
	p.side.Stopped()
	p.side.ForgetRecent(time.Now().Add(time.Hour))
	gate.Open()
	want(t, <-added, 200, actorJSON, value(11))
}

// Calls of an actor that moves wait for its eviction, and do not start the application.
func TestDeactivationThatMissesTheIdleApplicationHoldsUpNoEviction(t *testing.T) {
	p, _ := joinIdle(t, nil)
	p.web.Close()
	soon, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	p.side.Stopping(soon)
	p.side.Stopped()
	p.side.Evict(remote.Eviction{Actor: remote.Target{App: "app", Type: "A", ID: "a"}})
	livetest.Eventually(t, "the actor is given back", func() bool { return len(p.side.Actors(func(uint64) bool { return true })) == 0 })
}
