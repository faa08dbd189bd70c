package sidecar_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a write that the REST interface has acknowledged is visible to later requests
// to the same sidecar, while a method runs and after it. Method: a client writes while a
// method runs, and reads when the method has ended or is about to end. The connection to
// the server breaks before that, so that the read reaches the server before the
// completion does.

const door = "/kar/v1/actor/A/door"

func TestAcknowledgedWritesAreVisibleAfterTheMethod(t *testing.T) {
	r := newRig(t, server.KARConfig{})
	w := newWire(t, r.address)
	begun, end := make(chan bool), make(chan bool)
	p := r.join(&app{methods: map[string]method{"slow": func(*call) any { begun <- true; <-end; return nil }}},
		func(c *sidecar.Config) { c.Server = w.address() })
	for _, o := range []struct{ path, body, answer string }{
		{door + "/state/color", `"red"`, `"red"`},
		{door + "/reminders/party", `{"path":"/slow","targetTime":"2100-01-01T00:00:00Z"}`,
			`{"Actor":{"Type":"A","ID":"door"},"id":"party","path":"/slow","targetTime":"2100-01-01T00:00:00Z"}`},
	} {
		got := later(func() response { return p.invoke("door", "slow", "[]") })
		<-begun
		if put := p.ask("PUT", o.path, o.body); put.status/100 != 2 {
			t.Fatal(put)
		}
		w.cut()
		end <- true
		livetest.Eventually(t, "the method has ended", func() bool { return p.side.InProgress() == 0 })
		read := later(func() response { return p.ask("GET", o.path, "") })
		w.waitRefused(t) // the sidecar gets the request meanwhile
		w.mend()
		want(t, <-read, 200, "application/json", o.answer)
		want(t, <-got, 204, "", "")
	}
}

func TestAcknowledgedWritesAreVisibleWhileAMethodEnds(t *testing.T) {
	t.Parallel()
	r := newRig(t, server.KARConfig{})
	p := r.join(&app{methods: map[string]method{"touch": func(c *call) any { return c.add("n") }}})
	rounds := fulltest.Count(30, 300)
	for n := range rounds {
		want(t, p.invoke("door", "touch", "[]", "Pragma: async"), 202, "text/plain", "OK")
		time.Sleep(time.Duration(n%30) * 20 * time.Microsecond)
		state, reminder := fmt.Sprintf("%s/state/k%d", door, n), fmt.Sprintf("%s/reminders/r%d", door, n)
		if n%2 == 0 {
			want(t, p.ask("PUT", reminder, `{"path":"/touch","targetTime":"2100-01-01T00:00:00Z"}`), 204, "", "")
			want(t, p.ask("DELETE", reminder, ""), 200, "text/plain", "1")
			continue
		}
		want(t, p.ask("PUT", state, "1"), 201, "", "")
		want(t, p.ask("GET", state, ""), 200, "application/json", "1")
	}
	want(t, p.invoke("door", "touch", "[]"), 200, actorJSON, value(rounds+1)) // after all of the loop
}

// Meanwhile a call waits for the application.
func TestWritesOfAnApplicationThatDoesNotListenYetReachTheServer(t *testing.T) {
	r := newRig(t, server.KARConfig{})
	front := r.join(&app{}, func(c *sidecar.Config) { c.Types = nil })
	p := r.join(&app{}, func(c *sidecar.Config) { c.Application = "127.0.0.1:1" })
	want(t, front.invoke("door", "touch", "[]", "Pragma: async"), 202, "text/plain", "OK")
	livetest.Eventually(t, "the call waits for the application", func() bool { return p.side.InProgress() == 1 })
	want(t, p.ask("PUT", door+"/state/color", `"red"`), 201, "", "")
	want(t, front.ask("GET", door+"/state/color", ""), 200, "application/json", `"red"`)
}
