package engine

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestRemindersOfOneEntityTakeSeveralSlices(t *testing.T) {
	const count, bytes, budget = 200, 1000, 4000
	r := newRig(t, 1, Limits{}, thing("remind", "add")).withCheckpoints()
	r.program["remind"] = func(turn *msg.Turn) *msg.Outcome {
		o := &msg.Outcome{}
		for n := range count {
			o.Remind = append(o.Remind, msg.Reminder{Name: fmt.Sprint(n), Handler: "add", Due: turn.Now.Add(time.Hour), Payload: body(strings.Repeat("x", bytes))})
		}
		return o
	}
	r.mustCall("a", "remind")
	p := r.partitions[0]
	p.BeginCheckpoint()
	for done := false; !done; {
		var slice []byte
		if slice, done = p.Slice(nil, budget); len(slice) > budget+2*bytes {
			t.Fatalf("got a slice of %d bytes, want at most %d", len(slice), budget+2*bytes)
		}
	}
	r.sameAfterReplay()
}
