package workflow

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps a wide run from being in memory twice. After a start, its check and its turn both replay its journal,
// and a discarded run keeps its strands until they are unwound.

const (
	// copyPortions is the width from which a second copy of a run waits: a sixteenth of the limit.
	copyPortions = 4
	// copyWaitMax ends that wait, because deferred user code may never return.
	copyWaitMax = 10 * time.Second
)

// copies has the wide runs that are outside of the cache, or oversized. It is safe for concurrent use.
type copies struct {
	mu   sync.Mutex
	gone map[msg.Ref]chan struct{} // closed by remove
}

// noteCopy notes a wide run. A replay first frees the memory of the cache's oversized run, which may be its other copy.
func (r *Runtime) noteCopy(wide *run) {
	if wide.gone != nil {
		return
	}
	if wide.cursor.Replaying() {
		old := r.hot.beginWideReplay()
		defer r.hot.endWideReplay()
		if old != nil {
			r.counts.evicted.Add(1)
			r.unwind(old)
		}
	}
	r.copies.add(wide)
}

// add notes a wide run. A replay first waits until no other copy of its run is noted.
func (c *copies) add(r *run) {
	ctx, cancel := context.WithTimeout(r.context, copyWaitMax)
	defer cancel()

	c.mu.Lock()
	defer c.mu.Unlock()
	for other := c.gone[r.target]; other != nil && r.cursor.Replaying() && ctx.Err() == nil; other = c.gone[r.target] {
		c.mu.Unlock()
		select {
		case <-other:
		case <-ctx.Done():
		}
		c.mu.Lock()
	}

	if c.gone == nil {
		c.gone = map[msg.Ref]chan struct{}{}
	}
	r.gone = make(chan struct{})
	c.gone[r.target] = r.gone
}

// remove forgets a run whose strands have ended, or for which the cache has room.
func (c *copies) remove(target msg.Ref, gone chan struct{}) {
	if gone == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.gone[target] == gone {
		delete(c.gone, target)
	}
	close(gone)
}
