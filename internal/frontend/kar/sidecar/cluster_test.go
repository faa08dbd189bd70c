package sidecar_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/frontend"
	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/node/session"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: applications notice only pauses when nodes come and go, and an actor is active in one
// process at a time. Method: nodes and sidecars in this process. The replicas of an application
// share one trace of activations.

// clusterActors is enough for some actors in each log group and in each process.
const clusterActors = 16

func balances(c *sidecar.Config) { c.CollectInterval = time.Hour }
func patient(c *sidecar.Config)  { c.BusyTimeout, c.StartWithin = 0, 0 }

func adder() *app {
	return &app{methods: map[string]method{"add": func(c *call) any { return c.add("n") }}}
}

// addToAll adds one to each actor, and checks the sums.
func (p *process) addToAll(sum int) {
	p.t.Helper()
	for n := range clusterActors {
		want(p.t, p.invoke(fmt.Sprint("x", n), "add", "[]"), 200, actorJSON, value(sum))
	}
}

// checkOneInstance checks that no actor was activated while it was active.
func (a *app) checkOneInstance(t *testing.T) {
	t.Helper()
	active := map[string]bool{}
	for event := range strings.SplitSeq(a.noted(), ", ") {
		id, activates := event[1:], event[0] == '+'
		if activates && active[id] {
			t.Errorf("actor %s was active in two processes: %s", id, a.noted())
			return
		}
		active[id] = activates
	}
}

// information decodes an answer about the system.
func information[T any](p *process, what string) (v T) {
	p.t.Helper()
	r := p.ask("GET", "/kar/v1/system/information/"+what, "")
	if err := json.Unmarshal([]byte(r.body), &v); err != nil {
		p.t.Fatalf("%v: %v", r, err)
	}
	return v
}

func (p *process) activeHere() int {
	return len(information[map[string][]string](p, "sidecar_actors")["A"])
}

// wantEnd waits until the sidecar ends by itself.
func (p *process) wantEnd(want error) {
	p.t.Helper()
	livetest.Eventually(p.t, "the sidecar ends, or has its application killed", func() bool {
		select {
		case <-p.side.Doomed():
			p.kill()
			return true
		default:
			return len(p.ended) > 0
		}
	})
	select {
	case err := <-p.ended:
		if p.ended <- err; !errors.Is(err, want) {
			p.t.Errorf("the process ended with %v, want %v", err, want)
		}
	case <-time.After(patience):
		p.t.Fatalf("the process runs, want its end with %v", want)
	}
}

// The application keeps its count in memory, and writes it when it deactivates an actor.
func TestActorsMoveToANewProcess(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(t *testing.T) *rig{
		"server":  func(t *testing.T) *rig { t.Parallel(); return newRig(t, server.KARConfig{}) },
		"cluster": func(t *testing.T) *rig { return newCluster(t, 2, frontend.Config{}).rig },
	} {
		t.Run(name, func(t *testing.T) {
			r := start(t)
			var counts sync.Map
			a := &app{methods: map[string]method{"add": func(c *call) any {
				n, _ := counts.LoadOrStore(c.id, c.number("n"))
				counts.Store(c.id, n.(int)+1)
				return n.(int) + 1
			}}, deactivated: func(p *process, id string) {
				n, _ := counts.LoadAndDelete(id)
				p.ask("PUT", "/kar/v1/actor/A/"+id+"/state/n", fmt.Sprint(n))
			}}
			first, sum := r.join(a, balances), 1
			first.addToAll(sum)
			second, never := r.join(a, balances), r.join(a)
			livetest.Eventually(t, "the new process has its share", func() bool {
				sum++
				first.addToAll(sum)
				return second.activeHere() >= clusterActors/2-2
			})
			if got := second.activeHere(); got > clusterActors/2 || never.activeHere() > 0 {
				t.Errorf("the new process has %d of %d actors, and one that never deactivates has %d", got, clusterActors, never.activeHere())
			}
			a.checkOneInstance(t)
		})
	}
}

// isolated returns a cluster whose second node has taken over actors of a process that cannot
// reach it. The process has all actors.
func isolated(t *testing.T, a *app, lease time.Duration, with ...options) (c *cluster, p, other *process) {
	c = newCluster(t, 1, frontend.Config{Lease: lease})
	p = c.join(a, with...)
	p.addToAll(1)
	other = c.join(a, patient)
	c.barred = information[map[string]string](p, "id")["id"]
	c.addNode()
	return c, p, other
}

func TestANewOwnerWaitsForTheProcessOfAnActor(t *testing.T) {
	a := adder()
	c, _, other := isolated(t, a, time.Hour)
	for n := range clusterActors {
		want(t, other.invoke(fmt.Sprint("x", n), "add", "[]", "Pragma: async"), 202, "text/plain", "OK")
	}
	information[any](other, "actors") // the other process has reported to all owners
	c.nodes[1].wire.bar("")
	other.addToAll(3)
	a.checkOneInstance(t)
}

func TestAProcessEndsThatHasMissedAnOwner(t *testing.T) {
	t.Parallel()
	t.Run("it reports too late", func(t *testing.T) {
		c, p, other := isolated(t, adder(), 0)
		other.addToAll(2)
		c.nodes[1].wire.bar("")
		p.wantEnd(sidecar.ErrStale)
		other.addToAll(3)
	})
	t.Run("it reports to the next owner", func(t *testing.T) {
		c, p, other := isolated(t, adder(), 0)
		other.addToAll(2)
		c.stopNode(c.nodes[1])
		p.wantEnd(sidecar.ErrStale)
		other.wantEnd(sidecar.ErrStale)
		c.join(adder()).addToAll(3)
	})
	t.Run("it never reports", func(t *testing.T) {
		_, p, _ := isolated(t, adder(), 0, func(c *sidecar.Config) { c.AwayMax = time.Second })
		p.wantEnd(session.ErrAway)
	})
}

// An application would retry after a 503, and its request could take effect twice.
func TestARequestWaitsWhileItsNodeIsUnavailable(t *testing.T) {
	c := newCluster(t, 1, frontend.Config{})
	p := c.join(&app{})
	c.nodes[0].Door().Stop()
	got := later(func() response { return p.ask("PUT", "/kar/v1/actor/A/x/state/n", "1") })
	c.addNode()
	information[any](p, "actors") // the process knows the new node
	c.stopNode(c.nodes[0])
	want(t, <-got, 201, "", "")
}
