package workflow

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/chain"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// cache keeps runs that wait, the least recently used first. No user code runs while its
// lock is held.
//
// A long run that is not kept executes its whole journal for each step, so its cost grows with the square
// of its steps. Long runs therefore have room of their own while they are busy. One run that exceeds even
// that room stays while its turns follow each other at once: a replay would take the same memory.
type cache struct {
	mu          sync.Mutex
	max         int
	short, long shelf
	oversized   shelf            // has at most one run, and no bound of bytes
	wideReplays int              // that wait for another copy of their run; oversized is empty meanwhile
	of          map[msg.Ref]*run // also those that turns have taken, since most return at once
	warnAt      msg.Time         // no warning is due earlier
	erased      erasures
	closed      bool // its server has stopped, so nothing would remove a run again
}

// shelf has the runs of a cache that share a room.
type shelf struct {
	chain.List[*run]
	bytes, bytesMax int
}

const (
	// A run is long from this many entries and bytes on. A smaller one is executed in about a millisecond.
	longEntries = 8
	longBytes   = 256 << 10
	// longShare is the room for long runs, in multiples of that for short ones. A server has as much for journals.
	longShare = 4
	// busyFor is the time after its last turn for which a run is busy. It is also the time between two warnings.
	busyFor = time.Minute
)

func (c *cache) init(max, bytesMax int) {
	c.max, c.of = max, map[msg.Ref]*run{}
	c.short.bytesMax, c.oversized.bytesMax = bytesMax, math.MaxInt
	c.bound(bytesMax)
}

// bound lowers the bytes of short runs, and sets those of long ones, from the next put on. It opens a closed cache.
func (c *cache) bound(bytesMax int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = false
	c.short.bytesMax = min(c.short.bytesMax, bytesMax)
	c.long.bytesMax = longShare * min(bytesMax, math.MaxInt/longShare)
}

// close makes put refuse all runs.
func (c *cache) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
}

func (c *cache) size() (runs, bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.short.Len() + c.long.Len() + c.oversized.Len(), c.short.bytes + c.long.bytes + c.oversized.bytes
}

// shelfOf returns the shelf of a run that put has measured.
func (c *cache) shelfOf(r *run) *shelf {
	if r.oversized {
		return &c.oversized
	}
	return c.shelfFor(r, r.kept)
}

// shelfFor returns the shelf that a run of some size has to fit.
func (c *cache) shelfFor(r *run, bytes int) *shelf {
	if bytes >= longBytes && r.cursor.Entries() >= longEntries {
		return &c.long
	}
	return &c.short
}

// exceedsRoom reports whether a run is costly to replay, and too large even for an empty shelf.
func (c *cache) exceedsRoom(r *run) bool {
	size := r.bytes()
	if size < longBytes {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return size > c.shelfFor(r, size).bytesMax
}

// beginWideReplay removes and returns the oversized run, or nil. The cache takes no other one until endWideReplay.
func (c *cache) beginWideReplay() *run {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wideReplays++
	if r := c.oversized.First(); r != nil {
		return c.remove(r)
	}
	return nil
}

func (c *cache) endWideReplay() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wideReplays--
}

// takeRun removes a run and returns it, or nil if there is none.
func (c *cache) takeRun(target msg.Ref) *run {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.of[target]
	if r == nil || !r.link.Listed() {
		return nil
	}
	c.unlink(r)
	return r
}

// forget drops the name of a run that will not return.
func (c *cache) forget(r *run) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(r)
}

func (c *cache) unlink(r *run) {
	if r.link.Listed() {
		s := c.shelfOf(r)
		s.Remove(&r.link)
		s.bytes -= r.kept
	}
}

func (c *cache) remove(r *run) *run {
	c.unlink(r)
	if r.named {
		r.named = false
		delete(c.of, r.target)
	}
	return r
}

// put adds a run, unless the cache has a later state of the same run: a turn that was
// given up may end late. The caller must unwind the evicted runs, and r unless it is kept.
func (c *cache) put(r *run) (kept bool, evicted []*run) {
	size := r.bytes()
	c.mu.Lock()
	defer c.mu.Unlock()

	// A turn may end after the stop or the erasure that has abandoned it.
	if c.closed || c.erased.has(r) {
		return false, nil
	}

	// The map does not have r yet, but it may have another copy of the same run.
	if !r.named {
		switch known := c.of[r.target]; {
		case known == nil:
		case !known.link.Listed(): // another turn owns it
			c.remove(known)
		case known.ahead(r):
			return false, nil
		default:
			evicted = append(evicted, c.remove(known))
		}
		c.of[r.target], r.named = r, true
	}

	r.kept = size
	r.idle = false
	s := c.shelfOf(r)
	if size > s.bytesMax || (r.oversized && c.wideReplays > 0) || invariant.Sometimes(invariant.ForgetRun) {
		return false, evicted
	}

	if old := c.oversized.First(); old != nil && (r.oversized || !old.isBusy(r.now)) {
		evicted = append(evicted, c.remove(old))
	}
	s.bytes += size
	s.Push(&r.link, r)
	for s.Len() > c.max || s.bytes > s.bytesMax {
		evicted = append(evicted, c.remove(s.First()))
	}

	// Long runs have room of their own only while they are busy. The others have to fit into the room of short runs.
	for c.long.Len() > 0 && c.short.bytes+c.long.bytes > c.short.bytesMax && !c.long.First().isBusy(r.now) {
		evicted = append(evicted, c.remove(c.long.First()))
	}
	return true, evicted
}

func (r *run) isBusy(now msg.Time) bool { return now < r.now.Add(busyFor) }

// warnsOf reports whether a warning is due about a run that put has refused or evicted.
func (c *cache) warnsOf(r *run, now msg.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	lacksRoom := r.kept > c.long.bytesMax-c.long.bytes
	if c.shelfOf(r) != &c.long || !lacksRoom || !r.isBusy(now) || now < c.warnAt {
		return false
	}
	c.warnAt = now.Add(busyFor)
	return true
}

// takeIdle removes the runs that have had no turn since its last call, and returns them. It does not go by run.now,
// which a query leaves as it is.
func (c *cache) takeIdle() (idle []*run) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range []*shelf{&c.short, &c.long, &c.oversized} {
		for r := range s.All() {
			if r.idle {
				idle = append(idle, c.remove(r))
			}
			r.idle = true
		}
	}
	return idle
}

// takeErased notes the erasure of the runs of an ID up to a number. It removes and returns such a run, or nil.
func (c *cache) takeErased(target msg.Ref, last msg.Index) *run {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.erased.add(target, last)

	r := c.of[target]
	if r == nil || !r.link.Listed() || !c.erased.has(r) {
		return nil
	}
	return c.remove(r)
}

// takePartitions removes the runs of some partitions and returns them.
func (c *cache) takePartitions(partitions []msg.Partition) (taken []*run) {
	c.mu.Lock()
	defer c.mu.Unlock()

	// The last erasures may not have become durable, and their runs must be kept again if the partitions return.
	c.erased = erasures{}

	for _, s := range []*shelf{&c.short, &c.long, &c.oversized} {
		for r := range s.All() {
			if slices.Contains(partitions, r.partition) {
				taken = append(taken, c.remove(r))
			}
		}
	}
	return taken
}

// drain removes all runs and returns them.
func (c *cache) drain() (all []*run) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range []*shelf{&c.short, &c.long, &c.oversized} {
		for r := range s.All() {
			all = append(all, c.remove(r))
		}
	}
	return all
}
