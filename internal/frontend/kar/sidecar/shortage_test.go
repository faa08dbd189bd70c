package sidecar_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/node/shortage/shortagetest"
	"github.com/holdfast-io/holdfast/server"
)

func TestShortageOfMemoryRefusesInvocationsAndFinishesMethods(t *testing.T) {
	shortagetest.Limit(t)
	r, g := newRig(t, server.KARConfig{}), newGate()
	p := r.join(&app{methods: map[string]method{
		"add": func(c *call) any { return c.add("n") },
		"slow": func(c *call) any {
			g.pass()
			c.set("late", "1")
			return c.within("other", "add", "[]").status
		},
	}})
	const actor = "/kar/v1/actor/A/"
	expect := func(got response, status int, text string) {
		t.Helper()
		if got.status != status || !strings.Contains(got.body, text) {
			t.Errorf("got %v, want %d with %q", got, status, text)
		}
	}
	expect(p.invoke("a", "add", "[]"), 200, "1")
	expect(p.invoke("b", "add", "[]"), 200, "1")
	slow := make(chan response, 1)
	go func() { slow <- p.invoke("slow", "slow", "[]") }()
	g.wait(t)

	free := shortagetest.Hoard(t, r.address)
	expect(p.invoke("a", "add", "[]"), 503, "")
	expect(p.ask(http.MethodPut, actor+"a/state/m", "1"), 503, "")
	if !strings.Contains(r.log.String(), "resource_exhausted: the server is short of memory") {
		t.Error("the log of the sidecar does not have the reason")
	}
	close(g.open)
	expect(<-slow, 200, "200")
	expect(p.ask(http.MethodGet, actor+"slow/state/late", ""), 200, "1")
	expect(p.ask(http.MethodDelete, actor+"a/state/n", ""), 200, "")
	expect(p.ask(http.MethodDelete, actor+"b", ""), 202, "")

	free()
	expect(p.invoke("a", "add", "[]"), 200, "1")
	expect(p.invoke("b", "add", "[]"), 200, "1")
}
