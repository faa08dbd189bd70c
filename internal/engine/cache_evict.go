package engine

import (
	"github.com/holdfast-io/holdfast/internal/base/chain"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file takes runs out of memory although there is room (docs/design/overload.md#a-backlog-waits-in-the-store). Few runs are read
// again after their end or while they sleep, so a cache of all of them would only grow with the work, and keep the collector busy.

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
