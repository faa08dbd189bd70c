package engine

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// TestCheckOfOpenRunsReadsNoMoreRowsAmongMoreEndedOnes also has an open run that only the log has, and so not the index.
func TestCheckOfOpenRunsReadsNoMoreRowsAmongMoreEndedOnes(t *testing.T) {
	measure := func(endedBetween int) (reads int) {
		r, d := newRowsRig(t, Limits{})
		r.unverified = true
		for _, id := range []string{"a", "c", "e"} {
			r.startFlow(id, action{Do: "sleep", For: time.Hour})
			for n := range endedBetween {
				r.startFlow(fmt.Sprint(id, "-", n))
			}
		}
		r.saveAll()
		d.stuck = true
		r.startFlow("d", action{Do: "sleep", For: time.Hour})

		var checked []string
		r.program[msg.HandlerCheck] = func(t *msg.Turn) *msg.Outcome {
			checked = append(checked, t.Message.Target.Key)
			return &msg.Outcome{}
		}
		r.restart(nil)
		r.countSnapshotReads()
		d.read, d.blocked = 0, nil
		for !r.partitions[0].checks.done {
			r.call(msg.Request{Operation: msg.OperationCheck})
		}

		if want := []string{"a", "c", "d", "e"}; !slices.Equal(checked, want) || len(d.blocked) > 0 {
			t.Errorf("got the checks %q with %d reads within steps, want %q without any", checked, len(d.blocked), want)
		}
		return d.read
	}

	if few, many := measure(4), measure(40); few != many {
		t.Errorf("got %d rows read among few ended runs, and %d among many; want the same", few, many)
	}
}
