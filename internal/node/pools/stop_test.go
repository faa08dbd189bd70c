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
