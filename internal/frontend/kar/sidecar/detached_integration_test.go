//go:build integration

package sidecar_test

import (
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// The client of a session repeats its requests at the next connection, also after its lease.
func TestChangeThatHasWaitedForTheServerDoesNotOverwriteNewerState(t *testing.T) {
	fulltest.Slow(t, "waits for a lease")
	for _, restarts := range []bool{false, true} {
		r := newRig(t, server.KARConfig{Lease: time.Second})
		w, stored := newWire(t, r.address), make(chan int, 2)
		methods := map[string]method{"add": func(c *call) any { return c.add("n") }}
		old := r.join(&app{methods: methods, deactivated: func(p *process, _ string) {
			got, _ := p.try(client, http.MethodPut, "/kar/v1/actor/A/x/state/n", "1")
			stored <- got.status
		}}, func(c *sidecar.Config) { c.Server, c.Detached = w.address(), true })
		want(t, old.invoke("x", "add", "[]"), 200, actorJSON, value(1))
		want(t, old.ask(http.MethodGet, "/kar/v1/actor/A/x/state/n", ""), 200, "application/json", "1")
		if w.cut(); restarts {
			r.restart()
		}
		old.side.Evict(remote.Eviction{Actor: remote.Target{App: "app", Type: "A", ID: "x"}})
		next := r.join(&app{methods: methods})
		want(t, next.invoke("x", "add", "[]"), 200, actorJSON, value(2))
		w.mend()
		<-stored // fails
		<-stored // is muted
		want(t, next.invoke("x", "add", "[]"), 200, actorJSON, value(3))
	}
}

func TestNextSessionWaitsForTheMethodsOfTheLast(t *testing.T) {
	fulltest.Slow(t, "waits for a lease")
	r := newRig(t, server.KARConfig{Lease: time.Second})
	w, g := newWire(t, r.address), newGate()
	var ran atomic.Int64
	methods := map[string]method{"add": func(c *call) any {
		if ran.Add(1) > 1 {
			return c.add("n")
		}
		g.pass()
		c.set("n", "100")
		return c.within("x", "add", "[]", "Pragma: async").status
	}}
	old := r.join(&app{methods: methods}, func(c *sidecar.Config) { c.Server, c.Detached, c.Probes = w.address(), true, true })
	want(t, old.ask(http.MethodGet, sidecar.StartedPath, ""), 200, "text/plain", "OK")
	want(t, old.invoke("x", "add", "[]", "Pragma: async"), 202, "text/plain", "OK")
	g.wait(t)
	w.cut()
	next := r.join(&app{methods: methods})
	want(t, next.invoke("x", "add", "[]"), 200, actorJSON, value(2))
	next.leave()
	w.mend()
	livetest.Eventually(t, "the probe fails", func() bool {
		return strings.Contains(old.ask(http.MethodGet, sidecar.AlivePath, "").body, "ended session")
	})
	close(g.open)
	livetest.Eventually(t, "the instance is discarded", func() bool { return old.app.noted() == "+x, -x" })
	want(t, old.invoke("x", "add", "[]"), 200, actorJSON, value(3))
}

func TestStaleInstanceWithARunningMethodStoresNothing(t *testing.T) {
	fulltest.Slow(t, "waits for a lease")
	r := newRig(t, server.KARConfig{Lease: time.Second})
	w, g := newWire(t, r.address), newGate()
	add := func(c *call) any { return c.add("n") }
	old := r.join(&app{
		methods:     map[string]method{"add": add, "long": func(*call) any { g.pass(); return nil }},
		deactivated: func(p *process, _ string) { _, _ = p.try(client, http.MethodPut, "/kar/v1/actor/A/x/state/n", "0") },
	}, func(c *sidecar.Config) { c.Server, c.Detached = w.address(), true })
	release := sync.OnceFunc(func() { close(g.open) })
	defer release()
	want(t, old.invoke("x", "long", "[]", "Pragma: async"), 202, "text/plain", "OK")
	g.wait(t)
	w.cut()
	r.restart()
	next := r.join(&app{methods: map[string]method{"add": add, "long": add}})
	want(t, next.invoke("x", "add", "[]"), 200, actorJSON, value(2))
	next.leave()
	w.mend()
	livetest.Eventually(t, "the session ends", func() bool { return strings.Contains(r.log.String(), "another begins") })
	release()
	livetest.Eventually(t, "the old state is dropped", func() bool { return strings.Contains(r.log.String(), "a change is dropped") })
	want(t, old.invoke("x", "add", "[]"), 200, actorJSON, value(3))
}
