package lsm

import (
	"cmp"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Config configures the stores of a process.
type Config struct {
	Bytes  int           // of memory for all stores; they take at least 1 MiB, and 700 KiB for each
	Stores int           // expected at one time; it decides the size of memtables
	Keys   *keyring.Ring // nil: files are plain
	Logger *slog.Logger  // nil: no log
	Local  bool          // files are on this machine, so a scan can afford a read for each large value
}

// Stats describes all stores. The counters include closed ones.
type Stats struct {
	CacheBytes    int64
	MemtableBytes int64
	Files         int   // on the host
	FileBytes     int64 // of these files
	ValueBytes    int64 // the part of FileBytes in files of large values
	ObsoleteBytes int64 // the part of FileBytes that the next publications free
	OldKeyFiles   int   // the files that are not encrypted with the last key
	Level0Depth   int   // of the deepest store

	// Counters:
	CacheHits      int64
	CacheMisses    int64
	BatchBytes     int64 // of the keys and values that were written
	FlushedBytes   int64
	CompactedBytes int64 // written by compactions, and for a new key
	WriteWait      time.Duration
}

// Shared has the memory and the turns for compactions that the stores of a process share. It is safe for
// concurrent use.
type Shared struct {
	// Functions hide Pebble's types from the linker: docs/design/code-structure.md#public-types-hide-the-engine.
	open  rows.Open
	stats func() Stats
	fault func() error
	close func() error
}

// New returns a Shared without stores. The caller must close it.
func New(c Config) *Shared {
	p := &pool{keys: c.Keys, logger: cmp.Or(c.Logger, slog.New(slog.DiscardHandler)), sizes: sizesFor(c), local: c.Local, stores: map[*store]bool{}}
	p.cache = pebble.NewCache(int64(p.sizes.cacheBytes))
	p.readers = pebble.NewFileCache(readerShards, p.sizes.readers)
	p.turns = make(chan struct{}, p.sizes.compactions)
	p.prefetched.list = make([]*reader, p.sizes.prefetches)
	p.streams.slicesMax = p.sizes.streamSlices
	p.values.list = make([]*reader, p.sizes.valueReaders)
	return &Shared{p.open, p.stats, p.fault, sync.OnceValue(p.close)}
}

// Open implements rows.Open. It reads no file. The error is host.ErrIncompatible if a key of the manifest
// or of one of its files is missing or wrong, and host.ErrCorrupt if the manifest is damaged.
func (s *Shared) Open(files host.Files, m host.Manifest, epoch msg.Epoch) (rows.Store, error) {
	return s.open(files, m, epoch)
}

// Stats returns the present figures. It does not wait for storage.
func (s *Shared) Stats() Stats { return s.stats() }

// Fault returns the first damage that a store has met, even if that store is closed. Otherwise it returns
// the error of an open store whose flushes keep failing, or nil.
func (s *Shared) Fault() error { return s.fault() }

// Close closes the stores that are still open, and frees the memory.
func (s *Shared) Close() error { return s.close() }

// pool implements Shared.
type pool struct {
	keys       *keyring.Ring
	logger     *slog.Logger
	sizes      sizes
	local      bool
	cache      *pebble.Cache
	readers    *pebble.FileCache
	turns      chan struct{} // has an element for each running compaction
	prefetched prefetched
	values     prefetched // see loadValues
	streams    streams
	growth     growth

	damage                                   atomic.Pointer[error]
	batched, flushed, compacted, waitedNanos atomic.Int64

	mutex       sync.Mutex
	stores      map[*store]bool
	closed      bool
	lastMetrics pebble.CacheMetrics // the cache is freed after Close
}

func (p *pool) open(files host.Files, m host.Manifest, epoch msg.Epoch) (rows.Store, error) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.closed {
		return nil, errClosed
	}
	s, err := openStore(p, files, m, epoch)
	if err != nil {
		return nil, err
	}
	p.stores[s] = true
	return s, nil
}

func (p *pool) forget(s *store) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	delete(p.stores, s)
}

func (p *pool) list() []*store {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return slices.Collect(maps.Keys(p.stores))
}

func (p *pool) stats() Stats {
	cache := p.cacheMetrics()
	stats := Stats{
		CacheBytes: cache.Size, CacheHits: cache.Hits, CacheMisses: cache.Misses,
		BatchBytes: p.batched.Load(), FlushedBytes: p.flushed.Load(), CompactedBytes: p.compacted.Load(),
		WriteWait: time.Duration(p.waitedNanos.Load()),
	}
	for _, s := range p.list() {
		if s.enter() != nil {
			continue
		}
		m := s.db.Metrics()
		s.users.Done()
		stats.MemtableBytes += int64(m.MemTable.Size + m.MemTable.ZombieSize)
		stats.Level0Depth = max(stats.Level0Depth, int(m.Levels[0].Sublevels))
		s.disk.count(&stats)
	}
	return stats
}

func (p *pool) cacheMetrics() pebble.CacheMetrics {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if !p.closed {
		p.lastMetrics = p.cache.Metrics()
	}
	return p.lastMetrics
}

// damaged notes damage for Fault, and returns it. The host reports a lost object itself, for as long as that lasts.
func (p *pool) damaged(err error) error {
	if !errors.Is(err, host.ErrLostObject) && p.damage.CompareAndSwap(nil, &err) {
		p.logger.Error("stored rows are damaged: restore a backup", "error", err)
	}
	return err
}

func (p *pool) fault() error {
	if err := p.damage.Load(); err != nil {
		return *err
	}
	for _, s := range p.list() {
		if failures, err := s.flushes.state(); failures >= flushFailuresMax {
			return err
		}
	}
	return nil
}

func (p *pool) close() (err error) {
	p.mutex.Lock()
	p.closed = true
	p.lastMetrics = p.cache.Metrics()
	p.lastMetrics.Size = 0
	p.mutex.Unlock()
	for _, s := range p.list() {
		err = errors.Join(err, s.Close())
	}
	p.readers.Unref()
	p.cache.Unref()
	return err
}
