//go:build integration

package embedding

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a stopping server answers the calls on which another one works, and waits for no lock and no run. Method: real
// servers on loopback. A wrong wait would take their timeout of an hour.

// slowBoxes tells which server has begun a slow update.
type slowBoxes chan *rig

func (began slowBoxes) appFor(r *rig) *holdfast.App {
	return appOf(child.Handle(func(ctx flow, in string) (string, error) {
		if _, err := touch.Call(ctx, "locked", "0s"); err != nil {
			return "", err
		}
		return in, ctx.Sleep(time.Hour)
	}).Locks(func(string) []holdfast.Ref { return []holdfast.Ref{boxes.Ref("locked")} }),
		touch.Handle(func(ctx *holdfast.UpdateContext[string], in string) (string, error) {
			began <- r
			return sleeps(ctx.Context(), in)
		}))
}

func patiently(c *server.Config) { c.ShutdownTimeout = time.Hour }

func (began slowBoxes) check(t *testing.T, servers []*rig) {
	must(child.Submit(servers[0].c, "holder", ""))
	<-began
	must(touch.Call(servers[0].c, "slow", "0s"))
	r := servers[(slices.Index(servers, <-began)+1)%len(servers)]
	var calls sync.WaitGroup
	calls.Go(func() { equal(t, codeOf(touch.Call(r.c, "locked", "0s")), "unavailable") })
	calls.Go(func() { equal(t, codeOf(child.Call(r.c, "holder", "")), "unavailable") })
	calls.Go(func() { matches(t, r.send("POST /v1/workflows/child/holder?wait=5m", `""`), "^503") })
	calls.Go(func() { equal(t, codeOf(touch.Call(r.c, "slow", "8s")), "8s") }) // longer than a leader would wait
	<-began
	r.stop()
	calls.Wait()
}

func TestStoppingFollowerAnswersASlowCall(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	began := make(slowBoxes, 10)
	began.check(t, startReplicas(t, began.appFor))
}

func TestStoppingNodeAnswersASlowCallOfAnother(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	began := make(slowBoxes, 10)
	inCluster := inNewCluster(t)
	nodes := []*rig{newRig(t), newRig(t)}
	for _, r := range nodes {
		r.start(began.appFor(r), inCluster, patiently)
	}
	livetest.Eventually(t, "the balance", func() bool { return strings.Count(nodes[1].log.String(), "log group opened") == 2 })
	began.check(t, nodes)
}
