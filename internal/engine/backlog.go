package engine

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps a backlog in the store until the executors have time for it (docs/adr/0173). It decides only when
// a turn is requested, and writes no record.

const (
	// wokenMax bounds the turns of all partitions for instances that a wake-up has brought into memory. It is above the
	// number of handlers that may block, so the bound leaves no executor idle.
	wokenMax = 1024
	wokenMin = 16 // for each partition, so that a load is worth its cost
	// postponeFor is the time in which a postponed run can be written, and leave memory.
	postponeFor = time.Second
	// dueSoon is the time before its work in which an instance stays in memory beside a backlog. Due rows wake in the
	// order of their times, so it would wait for all of the backlog.
	dueSoon = 2 * time.Second
	// pressedFor is the time for which memory counts as full after the partition has held too much.
	pressedFor = 10 * time.Second
	// overfullPause bounds the wait of a backlog for memory. It must end: a sleeper may hold the lock that all others wait for.
	overfullPause = 4 * time.Second
)

// backlogShare returns the partition's part of wokenMax.
func (c *cache) backlogShare() int { return max(wokenMin, wokenMax/c.config.Partitions) }

// hasWokenEnough reports whether further instances have to wait in the store.
func (c *cache) hasWokenEnough() bool { return c.runs.woken >= c.backlogShare() && c.isPressed() }

// isPressed reports whether memory is full. Until then, a backlog waits there, where other kinds can pass it.
func (c *cache) isPressed() bool { return c.now < c.pressedUntil }

// isOverfull reports whether the partition holds much more than it may. With a slow disk, the executors
// begin runs faster than those can end and leave.
func (c *cache) isOverfull() bool { return c.usedBytes()/5*4 > c.keptBytes() }

// isDueSoon reports whether an instance stays in memory so that its work need not wait for a backlog.
func (c *cache) isDueSoon(i *instance, due msg.Time) bool {
	return (c.isBehind || c.hasWokenEnough()) && due <= c.now.Add(dueSoon) && i.postponedUntil() == 0
}

// postpone delays the first turn of a run while memory is full of runs that wait for theirs. The run can then leave
// memory, as one that sleeps. It reports whether the turn has to wait. The cache may be nil.
func (c *cache) postpone(i *instance) bool {
	switch o := i.owned; {
	case o.postponed != nil:
		return o.postponed.Due > c.now && i.entries() == 0
	case c == nil || c.runs.len() < c.backlogShare() || i.woken || i.live.awaited || i.row == nil:
		return false
	case i.entries() > 0 || !i.kind.isWorkflow() || i.kind.isForeign() || i.kind.isQueued() || o.workflow.Due > 0:
		return false
	case c.runs.opening[i.kind] < c.backlogShare() || !c.isPressed():
		return false
	}
	i.owned.postponed = c.timers.Arm(c.now.Add(postponeFor), func(p *Partition) {
		if i.isDue() {
			p.startNext(i)
		}
		if i.owned != nil {
			i.owned.postponed = nil
		}
	})
	return true
}

// postponedUntil returns the time of a run's first turn, or 0 if that is not postponed.
func (i *instance) postponedUntil() msg.Time {
	if i.owned == nil || i.owned.postponed == nil {
		return 0
	}
	return i.owned.postponed.Due
}
