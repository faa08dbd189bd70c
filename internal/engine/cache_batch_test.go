package engine

import (
	"strconv"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

const wideTurns = 6

// startWideRun starts a run that sets batchRows timers in each of wideTurns turns, and then waits. Its disk is stuck.
func startWideRun(t *testing.T) (r *rig, d *disk, turns *int) {
	r, d = newRowsRig(t, Limits{})
	r.withRoom().saveAll()
	turns = new(int)
	r.program[msg.HandlerRun] = func(turn *msg.Turn) *msg.Outcome {
		*turns++
		o := &msg.Outcome{Unfinished: *turns < wideTurns}
		for n := range batchRows {
			o.Remind = append(o.Remind, msg.Reminder{Name: strconv.Itoa(*turns*batchRows + n), Handler: msg.HandlerRun, Due: turn.Now.Add(time.Hour)})
		}
		return o
	}
	d.stuck = true
	r.submitFlow("w")
	return r, d, turns
}

// writeOne writes the batch of a stuck disk, and lets a wide run continue.
func (r *rig) writeOne(d *disk) {
	d.stuck = false
	r.serve(d.owner)
	d.stuck = true
	r.drain()
	r.advance(unfinishedPause)
}

func TestEachBatchOfAWideRunHasOneTurn(t *testing.T) {
	r, d, turns := startWideRun(t)
	for written := range wideTurns - 1 {
		if *turns != written+2 || d.count(rows.TablePart) != written*batchRows {
			t.Fatalf("after %d batches: got %d turns and %d rows, want %d and %d", written, *turns, d.count(rows.TablePart), written+2, written*batchRows)
		}
		r.mustCall("a", "add")
		r.writeOne(d)
	}
	d.stuck = false
	r.saveAll()
	i := d.owner.instances.get(flowRef("w"))
	wantText(t, "exact size and due row of the waiting run", "true true", i.row.partBytes == i.sizeOfParts(), i.row.due > r.now)
	r.sameAsLog()
}

func TestBatchOfAWideRunReadsOnlyChangedParts(t *testing.T) {
	_, d, _ := startWideRun(t)
	i, b := d.owner.instances.get(flowRef("w")), new(Batch)
	i.owned.reminders.Put("unchanged", nil) // reading it panics
	defer i.owned.reminders.Remove("unchanged")
	d.owner.cache.saveParts(b, i)
	d.owner.cache.saveDue(b, i)
	wantText(t, "rows", strconv.Itoa(batchRows), len(b.changes))
}

func TestWideRunContinuesFromItsRowsAfterACrash(t *testing.T) {
	r, d, turns := startWideRun(t)
	r.writeOne(d)
	d.stuck = false
	r.serve(d.owner)
	r.stepOnly(0, msg.Command{Kind: msg.CommandTick})
	r.serve(d.owner)
	wantText(t, "turns, and all are saved", "3 true", *turns, d.owner.cache.savedIndex == d.owner.index)
	r.restart(nil)
	r.advance(time.Second)
	r.saveAll()
	wantText(t, "rows of timers", strconv.Itoa(wideTurns*batchRows), d.count(rows.TablePart))
	r.sameAsLog()
}
