package sidecar_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/server"
)

// Five other methods, which take a second, are in progress in the process whenever it
// ends. All of them must return.
func TestOnlyTheMethodThatEndsItsProcessIsQuarantined(t *testing.T) {
	t.Parallel()
	r := newRig(t, server.KARConfig{AttemptsMax: 3})
	ends := make(chan *process, 100)
	hold, slowly := make(chan struct{}), make(chan struct{}, 100)
	a := &app{methods: map[string]method{
		"slow": func(c *call) any {
			slowly <- struct{}{}
			select {
			case <-c.exited:
				return nil
			case <-time.After(time.Second):
				return c.add("n")
			}
		},
		"exit": func(c *call) any { ends <- c.process; <-hold; return nil },
	}}
	front := r.join(&app{}, func(c *sidecar.Config) { c.Types = nil })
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
	defer close(hold)
	deaths := 0
	for quarantined(t, c) == "" {
		select {
		case p := <-ends:
			deaths++
			go p.leave()
			<-p.exited
			r.join(a)
		case <-time.After(10 * time.Millisecond):
		}
	}
	for _, answer := range slow {
		select {
		case got := <-answer:
			want(t, got, 200, actorJSON, value(1))
		case <-time.After(patience / 2):
			t.Fatal("a method that was in progress with the culprit has not returned")
		}
	}
	if deaths < 4 || deaths > 6 {
		t.Errorf("%d processes have ended, want 4 to 6: one with all methods, and three with the culprit alone", deaths)
	}
}
