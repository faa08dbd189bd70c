//go:build integration

package embedding

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// Goal: a run that a conditional policy begins meets the limits of its queue like the first run of its ID.

// queuedChild has a child that fails or sleeps, as its input says. The workflow job sends it a start with RejectIfOpen.
func queuedChild(limits holdfast.Limits) *holdfast.App {
	line := holdfast.NewQueue("line")
	return appOf(line.Options(holdfast.QueueOptions{PerKey: limits}),
		child.InQueue(line, func(string) holdfast.Ticket { return holdfast.Ticket{Key: "k"} }),
		child.Handle(func(ctx flow, in string) (string, error) {
			if in == "fail" {
				return "", errDeclined
			}
			return in, ctx.Sleep(must(time.ParseDuration(in)))
		}),
		job.Handle(func(ctx flow, id string) (string, error) {
			child.Send(ctx, id, "2s", rejectIfOpen)
			return "", nil
		}),
		parent.Handle(func(ctx flow, id string) (string, error) { return child.Call(ctx, id, "1s", rejectIfOpen) }))
}

func (r *rig) statusesOfChild(id string) string {
	var statuses []string
	for _, run := range must(child.Runs(r.c, id)) {
		statuses = append(statuses, run.Status)
	}
	return strings.Join(statuses, " ")
}

func TestFullBacklogRefusesAConditionalStartAndKeepsTheEarlierRuns(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		app := queuedChild(holdfast.Limits{Concurrency: 1, Backlog: 1})
		r.start(app)
		for _, id := range []string{"done", "sent", "called", "renewed"} {
			must(child.Call(r.c, id, "0s"))
		}
		is(t, errorOf(child.Call(r.c, "failed", "fail")), errDeclined)
		must(child.Submit(r.c, "running", "1h"))
		must(child.Submit(r.c, "waiting", "1s"))

		for range 15 {
			matches(t, r.send("POST /v1/workflows/child/done?on_conflict=reject_if_open", `"1s"`, "Idempotency-Key", "k"), "^429")
			matches(t, r.send("POST /v1/workflows/child/failed?on_conflict=renew_if_failed&wait=1m", `"1s"`), "^429")
		}
		is(t, errorOf(parent.Call(r.c, "1", "called")), holdfast.ErrResourceExhausted)
		must(job.Call(r.c, "1", "sent"))
		matches(t, r.send("POST /v1/workflows/child/renewed?on_conflict=renew", `"1s"`), "^202")
		time.Sleep(time.Second)
		r.stop()

		equal(t, r.start(app).statusesOfChild("done"), "completed failed")
		equal(t, r.deadLetters(), 1)
		time.Sleep(2 * time.Hour)
		matches(t, r.send("POST /v1/workflows/child/done?on_conflict=reject_if_open&wait=1m", `"1s"`, "Idempotency-Key", "k"), `^200 .*"result":"1s"`)
		equal(t, r.statusesOfChild("done"), "completed completed")
		equal(t, must(child.Call(r.c, "failed", "1s", renewIfFailed)), "1s")
		equal(t, r.statusesOfChild("failed"), "failed completed")

		matches(t, r.send("POST /v1/bulk/dead-letters/redeliver?kind=child&until=0s", ""), "^200")
		time.Sleep(time.Minute)
		equal(t, must(child.Result(r.c, "sent")), "2s")
	})
}

func TestDebounceHoldsEachConditionalStartOfAnID(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(queuedChild(holdfast.Limits{Debounce: time.Minute}))
		for range 2 {
			first := must(child.Submit(r.c, "a", "0s", rejectIfOpen))
			time.Sleep(time.Second)
			is(t, errorOf(child.Submit(r.c, "a", "0s", rejectIfOpen)), holdfast.ErrConflict)

			must(child.Call(r.c, "b", "0s", rejectIfOpen))
			is(t, errorOf(first.Await(r.c)), holdfast.ErrSuperseded)
		}
	})
}

func TestStepsOfAWaitingRunHideItsPolicy(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(queuedChild(holdfast.Limits{Concurrency: 1}))
		must(child.Call(r.c, "1", "0s"))
		must(child.Submit(r.c, "running", "1h"))
		must(child.Submit(r.c, "1", "7s", rejectIfOpen))

		steps := r.send("GET /v1/workflows/child/1/steps", "")
		matches(t, steps, `^200 .*"queued"`)
		lacks(t, steps, "on-conflict")
	})
}

func TestSignalBehindARefusedConditionalStartIsADeadLetter(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		line := holdfast.NewQueue("line")
		r.start(appOf(line.Options(holdfast.QueueOptions{PerKey: holdfast.Limits{Concurrency: 1, Backlog: 1}}),
			child.InQueue(line, func(string) holdfast.Ticket { return holdfast.Ticket{Key: "k"} }),
			child.Handle(func(ctx flow, in string) (string, error) { return in, ctx.Sleep(must(time.ParseDuration(in))) }),
			job.Handle(func(ctx flow, id string) (string, error) {
				child.Send(ctx, id, "2s", rejectIfOpen)
				release.Send(ctx, id, holdfast.None)
				return "", nil
			})))
		must(child.Call(r.c, "1", "0s"))
		must(child.Submit(r.c, "running", "1h"))
		must(child.Submit(r.c, "waiting", "1s"))

		must(job.Call(r.c, "1", "1"))
		time.Sleep(time.Second)

		equal(t, r.deadLetters(), 2)
		matches(t, r.send("GET /v1/dead-letters", ""), "release of child/1 was given up")
	})
}

func TestRefusedConditionalStartsSurviveFaults(t *testing.T) {
	test := func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			must(child.Call(c, "1", "0s"))
			must(child.Submit(c, "running", "1000h"))
			must(child.Submit(c, "waiting", "0s"))
			for n := range 3 {
				is(t, errorOf(parent.Call(c, fmt.Sprint(n), "1")), holdfast.ErrResourceExhausted)
			}

			is(t, child.Cancel(c, "running"), nil)
			must(child.Result(c, "waiting"))
			must(child.Call(c, "1", "1s", rejectIfOpen, holdfast.IdempotencyKey("k")))
			if runs := must(child.Runs(c, "1")); len(runs) != 2 {
				w.Fatalf("got the runs %v, want the first and the last", runs)
			}
		})
	}
	holdfasttest.Run(t, queuedChild(holdfast.Limits{Concurrency: 1, Backlog: 1}), test, holdfasttest.AllFaults())
}
