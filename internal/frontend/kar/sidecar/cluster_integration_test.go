//go:build integration

package sidecar_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/frontend"
	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func offersNothing(c *sidecar.Config) { c.Types = nil }

// disturb lets a node join, leave, crash, and lose its storage and join again. None of the first
// nodes remains. It calls a function after each change.
func (c *cluster) disturb(after func()) {
	for _, change := range []func(){
		func() { c.addNode() },
		func() { c.stopNode(c.nodes[0]) },
		func() { c.crash(c.nodes[0]) },
		func() {
			m := c.addNode()
			after()
			c.cutOff(m)
			c.waitShares()
			after()
			c.restore(m)
		},
	} {
		change()
		c.waitShares()
		after()
	}
}

// Each actor runs one method from the first change of the nodes to the last, one of them in its
// second attempt. The method calls itself through another actor, tells, publishes, sets a reminder
// and calls a service, over and over.
func TestMethodsContinueWhileNodesComeAndGo(t *testing.T) {
	fulltest.Drill(t)
	c := newCluster(t, 2, frontend.Config{})
	var rounds [clusterActors / 2]atomic.Int64
	var ran, served atomic.Int64
	var stop atomic.Bool
	defer stop.Store(true)
	a := adder()
	a.service = func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/count" { // each sidecar also asks for the health
			served.Add(1)
		}
	}
	a.methods["back"] = func(c *call) any { return c.within(c.id[1:], "add", "[]").status }
	a.methods["busy"] = func(c *call) any {
		n := int(c.id[0] - '0')
		if n == 0 && c.header.Get("X-Holdfast-Attempt") == "1" {
			return breakOff()
		}
		for ran.Add(1); !stop.Load(); rounds[n].Add(1) {
			want(t, c.within("b"+c.id, "back", "[]"), 200, actorJSON, value(200))
			c.within("sink", "add", "[]", "Pragma: async")
			c.ask("POST", "/kar/v1/event/t/publish", "1")
			c.ask("PUT", fmt.Sprint("/kar/v1/actor/A/alarm/reminders/", n, "-", rounds[n].Load()), `{"path":"/add","targetTime":"2001-01-01T00:00:00Z"}`)
			c.ask("POST", "/kar/v1/service/svc/call/count", "")
			time.Sleep(20 * time.Millisecond) // leaves the processors to other tests
		}
		return nil
	}
	front := c.join(&app{}, offersNothing, patient)
	c.join(a, patient)
	c.join(a, patient)
	front.ask("PUT", "/kar/v1/actor/A/listener/events/t", `{"path":"/add","topic":"t"}`)
	for n := range rounds {
		front.invoke(fmt.Sprint(n), "busy", "[]", "Pragma: async")
	}
	progressOfAll := func() {
		for n := range rounds {
			before := rounds[n].Load()
			livetest.Eventually(t, "the method continues", func() bool { return rounds[n].Load() > before })
		}
	}
	progressOfAll()
	c.disturb(progressOfAll)
	stop.Store(true)
	var sum int64
	for n := range rounds {
		got := front.invoke(fmt.Sprint(n), "add", "[]") // waits for the end of the method
		want(t, got, 200, actorJSON, value(rounds[n].Load()+1))
		sum += rounds[n].Load()
	}
	for _, id := range []string{"sink", "listener", "alarm"} {
		livetest.Eventually(t, id+" has counted all rounds", func() bool { return front.ask("GET", "/kar/v1/actor/A/"+id+"/state/n", "").body == fmt.Sprint(sum) })
		want(t, front.invoke(id, "add", "[]"), 200, actorJSON, value(sum+1))
	}
	if ran.Load() != int64(len(rounds)) || served.Load() != sum {
		t.Errorf("the method ran %d times and the service %d times, want %d and %d", ran.Load(), served.Load(), len(rounds), sum)
	}
	a.checkOneInstance(t)
}

func TestOperatorsSeeAllNodes(t *testing.T) {
	fulltest.Drill(t)
	c := newCluster(t, fulltest.Count(2, 3), frontend.Config{AttemptsMax: 1})
	p := c.join(&app{methods: map[string]method{"poison": func(*call) any { return breakOff() }}})
	for n := range clusterActors {
		p.invoke(fmt.Sprint("x", n), "poison", "[]", "Pragma: async")
	}
	p.ask("PUT", "/kar/v1/actor/A/stored/state/n", "1")
	// The first address is dead, and the second is not the one that the cluster lists.
	caller, err := sidecar.Call(t.Context(), sidecar.CallerConfig{App: "app", Server: "127.0.0.1:1, " + c.nodes[1].wire.server, Wait: patience, Logger: discard})
	if err != nil {
		t.Fatal(err)
	}
	defer caller.Close()
	ask := func(kind remote.RequestKind) *remote.Answer {
		a, err := caller.DoRequest(t.Context(), &remote.Request{Kind: kind})
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	count := func(kind remote.RequestKind, text string) int {
		return strings.Count(string(ask(kind).Result.Body), text)
	}
	livetest.Eventually(t, "all invocations are in quarantine", func() bool { return count(remote.RequestQuarantined, "/poison") == clusterActors })
	for left := clusterActors - 1; left >= 0; left-- {
		decide(t, caller, quarantined(t, caller), false)
		livetest.Eventually(t, "the invocation is dropped", func() bool { return count(remote.RequestQuarantined, "/poison") == left })
	}
	if count(remote.RequestActors, `"x`) != clusterActors || count(remote.RequestInstances, `"x`) != clusterActors || count(remote.RequestInstances, "stored") != 1 {
		t.Errorf("got active actors %s of %s", ask(remote.RequestActors).Result.Body, ask(remote.RequestInstances).Result.Body)
	}
	if a := ask(remote.RequestPurge); a.Count == 0 || count(remote.RequestInstances, "stored") != 0 {
		t.Errorf("an actor is stored after the purge, whose answer is %+v", a)
	}
}

// Otherwise an innocent invocation would be blamed each time that a suspect of another node ends
// the process.
func TestSuspectsOfAllNodesTakeTurns(t *testing.T) {
	fulltest.Drill(t)
	c := newCluster(t, 2, frontend.Config{})
	var running atomic.Int64
	p := c.join(&app{methods: map[string]method{"suspect": func(c *call) any {
		if c.header.Get("X-Holdfast-Attempt") == "1" {
			return breakOff()
		}
		defer running.Add(-1)
		together := running.Add(1)
		time.Sleep(20 * time.Millisecond) // for a suspect that does not wait
		return together
	}}})
	var answers []<-chan response
	for n := range clusterActors {
		answers = append(answers, later(func() response { return p.invoke(fmt.Sprint("x", n), "suspect", "[]") }))
	}
	for _, answer := range answers {
		want(t, <-answer, 200, actorJSON, value(1))
	}
}

// By default, kar run logs only errors.
func TestNodeThatStaysOutOfReachIsLoggedAsAnError(t *testing.T) {
	fulltest.Slow(t, "waits for the log")
	c := newCluster(t, 2, frontend.Config{})
	unreached := c.nodes[1].wire
	unreached.cut()

	log := new(livetest.Buffer)
	c.join(adder(), func(config *sidecar.Config) {
		config.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelError}))
	})

	line := fmt.Sprintf(`msg="a server is out of reach: trying again" server=%s error=`, unreached.address())
	livetest.Eventually(t, "the log names the node and the cause", func() bool { return strings.Contains(log.String(), line) })
}
