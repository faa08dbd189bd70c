//go:build integration

package sidecar_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// closePort begins a graceful shutdown, and returns when the sidecar has seen that.
func (b *broken) closePort() {
	signs := b.side.Signs()
	if err := b.port.listener.Close(); err != nil {
		b.t.Fatal(err)
	}
	livetest.Eventually(b.t, "the port is found closed", func() bool { return b.side.Signs() > signs || b.side.Unanswered() == 0 })
}

func TestRetryWaitsForTheStartupProbeAfterAGracefulShutdown(t *testing.T) {
	b := breakCall(t, server.KARConfig{}, true, func(*broken) {})
	b.probe(sidecar.AlivePath, 503)
	b.closePort()
	b.wantWaiting(1)
	b.probe(sidecar.StartedPath, 200)
	livetest.Eventually(t, "the wait ends before the new application listens", func() bool { return b.side.Unanswered() == 0 })
	b.port.open()
	want(t, <-b.answer, 200, actorJSON, value(1))
}

func TestWithoutProbesRetryWaitsUntilThePortOpensAgain(t *testing.T) {
	b := breakCall(t, server.KARConfig{}, false, func(*broken) {})
	b.closePort()
	b.wantWaiting(1)
	b.port.open()
	want(t, <-b.answer, 200, actorJSON, value(1))
	if got := b.app.noted(); got != "+x, +x" {
		t.Errorf("got %q, want a new activation", got)
	}
}

func TestCallbackThatBreaksInTheShutdownEndsNoWaitAndIsNotBlamed(t *testing.T) {
	var other <-chan response
	b := breakCall(t, server.KARConfig{AttemptsMax: 1}, true, func(b *broken) {
		other = later(func() response { return b.invoke("y", "other", "[]") })
		b.other.wait(t)
	})
	b.probe(sidecar.AlivePath, 503)
	b.closePort()
	close(b.other.open)
	livetest.Eventually(t, "both callbacks wait, or none", func() bool { return b.side.Unanswered() != 1 })
	b.wantWaiting(2)
	b.probe(sidecar.StartedPath, 200)
	b.port.open()
	want(t, <-other, 200, actorJSON, value(2))
	c, err := sidecar.Call(t.Context(), sidecar.CallerConfig{App: "app", Server: b.rig.address, Wait: patience, Logger: discard})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	livetest.Eventually(t, "the first call is in quarantine", func() bool { return quarantined(t, c) != "" })
	decide(t, c, quarantined(t, c), true)
	want(t, <-b.answer, 200, actorJSON, value(1))
}

func TestStartupProbeOfTheSameProcessIsNoRestart(t *testing.T) {
	b := breakCall(t, server.KARConfig{}, true, func(b *broken) { b.probe(sidecar.StartedPath, 200) })
	b.wantWaiting(1)
	b.probe(sidecar.StartedPath, 200)
	b.wantWaiting(1)
	b.probe("/readyz", 503)
	b.probe(sidecar.AlivePath, 503)
	b.probe(sidecar.StartedPath, 200) // the port has stayed open, as behind a forwarder
	want(t, <-b.answer, 200, actorJSON, value(1))
	b.probe(sidecar.AlivePath, 200)
}

func TestNodeApplicationWithoutAConnectionFailsItsProbeOnlyWhileItListens(t *testing.T) {
	t.Parallel()
	web := newPort(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Powered-By", "Express")
		_, _ = io.WriteString(w, "Peachy Keen!")
	})
	b := &broken{process: newRig(t, server.KARConfig{}).join(&app{}, func(c *sidecar.Config) {
		web.use(c)
		c.Probes = true
	})}
	livetest.Eventually(t, "the sidecar has met the old application", func() bool {
		return strings.Contains(fmt.Sprint(b.side.Ready()), "kar-sdk has not connected")
	})
	b.probe(sidecar.AlivePath, 503)

	// The kubelet starts a new application, which takes long to load its SDK.
	if err := web.listener.Close(); err != nil {
		t.Fatal(err)
	}
	b.probe(sidecar.AlivePath, 503)
	b.probe(sidecar.StartedPath, 200)
	b.probe(sidecar.AlivePath, 200)
	b.probe("/readyz", 503)

	web.open()
	b.probe(sidecar.AlivePath, 503)
}
