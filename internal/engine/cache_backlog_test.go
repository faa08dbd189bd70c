package engine

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestOtherKindsWakeBesideABacklogInTheStore(t *testing.T) {
	r, _ := newRowsRig(t, Limits{})
	r.holding[msg.HandlerRun], r.unverified = true, true
	for n := range 2*wokenMax + 100 {
		r.submitFlow(fmt.Sprint(n))
	}
	r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("a"), Handler: "add", NotBefore: r.now.Add(time.Minute)})
	r.saveAll()
	for range 30 {
		r.advance(50 * wakePause)
	}
	wantText(t, "entities and lanes", "1 1", r.stats().Entities, len(r.partitions[0].cache.lanes))
	r.finishHeld(msg.HandlerRun)
	r.advance(time.Minute)
	wantText(t, "open runs and lanes", "0 0", r.stats().Workflows, len(r.partitions[0].cache.lanes))
}

func TestEndedAndSleepingRunsLeaveAmpleMemory(t *testing.T) {
	r, _ := newRowsRig(t, Limits{})
	r.withRoom().unverified = true
	midnight := r.now.Add(time.Hour)
	for n := range waitingMax + 1000 {
		r.call(msg.Request{Operation: msg.OperationSubmit, Target: flowRef(fmt.Sprint(n)), Handler: msg.HandlerRun, Payload: script(), NotBefore: midnight})
	}
	r.saveAll()
	wantText(t, "sleepers in memory", fmt.Sprint(waitingMax), r.stats().Cached)
	r.advance(time.Hour)
	r.advance(time.Minute)
	r.saveAll()
	wantText(t, "open runs, and ended ones in memory", fmt.Sprint(0, endedMax), r.stats().Workflows, r.stats().Cached)
}

func TestLargeEndedRunsLeaveANewServer(t *testing.T) {
	r, _ := newRowsRig(t, Limits{})
	r.withRoom().unverified = true
	result := msg.Payload{Body: make([]byte, endedBytesMax/endedMax)}
	r.program[msg.HandlerRun] = func(turn *msg.Turn) *msg.Outcome {
		return &msg.Outcome{Run: turn.Run, Ended: true, Output: result}
	}
	for n := range endedMax + 10 {
		r.submitFlow(fmt.Sprint(n))
	}
	r.saveAll()
	wantText(t, "open runs, and ended ones in memory", fmt.Sprint(0, endedMax), r.stats().Workflows, r.stats().Cached)
}

func TestPostponedRunsWaitForASlowStore(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	r.holding[msg.HandlerRun], r.unverified = true, true
	for n := range wokenMax + 10 {
		d.stuck = n >= wokenMax
		r.submitFlow(fmt.Sprint(n))
	}
	r.advance(2 * postponeFor)
	d.stuck = false
	r.saveAll()
	wantText(t, "turns", fmt.Sprint(wokenMax), r.stats().Running)
	r.finishHeld(msg.HandlerRun)
	for range 10 {
		r.advance(postponeMax)
	}
	wantText(t, "open runs", "0", r.stats().Workflows)
}
