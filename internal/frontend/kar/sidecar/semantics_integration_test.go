//go:build integration

package sidecar_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

func TestIdleActorsAreDeactivated(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	r := newRig(t, server.KARConfig{})
	p := r.join(&app{methods: map[string]method{"a": func(*call) any { return nil }}}, func(c *sidecar.Config) { c.CollectInterval = time.Second })
	p.invoke("x", "a", "[]")
	livetest.Eventually(t, "the actor is deactivated", func() bool { return strings.Contains(p.app.noted(), "-x") })
	p.invoke("x", "a", "[]")
	if got := p.app.noted(); !strings.HasPrefix(got, "+x, -x, +x") {
		t.Errorf("the application got %s", got)
	}
}

func TestBodiesHaveALimit(t *testing.T) {
	fulltest.Slow(t, "moves tens of megabytes")
	t.Parallel()
	r := newRig(t, server.KARConfig{})
	p := r.join(&app{methods: map[string]method{"a": func(c *call) any { return strings.Repeat("x", 9<<20) }, "b": func(c *call) any { return len(c.body) }}})
	if got := p.invoke("x", "b", strings.Repeat(" ", 9<<20)+"[]"); got.status != 413 {
		t.Errorf("got %d %.80s, want 413", got.status, got.body)
	}
	if got := p.invoke("x", "a", "[]"); got.status != 413 {
		t.Errorf("got %d %.80s, want 413", got.status, got.body)
	}
	want(t, p.invoke("x", "b", strings.Repeat(" ", 1<<20)+"[]"), 200, actorJSON, value(1<<20+2))
	large := `"` + strings.Repeat("x", 6<<20) + `"`
	for n := range 3 {
		want(t, p.ask("PUT", fmt.Sprint("/kar/v1/actor/A/x/state/k", n), large), 201, "", "")
	}
	if got := p.ask("GET", "/kar/v1/actor/A/x/state", ""); got.status != 413 || !strings.Contains(got.body, "ask for parts") {
		t.Errorf("got %d %.80s, want 413", got.status, got.body)
	}
	want(t, p.ask("GET", "/kar/v1/actor/A/x/state/k2", ""), 200, "application/json", large)
}
