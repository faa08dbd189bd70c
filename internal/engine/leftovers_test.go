package engine

import (
	"strconv"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestEndOfAWideRunLeavesItsTimersToTicks(t *testing.T) {
	r, d, _ := startWideRun(t)
	d.stuck = false
	r.drain()
	r.advance(time.Second)
	p := d.owner
	r.stepOnly(0, msg.Command{Kind: msg.CommandRequest, Waiter: new(caller), Request: &msg.Request{Operation: msg.OperationTerminate, Target: flowRef("w")}})
	wantText(t, "leftovers", "1", p.leftovers.Len())
	wantText(t, "unvisited timers", strconv.Itoa(wideTurns*batchRows-2*leftoverBatch), p.leftovers.At(0).reminders.Len()) // dropTasks stops a batch, too
	r.drain()
	wantText(t, "leftovers, and the timer of the retention", "0 1", p.leftovers.Len(), p.timers.Len())
}
