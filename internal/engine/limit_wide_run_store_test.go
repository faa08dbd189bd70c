package engine

import (
	"strconv"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestWideRunWaitsForTheStoreAndStallsNoOtherKey(t *testing.T) {
	const turnsPerBatch, turns = 2, 4 * stallBatches
	r, d := newRowsRig(t, Limits{})
	count := 0
	r.program[msg.HandlerRun] = func(*msg.Turn) *msg.Outcome {
		count++
		return &msg.Outcome{Unfinished: count < turns, Ended: count == turns,
			Steps: []msg.Step{{Kind: msg.StepLocal, Output: msg.Payload{Body: make([]byte, batchBytes/turnsPerBatch)}}}}
	}
	d.stuck = true
	r.mustCall("a", "add")
	r.submitFlow("w")
	r.advance(3 * unfinishedPause)
	wantText(t, "turns, and another key", "2 [2]", count, r.ask("a", "add"))
	d.stuck = false
	r.drain()
	r.advance(time.Second)
	wantText(t, "turns after the write", strconv.Itoa(turns)+" completed", count, r.describe("w").Status)
}
