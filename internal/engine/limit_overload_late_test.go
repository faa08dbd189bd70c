package engine

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestCallThatExpiresBeforeAnExecutorLeavesNoTrace(t *testing.T) {
	r, _ := newRowsRig(t, Limits{})
	r.holding["a"], r.unverified = true, true
	call := msg.Request{Target: ref("a"), Handler: "add", Deadline: r.now.Add(time.Second), Identity: msg.Identity{IdempotencyKey: "k"}}
	late := r.request(call)
	expired := &msg.Outcome{Run: r.runs[0].turn.Run, Fault: "withdrawn", Passing: true, Err: msg.Errorf(msg.CodeDeadlineExceeded, "late")}
	r.runs = nil
	r.step(r.place(call.Target), msg.Command{Kind: msg.CommandOutcome, Outcome: expired})
	repeat := r.request(call)
	r.finishHeld("a")
	wantText(t, "the call, its repeat and the faults", "[deadline_exceeded] [1] 0", late, repeat, r.stats().Faults)
}
