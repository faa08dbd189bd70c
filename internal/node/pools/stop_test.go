package pools

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a worker stops at once if the last owner has stored its outcome, and keeps one that the log lacks.
func TestNextOwnerTakesOnlyAStoredOutcome(t *testing.T) {
	for _, stored := range []bool{true, false} {
		r := newRig(1, 1)
		r.submit(0, permitted("x"))
		r.finish()
		r.cut()
		r.groups[0] = r.open(0, 1)
		r.durable = nil
		r.events = nil
		r.connect()
		r.worker.Drain()
		for _, answer := range r.durable {
			answer(msg.Reply{Found: !stored})
		}
		r.pass(time.Second)
		if got := r.worker.Drained(); got != stored {
			t.Errorf("stored %v: got drained %v", stored, got)
		}
		if !stored {
			r.submit(0, permitted("x"))
			r.expect(t, "1s use x ended=true began=true ago=0s")
		}
	}
}

func TestStopTakesOnlyTheHeldAttemptsWithPermits(t *testing.T) {
	r := newRig(1, 1)
	begun, held := permitted("begun"), permitted("held")
	plain := attemptOf("a", "plain")
	for _, run := range []*msg.TaskRun{begun, held, plain} {
		run.Task.Once = msg.OnceReady
	}
	r.submit(0, begun)
	r.consent()
	r.table.BeginStop()
	r.submit(0, held, plain, permitted("repeatable"))
	if got := append(r.table.TakeHeld(), r.table.TakeHeld()...); len(got) != 1 || got[0] != held {
		t.Errorf("got %+v, want the held attempt once", got)
	}
}
