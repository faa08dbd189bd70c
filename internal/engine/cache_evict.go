package engine

import (
	"github.com/holdfast-io/holdfast/internal/base/chain"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file takes instances out of memory: idle ones while the cache is over its budget, and some runs although there is room.

// evict examines rows, oldest first, while the partition holds too many. It reports whether more may leave.
func (c *cache) evict(count int) (more bool) {
	if c.page != nil && !invariant.Mutated(invariant.EvictUnderPage) {
		return false
	}
	for n := range count {
		keep := c.keptBytes()
		switch {
		case c.usedBytes() <= keep:
			return false
		case (n%2 == 0 || c.clock.Len() == 0) && c.answers.Bytes() > min(keep, c.bytes)/4: // few answers are read again
			evicted, changed := c.answers.Evict(c.written)
			more = more || evicted
			c.wanted = c.wanted || changed
		case c.clock.Len() > 0:
			more = c.evictInstance(c.clock.First(), keep) || more
		}
	}
	return more
}

// evictInstance takes an instance out of memory, or gives it another round. It reports false if it has come no closer.
func (c *cache) evictInstance(i *instance, keep int) bool {
	r := i.row
	c.clock.Remove(&r.link)
	c.clock.Push(&r.link, i)
	c.shed(i, keep)
	if i.recent {
		i.recent = false
		return true
	}
	return c.dropIfIdle(i)
}

// dropIfIdle takes an instance out of memory if the store has all of it, and reports whether it has.
func (c *cache) dropIfIdle(i *instance) bool {
	switch r := i.row; {
	case i.unsaved:
		c.wanted = true
		return false
	case r.last > c.written && !invariant.Mutated(invariant.EvictUnsaved), !c.mayLeave(i):
		return false
	case r.due != 0 && r.due <= c.now, i.hasUnsavedUse(), c.lacksListing(i):
		c.markChanged(i)
		c.wanted = true
		return false
	}
	c.noteLeaving(i)
	c.stats.Evictions++
	c.drop(i)
	return true
}

// mayLeave reports whether nothing runs or waits at an instance, and nothing is due there.
func (c *cache) mayLeave(i *instance) bool {
	if i.live != nil && !i.live.idle() {
		return false
	}
	if due := c.dueOf(i); due != 0 && (due <= c.now || c.isDueSoon(i, due)) {
		return false
	}

	o := i.owned
	if o == nil {
		return true
	}
	for t := range o.tasks.All() {
		if t.running || (t.timer != nil && t.timer.Due <= c.now) {
			return false
		}
	}
	return !o.asleep && !i.hasWaitingStarts()
}

// hasUnsavedUse reports whether a read has restarted the TTL of an entity since its last batch.
func (i *instance) hasUnsavedUse() bool {
	return i.kind != nil && i.kind.IdleTTL > 0 && i.owned != nil && i.owned.used > max(i.touched, i.row.used) &&
		!invariant.Mutated(invariant.ForgetUse)
}

// drop takes an instance out of memory, with its timers.
func (c *cache) drop(i *instance) {
	if o := i.owned; o != nil {
		c.timers.Disarm(o.ttl)
		c.timers.Disarm(o.expiry)
		c.timers.Disarm(o.postponed)
		o.leaveEvictionList()
		for r := range o.reminders.All() {
			c.timers.Disarm(r.timer)
		}
		for t := range o.tasks.All() {
			c.timers.Disarm(t.timer)
		}
		for a := range o.inbox.All() {
			c.timers.Disarm(a.timer)
			a.timer = nil
		}
		i.disarmTickets(c.timers)
	}

	if c.left != nil {
		c.left[i.ref] = true
	}
	c.clock.Remove(&i.row.link)
	c.bytes -= i.row.bytes
	c.noteLarge(i, false)
	c.instances.remove(i)
	i.live = nil // a timer of startNextAt may still have the instance
}

// shed takes the saved entries and items of a large entity out of memory.
func (c *cache) shed(i *instance, keep int) {
	if i.row.bytes <= keep/4 || i.row.last > c.written || i.workflow() != nil {
		return
	}
	for n, f := range i.fields {
		if f.Rows != nil && f.Held() > 0 {
			i.fields = append(i.fields[:0:0], i.fields...) // a turn may have the slice
			i.view = nil
			i.fields[n] = f.Shed(c)
		}
	}
	c.resize(i)
}

// shedLarge returns a copy of a large field without its saved entries, or else the field.
func (c *cache) shedLarge(i *instance, f *field.Field) *field.Field {
	if f.Rows != nil && f.Held() > wholeRows*c.RowBytes && i.row.last <= c.written {
		return f.Shed(c)
	}
	return f
}

// Runs that leave although there is room (docs/design/overload.md#a-backlog-waits-in-the-store). Few runs are read again after
// their end or while they sleep, so a cache of all of them would only grow with the work, and keep the collector busy.

const (
	// endedMax bounds the runs of a workflow that stay in memory after their end, in all partitions.
	endedMax = 1024
	// endedBytesMax is about the memory that those runs may take instead while memory has all state, because a new key
	// then needs no read.
	endedBytesMax = 64 << 20
	// sleeperBytesMax is the size above which a sleeping run stays. It would be loaded whole for each of its steps.
	sleeperBytesMax = 64 << 10
)

// evictionList has the ended or the sleeping runs of a workflow, in the order in which they were last written.
type evictionList struct{ chain.List[*instance] }

type evictionKey struct {
	kind  string
	ended bool
}

// evictionEntry is the place of a run in an eviction list.
type evictionEntry struct {
	on   *evictionList
	link chain.Link[*instance]
}

// listForEviction notes that a run has been written, and takes the oldest ones of a full eviction list out of memory.
func (c *cache) listForEviction(i *instance) {
	i.owned.leaveEvictionList()
	switch {
	case i.workflow() != nil && i.workflow().Status.Ended():
		room := endedMax
		if c.whole {
			room = max(room, endedBytesMax/i.row.bytes)
		}
		c.joinEvictionList(i, evictionKey{i.ref.Kind, true}, c.shareOf(room))
	case i.postponedUntil() > 0 && c.page == nil:
		c.dropIfIdle(i)
	case i.row.due > c.now && i.row.due != msg.Never && i.row.bytes <= sleeperBytesMax:
		c.joinEvictionList(i, evictionKey{i.ref.Kind, false}, c.shareOf(waitingMax))
	}
}

func (c *cache) joinEvictionList(i *instance, name evictionKey, room int) {
	s := c.evictionLists[name]
	if s == nil {
		s = new(evictionList)
		c.evictionLists[name] = s
	}
	i.owned.evictionEntry = &evictionEntry{on: s}
	s.Push(&i.owned.evictionEntry.link, i)
	for s.Len() > room && c.page == nil { // a page that is being loaded may have older rows
		oldest := s.First()
		oldest.owned.leaveEvictionList()
		if !oldest.unsaved {
			c.dropIfIdle(oldest) // a busy one returns with its next batch
		}
	}
}

func (o *owned) leaveEvictionList() {
	if s := o.evictionEntry; s != nil {
		s.on.Remove(&s.link)
		o.evictionEntry = nil
	}
}
