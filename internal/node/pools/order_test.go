package pools

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// Goal: the order of queues holds in the line for slots, and operators see that line. Method: attempts come
// while another one has the only slot of the rig's worker.

// arrival is a number of attempts, which are called after their key.
type arrival struct {
	group, count         int
	activity, queue, key string
	priority             int64
}

func (r *rig) arrive(list ...arrival) {
	for _, a := range list {
		for range a.count {
			run := attemptOf(a.activity, a.key)
			if run.Task.Run, run.Task.Asked = msg.Index(r.table.order+1), r.now; a.queue != "" {
				run.Ticket = &msg.Ticket{Name: run.Task.Name(), Claim: msg.Claim{Queue: a.queue, Key: a.key, Priority: a.priority}}
			}
			r.submit(a.group, run)
		}
	}
}

func TestFreeSlotFollowsTheOrderOfQueues(t *testing.T) {
	for claim, c := range map[string]struct {
		groups   int
		arrivals []arrival
		want     string
	}{
		"priority":                    {1, []arrival{{0, 16, "a", "q", "x", 0}, {0, 1, "a", "q", "U", 9}}, "Uxx"},
		"priority among activities":   {1, []arrival{{0, 16, "a", "q", "x", -1}, {0, 3, "b", "q", "U", 0}}, "UUUxx"},
		"a priority without a worker": {1, []arrival{{0, 2, "new", "q", "U", 9}, {0, 2, "a", "q", "x", 0}}, "xx"},
		"tenants":                     {1, []arrival{{0, 1000, "a", "q", "x", 0}, {0, 2, "a", "q", "y", 0}}, "xyxyxx"},
		"tenants of two activities":   {1, []arrival{{0, 1000, "a", "q", "x", 0}, {0, 2, "b", "q", "y", 0}}, "xyxyxx"},
		"queues take turns":           {1, []arrival{{0, 9, "a", "q", "U", 9}, {0, 2, "b", "r", "x", 0}}, "UxUxUU"},
		"so does work without one":    {1, []arrival{{0, 9, "a", "q", "U", 9}, {0, 2, "b", "", "p", 0}}, "UpUpUU"},
		"which goes by age":           {1, []arrival{{0, 2, "b", "", "p", 0}, {0, 2, "a", "", "o", 0}, {0, 1, "b", "", "n", 0}}, "ppoon"},

		"priority among log groups": {3, []arrival{{0, 9, "a", "q", "x", -1}, {1, 9, "a", "q", "y", -1}, {2, 3, "a", "q", "U", 9}}, "UUUyxy"},
		"tenants among log groups":  {2, []arrival{{0, 500, "a", "q", "x", 0}, {1, 500, "a", "q", "x", 0}, {1, 1, "a", "q", "y", 0}}, "xxyx"},
		"no queue among log groups": {2, []arrival{{0, 2, "b", "", "p", 0}, {1, 9, "a", "q", "U", 9}}, "UpUpUU"},
		"two queues in a log group": {2, []arrival{{0, 2, "b", "r", "o", 0}, {0, 9, "a", "q", "x", 0}, {1, 9, "a", "q", "U", 9}}, "UoUxUoUU"},
	} {
		r, got := newRig(c.groups, 1), ""
		r.submit(0, attemptOf("a", "first"))
		r.arrive(c.arrivals...)
		for range c.want {
			r.finish()
			got += r.jobs[0].Target.Key
		}
		if got != c.want {
			t.Errorf("%s: got %s, want %s", claim, got, c.want)
		}
	}
}

func TestUrgentWorkOfOneLogGroupLeavesTheTurnsOfOthers(t *testing.T) {
	r, got := newRig(3, 1), ""
	r.arrive(arrival{1, 9, "a", "q", "x", 0}, arrival{2, 9, "a", "q", "y", 0})
	for range 4 {
		r.arrive(arrival{0, 1, "a", "q", "U", 9})
		for range 2 {
			r.finish()
			got += r.jobs[0].Target.Key
		}
	}
	if want := "UyUxUyUx"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestPoolShowsItsOldestWaitItsStallAndItsHolders(t *testing.T) {
	r := newRig(1, answer.SlotHoldersMax+1)
	for n := range answer.SlotHoldersMax + 1 {
		r.submit(0, attemptOf("a", fmt.Sprint(n)))
		r.pass(time.Second)
	}
	r.pass(stallAfter) // slow work is no stall while nothing waits
	came := r.now
	r.arrive(arrival{0, 2, "a", "q", "x", 0})
	r.pass(time.Second)
	r.arrive(arrival{0, 1, "a", "", "p", 0})
	r.pass(stallAfter - 2*time.Second)
	p := r.table.Status()[0]
	var holders []string
	for _, h := range p.Holders {
		holders = append(holders, h.Key)
	}
	if p.Waiting != 3 || !p.Oldest.Equal(came.Std()) || len(p.Stalled) > 0 || strings.Join(holders, "") != "0123456789" ||
		p.Holders[1] != (answer.SlotHolder{Kind: "k", Key: "1", Run: 1, Step: 1, Activity: "a", Worker: "w", Since: msg.Time(1 + time.Second).Std()}) {
		t.Errorf("got %+v, want a wait since %v and the oldest holders", p, came.Std())
	}
	if r.pass(time.Second); !slices.Equal(r.table.Status()[0].Stalled, []string{"a"}) {
		t.Errorf("got %+v after a minute, want a stall", r.table.Status()[0])
	}
	if r.finish(); len(r.table.Status()[0].Stalled) > 0 {
		t.Errorf("got %+v after the end of an attempt, want no stall", r.table.Status()[0])
	}
}

func TestAttemptsThatAskAgainAfterAStartKeepTheirOrder(t *testing.T) {
	r := newRig(1, 1)
	r.cut()
	r.groups[0] = r.open(0, 1)
	inherited := permitted("old")
	inherited.Inherited = true
	r.submit(0, inherited)
	r.connect()
	r.pass(lease * 3 / 2)
	r.arrive(arrival{0, 1, "a", "q", "x", 0}, arrival{0, 1, "a", "q", "U", 9})
	if r.pass(gatherTime); len(r.jobs) != 1 || r.jobs[0].Target.Key != "U" {
		t.Errorf("got %+v, want the urgent attempt", r.jobs)
	}
}
