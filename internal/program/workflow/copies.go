package workflow

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps a wide run from being in memory twice. After a start, its check and its turn both replay its journal,
// and a discarded run keeps its strands until they are unwound.

const (
	// copyPortions is the width from which a second copy of a run waits: a sixteenth of the limit.
	copyPortions = 4
	// leaveWaitMax ends the wait for a copy that is discarded or abandoned, because its user code may never return.
	leaveWaitMax = 10 * time.Second
)

// errInterrupted ends the replay of a wide run whose turn was abandoned. The repeat of that turn needs its memory.
var errInterrupted = errors.New("the replay was interrupted")

// copies has the wide runs that are outside of the cache, or oversized. It is safe for concurrent use.
type copies struct {
	mu sync.Mutex
	of map[msg.Ref]*wideCopy
}

// wideCopy is what a replay knows of another copy of its run.
type wideCopy struct {
	discarded chan struct{}   // closed when its strands begin to unwind
	gone      chan struct{}   // closed by copies.remove
	abandoned <-chan struct{} // of the context of its latest turn; under the lock of copies
}

// noteDiscarded notes that the strands of the copy, which may be nil, begin to unwind.
func (w *wideCopy) noteDiscarded() {
	if w != nil {
		close(w.discarded)
	}
}

// await waits until the copy has gone, or has been leaving for too long. One that is still in use gets no such limit:
// its replay is slowest when memory is short, and a second copy would then end the process.
func (w wideCopy) await(ctx context.Context) {
	select {
	case <-w.discarded:
	case <-w.abandoned:
	case <-w.gone:
	case <-ctx.Done():
	}
	select {
	case <-time.After(leaveWaitMax):
	case <-w.gone:
	case <-ctx.Done():
	}
}

// noteCopy notes a wide run. A replay first frees the memory of the cache's oversized run, which may be its other copy.
func (r *Runtime) noteCopy(wide *run) {
	if wide.asCopy != nil {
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

// add notes a wide run. A replay first waits until no other copy of its run is noted. It is left out if its turn is abandoned.
func (c *copies) add(r *run) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for other := c.of[r.target]; other != nil && r.cursor.Replaying(); other = c.of[r.target] {
		known := *other
		c.mu.Unlock()
		known.await(r.context)
		c.mu.Lock()

		if r.context.Err() != nil {
			return
		}
		if c.of[r.target] == other { // otherwise another replay may have taken its place
			break
		}
	}

	if c.of == nil {
		c.of = map[msg.Ref]*wideCopy{}
	}
	r.asCopy = &wideCopy{discarded: make(chan struct{}), gone: make(chan struct{}), abandoned: r.context.Done()}
	c.of[r.target] = r.asCopy
}

// noteTurn notes the context of a run that begins a turn. An oversized run stays among the copies for several.
func (c *copies) noteTurn(r *run) {
	if r.asCopy == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	r.asCopy.abandoned = r.context.Done()
}

// remove forgets a copy, which may be nil: its strands have ended, or the cache has room for it.
func (c *copies) remove(target msg.Ref, w *wideCopy) {
	if w == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.of[target] == w {
		delete(c.of, target)
	}
	close(w.gone)
}
