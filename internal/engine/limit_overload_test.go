package engine

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func (r *rig) shed(q msg.Request) *caller {
	a, to := &caller{}, r.place(q.Target)
	r.invocations++
	q.Invocation = msg.NewInvocationID(to, 1<<16, r.invocations)
	r.step(to, msg.Command{Kind: msg.CommandRequest, Request: &q, Waiter: a, Shed: true})
	return a
}

func TestShedCallIsRefusedWithoutARecordUnlessItRepeats(t *testing.T) {
	r, _ := newRowsRig(t, Limits{})
	keyed := func(key string) msg.Request {
		return msg.Request{Target: ref("a"), Handler: "add", Identity: msg.Identity{IdempotencyKey: key}}
	}
	start := func(id string) msg.Request {
		return msg.Request{Target: flowRef(id), Handler: msg.HandlerRun, Payload: script(action{Do: "await"})}
	}
	r.call(keyed("done"))
	r.submitFlow("open", action{Do: "await"})
	before := r.partitions[0].Index()
	wantText(t, "new calls", "[resource_exhausted] [resource_exhausted] 0", r.shed(keyed("new")), r.shed(start("new")), r.partitions[0].Index()-before)
	r.holding["a"] = true
	r.request(keyed("running"))
	repeat := r.shed(keyed("running"))
	r.finishHeld("a")
	wantText(t, "repeats", "[1] [2] []", r.shed(keyed("done")), repeat, r.shed(start("open")))
}

func TestHotKeyShedsOnlyAfterAMissedDeadline(t *testing.T) {
	r, _ := newRowsRig(t, Limits{})
	r.holding["a"], r.unverified = true, true
	call := func() *caller {
		return r.request(msg.Request{Target: ref("a"), Handler: "add", Deadline: r.now.Add(time.Second)})
	}
	rush := func(turns int) (refused int) { // two calls come for each turn of 5 ms
		for range turns {
			for _, a := range []*caller{call(), call()} {
				refused += len(a.replies)
			}
			r.now = r.now.Add(5 * time.Millisecond)
			first := r.runs[0]
			r.runs = r.runs[1:]
			r.finish(first)
			r.drain()
		}
		return refused
	}
	wantText(t, "refusals before a deadline has passed", "0", rush(390))
	rush(400)
	if refused, queued := rush(200), r.stats().Queued; refused < 190 || refused > 210 || queued > 110 {
		t.Errorf("got %d refusals and %d waiting calls, want about 200 and 100", refused, queued)
	}
	patient := r.ask("a", "add")
	r.finishHeld("a")
	want(t, patient.reply(t), "")
	want(t, call().reply(t), "")
}

func TestBacklogWaitsInTheStoreAndAllOfItRuns(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		r, _ := newRowsRig(t, Limits{})
		r.holding[msg.HandlerRun], r.unverified = true, true
		const runs = 3 * wokenMax
		wakeAll := func() { // the pages of a rig have few rows
			for range 30 {
				r.advance(50 * wakePause)
			}
		}
		for n := range runs {
			r.submitFlow(fmt.Sprint(n))
		}
		wantText(t, "turns after the starts", fmt.Sprint(wokenMax), r.stats().Running)
		if restarts {
			r.saveAll()
			r.restart(nil)
		}
		wakeAll()
		if cached := r.stats().Cached; cached > 2*wokenMax+4*wakeRows {
			t.Errorf("%d of %d runs are in memory, want about %d", cached, runs, 2*wokenMax)
		}
		r.finishHeld(msg.HandlerRun)
		wakeAll()
		wantText(t, "open runs", "0", r.stats().Workflows)
	}
}

func TestPauseBeforeAMissedDeadlineIsNotTheTimeOfATurn(t *testing.T) {
	r, _ := newRowsRig(t, Limits{})
	r.holding["a"], r.unverified = true, true
	call := func(limit time.Duration) *caller {
		return r.request(msg.Request{Target: ref("a"), Handler: "add", Deadline: r.now.Add(limit)})
	}
	call(time.Hour)
	call(time.Second)
	for range 2 * hotQueue {
		call(time.Hour)
	}
	r.now = r.now.Add(30 * time.Second)
	first := r.runs[0]
	r.runs = r.runs[1:]
	r.finish(first)
	r.drain()
	patient := call(time.Minute)
	r.finishHeld("a")
	want(t, patient.reply(t), "")
}
