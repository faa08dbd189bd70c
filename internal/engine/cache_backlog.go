package engine

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps a backlog in the store until the executors have time for it (docs/design/overload.md#a-backlog-waits-in-the-store).
// It decides only when a turn is requested, and writes no record.

const (
	// waitingMax bounds the instances of a kind that sleep in memory, and those that wait there for their first turn after
	// a start or a wake-up, in all partitions. A smaller burst costs no reads.
	waitingMax = 8192
	// wokenMax takes its place for turns while memory is full. It is above the number of handlers that may block, so the
	// bound leaves no executor idle.
	wokenMax = 1024
	wokenMin = 16 // for each partition, so that a load is worth its cost
	// postponeFor is the time in which a postponed run can be written, and leave memory.
	postponeFor = time.Second
	postponeMax = 16 * time.Second // with a slow store
	// dueSoon is the time before its work in which an instance stays in memory beside a backlog of its kind. Those
	// due rows wake in the order of their times, so it would wait for all of the backlog.
	dueSoon = 2 * time.Second
	// pressedFor is the time for which memory counts as full after the partition has held too much.
	pressedFor = 10 * time.Second
	// overfullPause bounds the wait of a backlog for memory. It must end: a sleeper may hold the lock that all others wait for.
	overfullPause = 4 * time.Second
)

// lane is the backlog of a kind in the store: its due rows from a key up to waking.dueFrom. Wake-ups of other kinds pass it.
type lane struct {
	kind        string
	from        string
	pausedUntil msg.Time // while the partition is overfull
}

// shareOf returns the partition's part of a bound.
func (c *cache) shareOf(all int) int { return max(wokenMin, all/c.config.Partitions) }

// backlogShare returns the number of turns that the backlog of a kind may have.
func (c *cache) backlogShare() int {
	if c.now < c.pressedUntil {
		return c.shareOf(wokenMax)
	}
	return c.shareOf(waitingMax)
}

// hasWokenEnough reports whether further instances of a kind have to wait in the store.
func (c *cache) hasWokenEnough(kind string) bool { return c.runs.woken[kind] >= c.backlogShare() }

func hasLane(lanes []lane, kind string) bool {
	return slices.ContainsFunc(lanes, func(l lane) bool { return l.kind == kind })
}

// nextLane returns the place of the lane that may be read first, and its time, which is 0 if all wait for turns to end.
func (c *cache) nextLane() (place int, due msg.Time) {
	for n, l := range c.lanes {
		switch {
		case c.hasWokenEnough(l.kind):
		case l.pausedUntil <= c.now || !c.isOverfull():
			return n, atOnce
		case due == 0 || l.pausedUntil < due:
			place, due = n, l.pausedUntil
		}
	}
	return place, due
}

// addLane lets the due rows of a kind after a wake-up wait for their turn.
func (c *cache) addLane(kind string, after *wakeUp) {
	l := lane{kind: kind, from: after.After}
	if len(after.Rows) >= wokenMin {
		l.pausedUntil = c.now.Add(overfullPause)
	}
	c.lanes = append(c.lanes, l)
}

// openLanes gives a lane to each kind of which a wake-up has left some behind, or has brought enough.
func (c *cache) openLanes(a *wakeUp) {
	for _, one := range a.Rows {
		if kind := one.Ref.Kind; (a.HasMore() || c.hasWokenEnough(kind)) && !hasLane(c.lanes, kind) {
			c.addLane(kind, a)
		}
	}
}

// advanceLane moves the lane of a wake-up behind the others, or removes it when it has caught up.
func (c *cache) advanceLane(a *wakeUp) {
	c.lanes = slices.DeleteFunc(c.lanes, func(l lane) bool { return l.kind == a.lane })
	if a.HasMore() {
		c.addLane(a.lane, a)
	}
}

// isOverfull reports whether the partition holds much more than it may. With a slow disk, the executors
// begin runs faster than those can end and leave.
func (c *cache) isOverfull() bool { return c.usedBytes()/5*4 > c.keptBytes() }

// isDueSoon reports whether an instance stays in memory so that its work need not wait for a backlog.
func (c *cache) isDueSoon(i *instance, due msg.Time) bool {
	return due <= c.now.Add(dueSoon) && hasLane(c.lanes, i.ref.Kind) && i.postponedUntil() == 0
}

// postpone delays the first turn of a run while many others wait for theirs. The run can then leave
// memory, as one that sleeps. It reports whether the turn has to wait. The cache may be nil.
func (c *cache) postpone(i *instance) bool {
	switch o := i.owned; {
	case o.postponed != nil:
		return o.postponed.Due > c.now && i.entries() == 0
	case c == nil || i.woken || i.live.awaited || i.row == nil:
		return false
	case i.entries() > 0 || !i.kind.isWorkflow() || i.kind.isForeign() || i.kind.isQueued() || o.workflow.Due > 0:
		return false
	case c.runs.opening[i.ref.Kind] < c.backlogShare() || c.evictionLists == nil:
		return false
	}
	c.wantBatch()
	c.postponeBy(i, postponeFor)
	return true
}

// postponeBy arms the timer of a first turn. It doubles the wait of a run that the store has not written yet.
func (c *cache) postponeBy(i *instance, wait time.Duration) {
	i.owned.postponed = c.timers.Arm(c.now.Add(wait), func(p *Partition) {
		if (i.unsaved || i.row.last > c.written) && wait < postponeMax && c.runs.opening[i.ref.Kind] >= c.backlogShare() {
			c.postponeBy(i, 2*wait)
			return
		}
		if i.isDue() {
			p.startNext(i)
		}
		if i.owned != nil {
			i.owned.postponed = nil
		}
	})
}

// postponedUntil returns the time of a run's first turn, or 0 if that is not postponed.
func (i *instance) postponedUntil() msg.Time {
	if i.owned == nil || i.owned.postponed == nil {
		return 0
	}
	return i.owned.postponed.Due
}
