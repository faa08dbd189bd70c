package lsm

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

var (
	errClosed   = fmt.Errorf("use the store of rows: %w", fs.ErrClosed)
	errReadOnly = errors.New("the store of rows is open only for reading")
)

// store implements rows.Store.
type store struct {
	pool       *pool
	disk       *disk
	db         *pebble.DB
	scheduler  scheduler
	begun      chan struct{} // has a signal after a write
	filtersFit atomic.Bool   // see weighFilters
	snapshots  *snapshots
	sweeps     sweeps
	separation separation

	mutex     sync.Mutex // orders enter and Close
	closing   context.Context
	cancel    context.CancelFunc
	users     sync.WaitGroup // calls and goroutines that use db
	closeOnce func() error

	flushes      retries
	flushesBegun atomic.Int64
	flushPaused  atomic.Int64  // flushesBegun at the last pauseFlush
	progress     chan struct{} // a flush or compaction has ended
	hurry        chan struct{} // Publish waits for a flush
	chores       chan struct{} // there may be work for tend

	// These belong to the caller of Write and Publish.
	written bool            // since the last AsyncFlush
	flushed <-chan struct{} // its result, until Publish has seen it

	publishing sync.Mutex
	published  *publication // nil if there is none, or if it is unknown which one is current
}

// publication is the content of a manifest.
type publication struct {
	image        image
	checkpoints  []host.Checkpoint
	flushesBegun int64
}

func openStore(p *pool, files host.Files, m host.Manifest, epoch msg.Epoch) (*store, error) {
	image, err := decodeManifest(p.keys, m)
	if err != nil {
		return nil, fmt.Errorf("read the manifest: %w", err)
	}

	s := &store{pool: p, progress: make(chan struct{}, 1), hurry: make(chan struct{}, 1), chores: make(chan struct{}, 1)}
	s.scheduler.turns = p.turns
	s.scheduler.wanted = make(chan struct{}, 1)
	s.snapshots = new(snapshots)
	s.begun = make(chan struct{}, 1)
	s.disk, err = newDisk(p, files, epoch, image, s.pauseFlush)
	if err != nil {
		return nil, err
	}
	s.closing, s.cancel = context.WithCancel(context.Background())
	s.closeOnce = sync.OnceValue(s.close)
	s.separation.allowed = p.local || p.sizes.valueReaders >= valueReadersMin

	options := s.options()
	if !m.IsZero() {
		options.ErrorIfNotExists = true
		options.ReadOnly = epoch == 0
		s.published = &publication{image: image, checkpoints: slices.Clone(m.Checkpoints)}
	}
	if s.db, err = pebble.Open("", options); err != nil {
		return nil, fmt.Errorf("open the manifest: %w: %w", host.ErrCorrupt, err)
	}

	s.weighFilters()
	if epoch != 0 {
		s.users.Go(func() {
			sleep(s.closing, replayTime, s.begun)
			s.scheduler.run(s.closing, s.db)
		})
		s.users.Go(s.tend)
	}
	return s, nil
}

// enter counts a user of db, who must call users.Done. Pebble panics if it is used after Close.
func (s *store) enter() error {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.closing.Err() != nil {
		return errClosed
	}
	s.users.Add(1)
	return nil
}

func (s *store) enterToWrite() error {
	if s.disk.epoch == 0 {
		return errReadOnly
	}
	return s.enter()
}

// Write implements rows.Store.
func (s *store) Write(changes []rows.Change) error {
	signal(s.begun)
	if err := s.enterToWrite(); err != nil {
		return err
	}
	defer s.users.Done()

	s.snapshots.closeEnded()
	if len(changes) == 0 {
		return nil
	}
	if err := s.awaitRoom(); err != nil {
		return err
	}

	s.separation.note(changes)
	size := 0
	for _, c := range changes {
		size += len(c.Key) + len(c.Value) + len(c.Before)
	}
	const overhead = 12 // bytes for each change, and for the batch
	batch := s.db.NewBatchWithSize(size + overhead*(len(changes)+1))
	defer batch.Close()
	for _, c := range changes {
		if err := add(batch, c); err != nil {
			return fmt.Errorf("write row %q: %w", c.Key, err)
		}
	}

	s.written = true
	if err := batch.Commit(pebble.NoSync); err != nil {
		return fmt.Errorf("write %d rows: %w", len(changes), err)
	}
	s.pool.batched.Add(int64(size))

	for _, c := range changes {
		if c.Key < c.Before {
			s.sweepLater(c.Key, c.Before)
		}
	}
	return nil
}

func add(batch *pebble.Batch, c rows.Change) error {
	switch {
	case c.Key < c.Before:
		return batch.DeleteRange([]byte(c.Key), []byte(c.Before), nil)
	case c.Before != "": // an empty range
		return nil
	case c.Value == nil:
		return batch.Delete([]byte(c.Key), nil)
	default:
		return batch.Set([]byte(c.Key), c.Value, nil)
	}
}

// awaitRoom waits while flushes or compactions are behind. Writes slow down before they stop: one compaction may
// take ten seconds, and nothing is published during a stop.
func (s *store) awaitRoom() error {
	for {
		memtableBytes, depth := s.backlog()
		if memtableBytes <= uint64((memtablesMax-1)*s.pool.sizes.memtableBytes) && depth < level0DepthMax {
			if pause := time.Duration(depth-level0DepthSlow) * layerPause; pause > 0 {
				sleep(s.closing, pause, nil)
				s.pool.waitedNanos.Add(int64(pause))
			}
			return nil
		}
		begin := time.Now()
		select {
		case <-s.progress:
		case <-s.closing.Done():
			return errClosed
		}
		s.pool.waitedNanos.Add(int64(time.Since(begin)))
	}
}

// backlog returns what waits for flushes and for compactions. Layers count only while a compaction waits or runs:
// Pebble goes by the files at one key, so it may leave many layers alone, and nothing would end a wait for it.
func (s *store) backlog() (memtableBytes uint64, depth int32) {
	waits, _ := s.db.GetWaitingCompaction()
	m := s.db.Metrics()
	if !waits && m.Compact.NumInProgress == 0 {
		return m.MemTable.Size, 0
	}
	return m.MemTable.Size, m.Levels[0].Sublevels
}

// Publish implements rows.Store.
func (s *store) Publish(checkpoints []host.Checkpoint) error {
	if err := s.enterToWrite(); err != nil {
		return err
	}
	defer s.users.Done()
	if err := s.flush(); err != nil {
		return err
	}
	s.weighFilters()
	s.separation.wasteful.Store(s.hasDeadValues(wastefulPart))
	s.publishing.Lock()
	defer s.publishing.Unlock()
	s.published = nil
	image, err := s.disk.capture()
	if err != nil {
		return err
	}
	return s.publish(&publication{image, slices.Clone(checkpoints), s.flushesBegun.Load()})
}

// flush waits until all writes are in files, or one more attempt at that has failed.
func (s *store) flush() (err error) {
	before, _ := s.flushes.state()
	if s.written {
		if s.flushed, err = s.db.AsyncFlush(); err != nil {
			return fmt.Errorf("flush rows: %w", err)
		}
		s.written = false
	}

	// A failed flush pauses before its next attempt. End that pause, because the caller is waiting.
	if before > 0 {
		signal(s.hurry)
	}

	for s.flushed != nil {
		select {
		case <-s.flushed:
			s.flushed = nil
		case <-s.closing.Done():
			return errClosed
		case <-s.progress:
			if failures, err := s.flushes.state(); failures > 0 && failures != before {
				return err
			}
		}
	}
	return nil
}

// pauseFlush delays the retry of a flush, but only before its first file, because Publish can end only one pause.
func (s *store) pauseFlush(ctx context.Context) {
	if begun := s.flushesBegun.Load(); s.flushPaused.Swap(begun) != begun {
		s.flushes.pause(ctx, s.hurry)
	}
}

// publish hands a manifest to the host. The caller holds publishing.
func (s *store) publish(p *publication) error {
	m := encodeManifest(s.pool.keys, p.image)
	m.Checkpoints = p.checkpoints
	if err := s.disk.files.Publish(m); err != nil {
		return fmt.Errorf("publish %d files of rows: %w", len(m.Files), err)
	}
	s.published = p
	s.disk.confirm(p.image)
	signal(s.chores)
	return nil
}

// Close implements rows.Store. It waits for calls to the host that have begun.
func (s *store) Close() error { return s.closeOnce() }

func (s *store) close() error {
	s.mutex.Lock()
	s.cancel()
	s.mutex.Unlock()
	s.users.Wait()
	s.snapshots.closeAll()
	s.disk.stop()
	err := s.db.Close()
	s.disk.removeUnnamed()
	s.pool.forget(s)
	if err != nil {
		return fmt.Errorf("close the store of rows: %w", err)
	}
	return nil
}
