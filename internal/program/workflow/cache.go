package workflow

import (
	"sync"

	"github.com/holdfast-io/holdfast/internal/base/chain"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// cache keeps runs that wait, the least recently used first. No user code runs while its
// lock is held.
type cache struct {
	mu            sync.Mutex
	max, bytesMax int
	bytes         int
	recent        chain.List[*run]
	of            map[msg.Ref]*run // also those that turns have taken, since most return at once
}

func (c *cache) init(max, bytesMax int) {
	c.max, c.bytesMax, c.of = max, bytesMax, map[msg.Ref]*run{}
}

// bound lowers the bytes that the cache may keep, from the next put on.
func (c *cache) bound(bytesMax int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytesMax = min(c.bytesMax, bytesMax)
}

func (c *cache) size() (runs, bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.recent.Len(), c.bytes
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
		c.recent.Remove(&r.link)
		c.bytes -= r.kept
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
	if size > c.bytesMax || invariant.Sometimes(invariant.ForgetRun) {
		return false, evicted
	}
	r.kept = size
	c.bytes += size
	c.recent.Push(&r.link, r)
	for c.recent.Len() > c.max || c.bytes > c.bytesMax {
		evicted = append(evicted, c.remove(c.recent.First()))
	}
	return true, evicted
}

// drain removes all runs and returns them.
func (c *cache) drain() (all []*run) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for r := range c.recent.All() {
		all = append(all, c.remove(r))
	}
	return all
}
