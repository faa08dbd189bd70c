//go:build integration

package embedding

import (
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: an ID can have many runs, and a run can have many starts.

// shipsTwice calls the child that its input names, and then calls it again.
func shipsTwice() *holdfast.App {
	return appOf(child.Handle(func(ctx flow, in string) (string, error) { return in, ctx.Sleep(time.Millisecond) }),
		job.Handle(func(ctx flow, id string) (string, error) {
			must(child.Call(ctx, id, ""))
			return child.Call(ctx, id, "")
		}))
}

func checkOldChildren(t *testing.T, nodes ...*rig) {
	c := nodes[0].c
	must(job.Call(c, "other", "shared"))
	for _, id := range []string{"", "", "shared", "a", "b"} {
		must(job.Call(c, "1", id, renew))
	}
	is(t, job.Restart(c, "1"), nil)
	must(job.Result(c, "1"))

	must(job.Submit(c, "1", "a", renew))
	for must(job.Status(c, "1")).Parked == "" {
		if status := must(job.Status(c, "1")); status.Status != "running" {
			t.Fatalf("got %+v, want a parked run", status)
		}
		time.Sleep(10 * time.Millisecond)
	}
	matches(t, must(job.Status(c, "1")).Parked, "child/a has ended in an earlier run")
}

func TestChildOfAnEarlierRunParksTheLaterOne(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) { checkOldChildren(t, r.start(shipsTwice())) })
}

func TestChildOfAnEarlierRunParksTheLaterOneInACluster(t *testing.T) {
	checkOldChildren(t, twoNodes(t, shipsTwice)...)
}

func checkStartsBeyondTheCallers(t *testing.T, nodes ...*rig) {
	const start = "POST /v1/workflows/job/1?on_conflict=renew&wait="
	c := nodes[0].c
	joined, refused := holdfast.IdempotencyKey("joined"), holdfast.IdempotencyKey("refused")
	var starts sync.WaitGroup
	for range 27 { // with the last one, these fill the 1,000 places
		starts.Go(func() {
			for range 37 {
				must(job.Submit(c, "1", "a", renew))
			}
		})
	}
	starts.Wait()
	last := must(job.Submit(c, "1", "a", renew))
	for _, r := range nodes {
		matches(t, r.send(start+"0", `"b"`), `^202 .*"running"`)
		is(t, errorOf(must(job.Submit(r.c, "1", "b", renew, joined)).Await(r.c)), holdfast.ErrResourceExhausted)
		matches(t, r.send(start+"1m", `"b"`, "Idempotency-Key", "joined"), `^429 .*is running.*"final":true`)
		matches(t, r.send(start+"1m", `"b"`, "Idempotency-Key", "refused"), "^429 .*is running.*}}$")
		is(t, errorOf(job.Call(r.c, "1", "b", renew, refused)), holdfast.ErrResourceExhausted)
		lacks(t, r.log.String(), "input failed")
	}
	must(ask.Call(c, "1", ""))
	equal(t, must(last.Await(c)), "a")
	must(job.Submit(c, "1", "b", renew, joined))
	equal(t, len(must(job.Runs(c, "1"))), 1)
	must(job.Submit(c, "1", "b", renew, refused))
	equal(t, must(ask.Call(c, "1", "")), "b")
	matches(t, nodes[0].send("GET /v1/dead-letters", ""), `"dead_letters":\[\]`)
}

func TestStartBeyondTheCallersJoinsUnlessItWaits(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) { checkStartsBeyondTheCallers(t, r.start(appOf(repliesOnce()))) })
}

func TestStartBeyondTheCallersJoinsInACluster(t *testing.T) {
	checkStartsBeyondTheCallers(t, twoNodes(t, func() *holdfast.App { return appOf(repliesOnce()) })...)
}

func TestCleanupKeepsTheRunsOfAnIDApart(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var b bank
		r.start(appOf(work.Handle(b.wire), job.Handle(func(ctx flow, in string) (string, error) {
			ctx.Cleanup(func(flow) error { return nil })
			return work.Call(ctx, in)
		})))
		began := time.Now()
		r.submitEach("slow")
		is(t, job.Cancel(r.c, "slow"), nil)
		equal(t, must(job.Result(r.c, "slow")), "slow") // The last step was under way, so the run completes.
		equal(t, time.Since(began).Round(time.Second), time.Second)
	})
}
