package sidecar_test

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// wire forwards connections from a process to the server, until it is cut.
type wire struct {
	listener net.Listener
	server   string

	mu      sync.Mutex
	isCut   bool
	barred  string // name of a session whose Hello does not pass; empty: none
	conns   []net.Conn
	refused int // connections since the test has called waitRefused
}

func newWire(t *testing.T, server string) *wire {
	l := livetest.Listen(t)
	w := &wire{listener: l, server: server}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			running.Go(func() { w.carry(c) })
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		w.cut()
		running.Wait()
	})
	return w
}

func (w *wire) carry(c net.Conn) {
	defer c.Close()
	s, err := net.Dial("tcp", w.server)
	if err != nil {
		return
	}
	defer s.Close()
	w.mu.Lock()
	if w.isCut {
		w.refused++
		w.mu.Unlock()
		return
	}
	w.conns = append(w.conns, c, s)
	w.mu.Unlock()
	done := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.MultiWriter(w, s), c)
		_ = s.Close()
		close(done)
	}()
	_, _ = io.Copy(c, s)
	_ = c.Close()
	<-done
}

// Write fails for the Hello of the barred session.
func (w *wire) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.barred != "" && strings.Contains(string(p), w.barred) {
		return 0, net.ErrClosed
	}
	return len(p), nil
}

func (w *wire) bar(session string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.barred = session
}

func (w *wire) cut() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isCut = true
	for _, c := range w.conns {
		_ = c.Close()
	}
	w.conns = nil
}

// waitRefused waits until the sidecar has tried to connect while the wire is cut.
func (w *wire) waitRefused(t *testing.T) {
	t.Helper()
	w.mu.Lock()
	w.refused = 0
	w.mu.Unlock()
	livetest.Eventually(t, "the sidecar tries to connect", func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.refused > 0
	})
}

func (w *wire) mend() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isCut = false
}

func (w *wire) address() string { return w.listener.Addr().String() }

func TestASessionSurvivesBrokenConnections(t *testing.T) {
	r := newRig(t, server.KARConfig{})
	w := newWire(t, r.address)
	g := newGate()
	var ran atomic.Int64
	p := r.join(&app{methods: map[string]method{
		"slow": func(c *call) any {
			ran.Add(1)
			c.add("n")
			g.pass()
			return c.within("other", "add", "[]").body
		},
		"add": func(c *call) any { return c.add("n") },
	}}, func(c *sidecar.Config) { c.Server = w.address() })
	got := later(func() response { return p.invoke("x", "slow", "[]") })
	g.wait(t)
	for range 3 {
		w.cut()
		w.waitRefused(t)
		w.mend()
		want(t, p.invoke("y", "add", "[]", "Pragma: async"), 202, "text/plain", "OK")
	}
	w.cut()
	close(g.open) // the method calls without a connection
	w.waitRefused(t)
	w.mend()
	want(t, <-got, 200, actorJSON, value(`"{\"value\":1}"`))
	want(t, p.invoke("y", "add", "[]"), 200, actorJSON, value(4))
	if ran.Load() != 1 {
		t.Errorf("the method ran %d times, want once", ran.Load())
	}
}

// The process has kept the completion of the first attempt, which was lost.
func TestASecondAttemptSurvivesABrokenConnection(t *testing.T) {
	t.Parallel()
	r := newRig(t, server.KARConfig{})
	w := newWire(t, r.address)
	g := newGate()
	p := r.join(&app{methods: map[string]method{"slow": func(c *call) any {
		if c.header.Get("X-Holdfast-Attempt") == "1" {
			return breakOff()
		}
		g.pass()
		return 1
	}}}, func(c *sidecar.Config) { c.Server = w.address() })
	got := later(func() response { return p.invoke("x", "slow", "[]") })
	g.wait(t)
	w.cut()
	w.mend()
	if got := p.ask("GET", "/kar/v1/system/information/sidecars", ""); got.status != 200 { // the sidecar has connected again
		t.Error(got)
	}
	close(g.open)
	want(t, <-got, 200, actorJSON, value(1))
}

// The process must end, and its requests have no effect.
func TestAProcessIsFencedAfterItsLease(t *testing.T) {
	r := newRig(t, server.KARConfig{Lease: time.Second})
	w := newWire(t, r.address)
	g := newGate()
	var ran atomic.Int64
	methods := map[string]method{
		"slow": func(c *call) any {
			c.add("n")
			if ran.Add(1) == 1 {
				g.pass()
				_, _ = c.try(client, "PUT", "/kar/v1/actor/A/x/state/stale", "1") // fails: the sidecar has ended, or the server refuses
				return nil
			}
			return c.add("n")
		},
	}
	front := r.join(&app{}, func(c *sidecar.Config) { c.Types = nil })
	old := r.join(&app{methods: methods}, func(c *sidecar.Config) { c.Server = w.address() })
	got := later(func() response { return front.invoke("x", "slow", "[]") })
	g.wait(t)
	r.join(&app{methods: methods})
	began := time.Now()
	w.cut()
	want(t, <-got, 200, actorJSON, value(2))
	if took := time.Since(began); took > 5*time.Second {
		t.Errorf("the other process took over after %v, want 5 s at most", took)
	}
	w.mend()
	old.wantEnd(sidecar.ErrStale)
	close(g.open)
	want(t, front.ask("GET", "/kar/v1/actor/A/x/state", ""), 200, "application/json", `{"n":2}`)
	if ran.Load() != 2 {
		t.Errorf("the method ran %d times, want twice", ran.Load())
	}
}

func TestAProcessEndsWhenTheServerIsAwayForTooLong(t *testing.T) {
	r := newRig(t, server.KARConfig{})
	w := newWire(t, r.address)
	p := r.join(&app{}, func(c *sidecar.Config) { c.Server, c.AwayMax = w.address(), 200*time.Millisecond })
	w.cut()
	select {
	case err := <-p.ended:
		if err == nil {
			t.Error("the process ended without an error")
		}
		p.ended <- err
	case <-time.After(patience):
		t.Fatal("the process runs without a server")
	}
}

// Otherwise results would fill the memory of the process, and their names every Hello.
func TestDurableCompletionsAreForgotten(t *testing.T) {
	t.Parallel()
	r := newRig(t, server.KARConfig{Lease: 6 * time.Second})
	w := newWire(t, r.address)
	p := r.join(&app{methods: map[string]method{"large": func(c *call) any { c.add("n"); return strings.Repeat("x", 100<<10) }}},
		func(c *sidecar.Config) { c.Server = w.address() })
	var answers []<-chan response
	for n := range 40 {
		answers = append(answers, later(func() response { return p.invoke(fmt.Sprint("x", n%7), "large", "[]") }))
		if n%10 == 9 { // frames of the server are lost
			w.cut()
			w.mend()
		}
	}
	for _, answer := range answers {
		if got := <-answer; got.status != 200 {
			t.Fatal(got)
		}
	}
	livetest.Eventually(t, "no completion is kept", func() bool { return p.side.Reported() == 0 })
	want(t, p.ask("GET", "/kar/v1/actor/A/x0/state", ""), 200, "application/json", `{"n":6}`)
}
