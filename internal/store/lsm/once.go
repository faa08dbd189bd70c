package lsm

import (
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// Pebble puts each block that it reads into its cache, and can drop no chosen one. So a read of rows that are not
// wanted again lets the cache grow, and then shrinks it by as much. The cache drops the blocks that were read only once.

const (
	// shrinkBytes is the growth at which the cache shrinks. Shrinking takes each of its locks some hundred times.
	shrinkBytes = 4 << 20
	// shrinkStepBytes is the precision of the shrinking.
	shrinkStepBytes = 512 << 10
	// keptPart is the part of the cache that never shrinks, for the filters and indexes that such reads share.
	keptPart = 16
)

// growth counts the bytes that reads of ReadOnce have added to the cache.
type growth struct {
	mutex   sync.Mutex
	reading int
	size    int64 // of the cache, when the last read began or ended
	pending int64 // growth during reads that have not ended
	bytes   int64
}

// ReadOnce implements rows.Source.
func (s *store) ReadOnce(read func() (rows, bytes int)) {
	if s.enter() != nil {
		read() // it fails
		return
	}
	g, cache := &s.pool.growth, s.pool.cache
	g.begin(cache)
	s.users.Done()

	rows, bytes := read()

	if s.enter() != nil {
		g.abandon()
		return
	}
	defer s.users.Done()
	g.end(cache, int64(bytes+2*rows*blockBytes))
}

func (g *growth) begin(cache *pebble.Cache) {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	g.measure(cache)
	g.reading++
}

func (g *growth) abandon() {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	g.reading--
}

// end ends a read. Other reads fill the cache at the same time, so this one is charged at most what it can have added.
func (g *growth) end(cache *pebble.Cache, bytesMax int64) {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	g.measure(cache)
	own := min(g.pending, bytesMax)
	g.pending -= own
	if g.reading--; g.reading == 0 {
		g.pending = 0
	}

	if g.bytes += own; g.bytes >= shrinkBytes {
		shrink(cache, max(g.size-g.bytes, cache.MaxSize()/keptPart))
		g.size, g.bytes = cache.Size(), 0
	}
}

func (g *growth) measure(cache *pebble.Cache) {
	size := cache.Size()
	if g.reading > 0 {
		g.pending += max(size-g.size, 0)
	}
	g.size = size
}

// shrink drops blocks until the cache has at most a size. It reserves in steps, because memtables have reserved an unknown part.
func shrink(cache *pebble.Cache, size int64) {
	for reserved := int64(0); cache.Size() > size && reserved < cache.MaxSize(); reserved += shrinkStepBytes {
		defer cache.Reserve(shrinkStepBytes)()
	}
}
