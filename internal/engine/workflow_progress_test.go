package engine

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: progress is stored when it changes, outlasts its run, and wakes watchers for nothing else.
// Method: scripts whose progress is their last signal.

func newProgressRig(t *testing.T) *rig {
	r := newFlowRig(t, Limits{})
	r.program[msg.HandlerRun] = func(turn *msg.Turn) *msg.Outcome {
		o := interpret(turn)
		for _, d := range turn.Deliveries {
			if d.Kind == msg.DeliverySignal {
				o.Progress = &d.Payload
			}
		}
		return o
	}
	return r
}

func (r *rig) watchProgress(seen msg.Reply) *caller {
	return r.request(msg.Request{Operation: msg.OperationProgress, Target: flowRef("w"), Wait: true, Version: seen.Version})
}

func wantProgress(t *testing.T, reply msg.Reply, want string) msg.Reply {
	t.Helper()
	got := reply.Workflow.ShownStatus()
	if p := reply.Workflow.Progress; p != nil {
		got += " " + string(p.Body)
	}
	if got != want || reply.Version == 0 || reply.Version >= 1<<53 || reply.State != nil || len(reply.Workflow.Output.Body) > 0 {
		t.Fatalf("got %q in %+v, want only %q with a version", got, reply, want)
	}
	return reply
}

func TestWatcherOfProgressWakesOnlyForItsValueAndStatus(t *testing.T) {
	r, await := newProgressRig(t), action{Do: "await"}
	watcher := r.watchProgress(msg.Reply{})
	want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: flowRef("w"), Handler: msg.HandlerRun,
		Payload: script(await, await, action{Do: "call", Name: "x"}, await, await), NotBefore: r.now.Add(time.Minute)}), "")
	watcher = r.watchProgress(wantProgress(t, watcher.reply(t), "scheduled"))
	r.advance(time.Minute)
	watcher = r.watchProgress(wantProgress(t, watcher.reply(t), "running"))
	r.signal("w", "1")
	watcher = r.watchProgress(wantProgress(t, watcher.reply(t), "running 1"))

	before := len(r.log)
	r.signal("w", "1")
	for _, l := range r.log[before:] {
		if record, err := msg.DecodeRecord(l.bytes); err != nil || record.Workflow != nil {
			t.Errorf("got %+v, %v of a turn with the same progress, want a record without the header", record, err)
		}
	}
	r.operate(msg.OperationPause, "w")
	r.operate(msg.OperationResume, "w")
	if !watcher.isWaiting() {
		t.Fatalf("got %+v without a change", watcher.replies)
	}
	r.signal("w", "2")
	watcher = r.watchProgress(wantProgress(t, watcher.reply(t), "running 2"))
	r.operate(msg.OperationRestart, "w")
	watcher = r.watchProgress(wantProgress(t, watcher.reply(t), "running"))
	r.operate(msg.OperationTerminate, "w")
	last := wantProgress(t, watcher.reply(t), "terminated")
	wantProgress(t, r.watchProgress(last).reply(t), "terminated") // at once
	r.sameAfterReplay()
}

func TestProgressOutlastsItsRunInTheStore(t *testing.T) {
	test := func(t *testing.T, r *rig) {
		r.submitOnce("w", action{Do: "await"})
		r.signalOnce("w", "7")
		for n := range 12 {
			r.submitOnce(fmt.Sprint(n))
		}
		r.advance(time.Minute)
		if r.partitions[r.place(flowRef("w"))].instances.byRef[flowRef("w")] != nil {
			t.Fatal("the run is still in memory")
		}
		clear(r.program)
		wantProgress(t, r.operate(msg.OperationProgress, "w"), "completed 7")
	}
	crashAfterEachRecord(t, newProgressRig, test)
}

func TestWatcherOfProgressWakesWhenItsRunIsRefused(t *testing.T) {
	r, watch := newFullRig(t), msg.Request{Operation: msg.OperationProgress, Target: flowRef("d"), Wait: true}
	r.holding[msg.QueueAsk] = true
	r.mustCall("sender", "drop")
	watch.Version = r.call(watch).Version
	watcher := r.request(watch)
	if watch.Version == 0 || !watcher.isWaiting() {
		t.Fatalf("got version %d and %+v, want a watcher of a run", watch.Version, watcher.replies)
	}
	r.finishHeld(msg.QueueAsk)
	if reply := watcher.reply(t); reply.Found || reply.Version != 0 || reply.Err != nil {
		t.Errorf("got %+v, want no run", reply)
	}
}
