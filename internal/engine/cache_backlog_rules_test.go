package engine

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: each rule of cache_backlog.go holds work back in its own case only. Method: each case changes one fact of a partition.

// newBacklog returns a partition whose executors have their share of first turns, and a run that has come after those.
func newBacklog(t *testing.T) (*rig, *cache, *instance) {
	r, d := newRowsRig(t, Limits{})
	r.holding[msg.HandlerRun] = true
	r.unverified = true
	r.submitFlow("0")
	c := r.partitions[0].cache
	c.runs.opening["flow"] = wokenMax // a thousand real turns would take most of the tests' time
	d.stuck = true
	r.submitFlow("last")
	return r, c, c.instances.byRef[flowRef("last")]
}

func wakeUpOf(kind string, count int) *wakeUp {
	a := new(wakeUp)
	a.Rows = slices.Grow(a.Rows, count)[:count]
	for n := range a.Rows {
		a.Rows[n].Ref.Kind = kind
	}
	return a
}

func TestShareOfABacklogFollowsPartitionsAndMemory(t *testing.T) {
	r := newRig(t, 128, Limits{}, thing("add"))
	r.program["add"] = add
	r.mustCall("a", "add")
	c := r.partitions[r.place(ref("a"))].cache
	wantText(t, "share with full memory", fmt.Sprint(wokenMin), c.backlogShare())
	r.withRoom().advance(pressedFor)
	r.mustCall("a", "add")
	wantText(t, "share with ample memory", fmt.Sprint(waitingMax/128), c.backlogShare())
}

func TestLanePausesOnlyAfterALargeLoadIntoOverfullMemory(t *testing.T) {
	r, c, _ := newBacklog(t)
	wantNext := func(what string, place int, due msg.Time) {
		t.Helper()
		gotPlace, gotDue := c.nextLane()
		wantText(t, what, fmt.Sprint(place, due), gotPlace, gotDue)
	}
	end := c.now.Add(overfullPause)
	c.addLane("first", wakeUpOf("first", wokenMin))
	c.now = c.now.Add(time.Second)
	c.addLane("second", wakeUpOf("second", wokenMin))
	wantNext("overfull", 0, end)
	c.addLane("small", wakeUpOf("small", wokenMin-1))
	wantNext("after a small load", 2, atOnce)
	r.disks[0].keep = c.usedBytes() * 9 / 10
	wantNext("just above the limit", 0, atOnce)
	r.disks[0].keep = 0
	c.now = end
	wantNext("after the pause", 0, atOnce)
}

func TestKindWithItsShareOfWokenTurnsGetsOneLane(t *testing.T) {
	_, c, _ := newBacklog(t)
	c.runs.woken["flow"] = wokenMax
	c.openLanes(wakeUpOf("flow", 2))
	c.openLanes(wakeUpOf("other", 2))
	wantText(t, "lanes", "1 true", len(c.lanes), hasLane(c.lanes, "flow"))
	_, due := c.nextLane()
	wantText(t, "the lane waits for turns to end", "true", due == 0)
}

func TestKindsWithRowsLeftTakeTurns(t *testing.T) {
	_, c, _ := newBacklog(t)
	for _, kind := range []string{"a", "b"} {
		a := wakeUpOf(kind, 1)
		a.Until, a.Next = c.now, c.now
		c.openLanes(a)
	}
	wantText(t, "lanes", "2", len(c.lanes))
	var order []string
	for len(order) < 4 && len(c.lanes) > 0 {
		place, _ := c.nextLane()
		a := &wakeUp{lane: c.lanes[place].kind}
		a.Until, a.Next = c.now, c.now
		c.advanceLane(a)
		order = append(order, a.lane)
	}
	wantText(t, "order", "[a b a b]", order)
}

func TestOnlyNearWorkBesideALaneStaysInMemory(t *testing.T) {
	_, c, postponed := newBacklog(t)
	other := c.instances.byRef[flowRef("0")]
	soon := c.now.Add(dueSoon)
	wantText(t, "without a lane", "false", c.isDueSoon(other, soon))
	c.addLane("flow", new(wakeUp))
	wantText(t, "near, far and postponed work", "true false false", c.isDueSoon(other, soon), c.isDueSoon(other, soon+1), c.isDueSoon(postponed, soon))
}

func TestOnlyAPlainFirstTurnBehindItsOwnKindIsPostponed(t *testing.T) {
	for name, change := range map[string]func(*cache, *instance){
		"plain":                 func(*cache, *instance) {},
		"back from the store":   func(_ *cache, i *instance) { i.woken = true },
		"a caller waits":        func(_ *cache, i *instance) { i.live.awaited = true },
		"without a row":         func(_ *cache, i *instance) { i.row = nil },
		"begun":                 func(_ *cache, i *instance) { addEntry(i) },
		"a machine":             func(_ *cache, i *instance) { i.kind.Form = msg.FormMachine },
		"foreign":               func(_ *cache, i *instance) { i.kind.Foreign = true },
		"in a queue":            func(_ *cache, i *instance) { i.kind.Queue = "q" },
		"delayed":               func(c *cache, i *instance) { i.owned.workflow.Due = c.now },
		"of another kind":       func(_ *cache, i *instance) { i.ref.Kind = "other" },
		"nothing leaves memory": func(c *cache, _ *instance) { c.evictionLists = nil },
	} {
		_, c, i := newBacklog(t)
		c.instances.ensureLive(i)
		i.owned.postponed = nil
		c.wanted = false
		change(c, i)
		got := c.postpone(i)
		wantText(t, name+": postponed, and a batch is wanted", fmt.Sprint(name == "plain", name == "plain"), got, c.wanted)
	}
}

func addEntry(i *instance) { i.listField(msg.JournalField).Items = [][]byte{nil} }

func TestPostponedRunWaitsUnlessItHasBegun(t *testing.T) {
	_, c, i := newBacklog(t)
	wantText(t, "before its first turn", "true", c.postpone(i))
	addEntry(i)
	wantText(t, "after it", "false", c.postpone(i))
}

func TestUnwrittenRunsBeginAfterABoundOrWithIdleExecutors(t *testing.T) {
	r, c, last := newBacklog(t)
	c.runs.opening["flow"] = waitingMax // a backlog with any memory
	r.submitFlow("in no batch")
	r.advance(postponeMax)
	wantText(t, "turns within the bound", "1", r.stats().Running)
	r.advance(2 * postponeMax)
	wantText(t, "turns after it", "3", r.stats().Running)
	wantText(t, "still postponed", "false", last.postponedUntil() > 0)

	r, _, _ = newBacklog(t)
	r.disks[0].keep = math.MaxInt
	r.finishHeld(msg.HandlerRun)
	r.advance(2 * postponeFor)
	wantText(t, "open runs with idle executors", "0", r.stats().Workflows)
}
