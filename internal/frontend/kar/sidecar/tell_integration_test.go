//go:build integration

package sidecar_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

func TestTellsWaitUntilThereIsAnApplication(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	r := newRig(t, server.KARConfig{})
	front := r.join(&app{}, func(c *sidecar.Config) { c.Types = nil }, impatient)
	for range 5 {
		want(t, front.invoke("x", "add", "[]", "Pragma: async"), 202, "text/plain", "OK")
	}
	for range 2 {
		if got := front.invoke("x", "add", "[]"); got.status != 404 && got.status != 500 {
			t.Errorf("got %v, want a call that times out", got)
		}
		r.restart()
	}
	r.join(counting())
	livetest.Eventually(t, "all tells are delivered", func() bool { return front.ask("GET", "/kar/v1/actor/A/x/state", "").body == `{"n":5}` })
}

// Together, the tells are too large for a completion and for a call.
func TestLargeTellsOfOneMethodArrive(t *testing.T) {
	fulltest.Slow(t, "moves tens of megabytes")
	t.Parallel()
	r := newRig(t, server.KARConfig{})
	body := "[" + strings.Repeat(" ", 5<<20) + "]"
	p := r.join(&app{methods: map[string]method{
		"call": func(c *call) any {
			c.within("sink", "size", body, "Pragma: async")
			return c.within("other", "size", body).status
		},
		"end": func(c *call) any {
			for range 3 {
				c.within("sink", "size", body, "Pragma: async")
			}
			return nil
		},
		"size": func(c *call) any { c.set("n", fmt.Sprint(c.number("n")+len(c.body))); return nil },
	}})
	want(t, p.invoke("x", "call", "[]"), 200, actorJSON, value(204))
	want(t, p.invoke("x", "end", "[]"), 204, "", "")
	livetest.Eventually(t, "all tells are delivered", func() bool {
		return p.ask("GET", "/kar/v1/actor/A/sink/state", "").body == fmt.Sprintf(`{"n":%d}`, 4*len(body))
	})
}
