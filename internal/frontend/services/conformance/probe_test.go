//go:build integration

package conformance

import (
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// probe is the outside world of scripts. It answers /NAME?NOTE with the number of requests for the name.
type probe struct {
	url    string
	points sync.Map
}

// point is one name of the probe.
type point struct {
	count        atomic.Int64
	note         atomic.Value // of the last request
	held, broken atomic.Bool
}

func newProbe(t *testing.T) *probe {
	p := &probe{}
	server := livetest.NewUnstartedServer(t, p)
	server.Start()
	t.Cleanup(server.Close)
	p.url = server.URL
	return p
}

func (p *probe) point(name string) *point {
	found, _ := p.points.LoadOrStore(name, &point{})
	return found.(*point)
}

func (p *probe) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	at := p.point(r.URL.Path[1:])
	broken, count := at.broken.Load(), at.count.Add(1)
	at.note.Store(r.URL.RawQuery)
	if !livetest.Wait(func() bool { return !at.held.Load() || r.Context().Err() != nil }) || broken {
		w.WriteHeader(http.StatusInternalServerError)
	}
	fmt.Fprint(w, count)
}

func (u *user) point(name string) *point { return u.probe.point(u.expand(name)) }

// hold delays the answers of a point.
func (u *user) hold(name string) (release func()) {
	u.point(name).held.Store(true)
	return func() { u.point(name).held.Store(false) }
}

// damage makes a point fail.
func (u *user) damage(name string) (repair func()) {
	u.point(name).broken.Store(true)
	return func() { u.point(name).broken.Store(false) }
}

// reached waits for a request at a point, and returns its note: the id of an invocation or an awakeable.
func (u *user) reached(name string) string {
	u.Helper()
	livetest.Eventually(u, "a script reaches "+name, func() bool { return u.point(name).note.Load() != nil })
	return u.point(name).note.Load().(string)
}

func (u *user) counted(name string, want int64) {
	u.Helper()
	if got := u.point(name).count.Load(); got != want {
		u.Fatalf("%s had %d requests, want %d", name, got, want)
	}
}
