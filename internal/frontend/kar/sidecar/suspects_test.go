package sidecar_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Five other methods have written and are in progress when the first process ends. Package place
// tests the turns of suspects, which depend on time.
func TestOnlyTheMethodThatEndsItsProcessIsQuarantined(t *testing.T) {
	t.Parallel()
	r := newRig(t, server.KARConfig{AttemptsMax: 3})
	ends := make(chan *process, 100)
	slowly := make(chan struct{}, 100)
	a := &app{methods: map[string]method{
		"slow": func(c *call) any {
			n := c.add("n")
			if c.header.Get("X-Holdfast-Attempt") == "1" {
				slowly <- struct{}{}
				<-c.exited
			}
			return n
		},
		"exit": func(c *call) any { ends <- c.process; <-c.exited; return nil },
	}}
	front := r.join(&app{}, func(c *sidecar.Config) { c.Types, c.StartWithin = nil, 0 })
	r.join(a)
	var slow []<-chan response
	for n := range 5 {
		slow = append(slow, later(func() response { return front.invoke(fmt.Sprint("slow", n), "slow", "[]") }))
	}
	for range slow {
		<-slowly
	}
	want(t, front.invoke("culprit", "exit", "[]", "Pragma: async"), 202, "text/plain; charset=utf-8", "OK")
	c, err := sidecar.Call(t.Context(), sidecar.CallerConfig{App: "app", Server: r.address, Wait: patience, Logger: discard})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	(<-ends).leave()
	r.join(a)
	for _, answer := range slow {
		want(t, <-answer, 200, actorJSON, value(1))
	}
	deaths := 1
	livetest.Eventually(t, "the culprit is in quarantine", func() bool {
		if len(ends) > 0 {
			deaths++
			(<-ends).leave()
			r.join(a)
		}
		return quarantined(t, c) != ""
	})
	if deaths != 4 {
		t.Errorf("%d processes have ended, want 4: one with all methods, and three with the culprit alone", deaths)
	}
}

func TestCallWhoseProcessHasEndedWaitsItsWholeTimeForAnother(t *testing.T) {
	t.Parallel()
	const within = 500 * time.Millisecond
	r, begun := newRig(t, server.KARConfig{}), make(chan struct{})
	p := r.join(&app{methods: map[string]method{"long": func(c *call) any { close(begun); <-c.exited; return nil }}})
	want(t, p.invoke("x", "absent", "[]"), 404, "text/plain", "no method absent") // the server has the offer
	front := r.join(&app{}, func(c *sidecar.Config) { c.Types, c.StartWithin = nil, within })
	answer := later(func() response { return front.invoke("x", "long", "[]") })
	<-begun
	time.Sleep(within)
	left := time.Now()
	go p.leave()
	if got := <-answer; got.status != 408 || time.Since(left) < within {
		t.Errorf("got %v after %v, want 408 after at least %v", got, time.Since(left), within)
	}
}
