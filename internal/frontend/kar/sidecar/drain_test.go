package sidecar_test

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a sidecar that stops lets each actor store its state, or says that it has not.

const leftActive = "ends with active actors"

// joinStoring starts an application whose actors store 7 in their deactivation, and activates the actor "idle".
func joinStoring(r *rig, slow method) *process {
	p := r.join(&app{
		methods:     map[string]method{"one": func(*call) any { return 1 }, "slow": slow},
		deactivated: func(p *process, id string) { p.ask(http.MethodPut, "/kar/v1/actor/A/"+id+"/state/n", "7") },
	}, detach)
	want(r.t, p.invoke("idle", "one", "[]"), 200, actorJSON, value(1))
	return p
}

func wantStored(r *rig, ids ...string) {
	r.t.Helper()
	reader := r.join(&app{})
	for _, id := range ids {
		want(r.t, reader.ask(http.MethodGet, "/kar/v1/actor/A/"+id+"/state/n", ""), 200, "", "7")
	}
	if strings.Contains(r.log.String(), leftActive) {
		r.t.Error("the log names active actors")
	}
}

func stopServer(r *rig, p *process) {
	r.stop()
	livetest.Eventually(r.t, "the sidecar misses its server", func() bool { return p.side.Ready() != nil })
}

func TestStopDuringAMethodDeactivatesAllActors(t *testing.T) {
	t.Parallel()
	for name, result := range map[string]any{"value": 1, "tail call": tail{"actorType": "A", "actorId": "x", "path": "/one", "payload": "[]"}} {
		t.Run(name, func(t *testing.T) {
			r, g := newRig(t, server.KARConfig{}), newGate()
			p := joinStoring(r, func(*call) any {
				g.pass()
				return result
			})
			want(t, p.invoke("x", "slow", "[]", "Pragma: async"), 202, "text/plain", "OK")
			g.wait(t)
			now, cancel := context.WithCancel(t.Context())
			cancel()
			p.side.Dismiss(now)
			p.side.Drain(t.Context())
			if got := p.app.noted(); got != "+idle, +x, -idle" {
				t.Errorf("got %q while the method runs, want the idle actor deactivated", got)
			}
			close(g.open)
			p.side.Linger(t.Context())
			p.leave()
			wantStored(r, "idle", "x")
		})
	}
}

func TestStopWaitsForAServerThatRestarts(t *testing.T) {
	t.Parallel()
	r := newRig(t, server.KARConfig{})
	p := joinStoring(r, nil)
	stopServer(r, p)
	stopped := p.stop(t.Context())
	r.start(r.address)
	<-stopped
	wantStored(r, "idle")
}

func TestStopWithoutAServerLogsTheActorsThatItLeaves(t *testing.T) {
	t.Parallel()
	r := newRig(t, server.KARConfig{})
	p := joinStoring(r, nil)
	empty := r.join(&app{})
	stopServer(r, p)
	<-empty.stop(t.Context()) // it has nothing to wait for
	ctx, expire := context.WithCancel(t.Context())
	stopped := p.stop(ctx)
	expire()
	<-stopped
	if got := strings.Count(r.log.String(), leftActive); got != 1 {
		t.Errorf("got %d errors about active actors, want 1", got)
	}
}
