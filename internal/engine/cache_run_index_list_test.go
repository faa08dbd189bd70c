package engine

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestListsByStatusPrefixScheduleAndParentReadNoOtherRuns(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	r.unverified = true
	want(t, r.call(delayedStart(time.Hour, "x", msg.ConflictAttach)), "")
	for n := range 6 {
		r.startFlow(msg.ScheduledRunID([]string{"m", "m", "m@eu"}[n%3], msg.Time(n+1)), action{Do: []string{"fail", "await"}[n%2], Name: "x"})
	}
	parent := msg.Survey{Since: 1, Until: r.now, Uncounted: true}
	parent.SetParents([]msg.Starter{msg.StarterOf(flowRef(msg.ScheduledRunID("m", 1)))})
	r.advance(time.Second)
	lists := []struct {
		msg.Survey
		rows int
	}{
		{msg.Survey{Conditions: 1 << msg.ConditionFailed}, 3},
		{msg.Survey{Conditions: 1 << msg.ConditionCompleted}, 10},
		{msg.Survey{Conditions: scan.Active | scan.Unscheduled}, 3},
		{msg.Survey{Conditions: scan.Scheduled}, 1},
		{msg.Survey{Prefix: "m@", Counted: true}, 6},
		{msg.Survey{Prefix: "m@", Schedule: "m", Counted: true}, 4},
		{msg.Survey{Since: 1, Counted: true, Uncounted: true}, 10},
		{parent, 1},
	}

	started := 0
	measure := func(runs int) (reads []int) {
		for ; started < runs; started++ {
			r.startFlow(fmt.Sprint([]string{"a", "z"}[started%2], started))
		}
		r.saveAll()
		for _, l := range lists {
			q := l.Survey
			q.Subject, q.Kind, q.Limit = msg.SubjectRuns, "flow", 10
			q.FromIndex, q.Descending = true, true
			d.read = 0
			sum, _ := r.gather(q)
			wantText(t, fmt.Sprintf("rows of %+v", l.Survey), fmt.Sprint(l.rows), len(sum.Rows))
			reads = append(reads, d.read, sum.Examined)
		}
		return reads
	}

	if few, many := measure(80), measure(400); !slices.Equal(few, many) {
		t.Errorf("got %v rows read and examined among few runs, and %v among many; want the same", few, many)
	}
}
