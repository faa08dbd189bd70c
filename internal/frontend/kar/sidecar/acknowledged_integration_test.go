//go:build integration

package sidecar_test

import (
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// The call waits until the actor is deactivated. Its first attempt ends with its
// process.
func TestWritesOfADeactivationSurviveTheProcess(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	for _, protocol := range []string{"http1", "h2c"} {
		t.Run(protocol, func(t *testing.T) {
			r := newRig(t, server.KARConfig{})
			deactivating, written, g := make(chan bool), make(chan bool), newGate()
			var once sync.Once
			front := r.join(&app{}, func(c *sidecar.Config) { c.Types = nil })
			p := r.join(&app{methods: map[string]method{
				"touch": func(*call) any { return nil },
				"saved": func(*call) any { g.pass(); return nil },
			}, deactivated: func(p *process, id string) {
				once.Do(func() {
					deactivating <- true
					<-written
					want(t, p.ask("PUT", "/kar/v1/actor/A/"+id+"/state/saved", "1"), 204, "", "")
					want(t, p.ask("PUT", "/kar/v1/actor/A/"+id+"/state/new", "2"), 201, "", "")
					want(t, p.ask("GET", "/kar/v1/actor/A/"+id+"/state", ""), 200, "application/json", `{"new":2,"saved":1}`)
				})
			}}, func(c *sidecar.Config) { c.CollectInterval, c.H2C = time.Second, protocol == "h2c" })
			front.ask("PUT", door+"/state/saved", "0")
			want(t, front.invoke("door", "touch", "[]"), 204, "", "")
			<-deactivating
			got := later(func() response { return front.invoke("door", "saved", "[]") })
			livetest.Eventually(t, "the call waits for the deactivation", func() bool { return p.side.InProgress() == 1 })
			written <- true
			g.wait(t)
			go p.leave()
			<-p.exited
			close(g.open)
			r.join(&app{methods: map[string]method{"saved": func(c *call) any { return c.get("saved") + c.get("new") }}})
			want(t, <-got, 200, actorJSON, value(`"12"`))
		})
	}
}
