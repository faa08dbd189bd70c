package embedded

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

const (
	// sparesMax bounds the spare files: one for the next segment, and two more from
	// trimmed segments, which need not be filled with zeros again. See also KeepSpares.
	sparesMax = 3
	// spareRetry is the time between two attempts to create a file on a full disk.
	spareRetry = time.Second
	// failuresCounted limits how often failures count as shortages, because each
	// shortage causes checkpoints, which also fail on a full disk. The first failures
	// in a row count if their number is a power of two, later ones if it is a multiple
	// of failuresCounted.
	failuresCounted = 64
)

// spare is a file for a future segment. Its room is reserved and filled with zeros, so
// that a sync after an append need not write metadata.
type spare struct {
	name  string
	bytes int64
	floor msg.FrameNumber // see purge.go
}

// spares creates files for future segments in the background. It is safe for concurrent
// use.
type spares struct {
	config      *Config
	checkpoints func() int64 // returns the room for the next checkpoints; see files.reserve
	logged      func() int64 // returns the size of all segments

	mu       sync.Mutex
	changed  sync.Cond
	ready    []spare
	next     uint64 // number of the next file
	busy     bool   // one is being prepared
	reserved bool   // its room is taken, only the zeros are missing
	err      error  // of the last attempt
	early    error  // of an attempt for a purge, which secure repeats
	tried    time.Time
	closed   bool

	short     bool // there was little room, or none, when the last file was made
	failures  uint64
	shortages atomic.Uint64
	keptBytes atomic.Int64 // see KeepSpares
	awaited   atomic.Bool  // the log waits in takeFile
}

// openSpares finds the spare files of the last process and removes incomplete ones.
func openSpares(config *Config, checkpoints func() int64) (*spares, error) {
	s := &spares{config: config, checkpoints: checkpoints}
	s.changed.L = &s.mu
	if err := removeLeftovers(config.FS, filepath.Join(config.Dir, logDirectory)); err != nil {
		return nil, err
	}
	numbers, err := listNumbered(config.FS, config.Dir, spareSuffix)
	if err != nil {
		return nil, err
	}
	for _, number := range numbers {
		s.next = number + 1
		name := spareName(config.Dir, number)
		bytes, err := config.FS.Size(name)
		if err != nil {
			return nil, err
		}
		if bytes >= config.spareBytes(0) && len(s.ready) < sparesMax {
			s.ready = append(s.ready, spare{name, bytes, 0})
			continue
		}
		if err := config.FS.Remove(name); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// prepare creates a file of the size in the background, unless there is a spare file.
func (s *spares) prepare(bytes int64) { s.create(bytes, false) }

// create is prepare. The log does not need an early file yet, so a lack of room for it is no shortage, which
// would refuse work and give backups a gap.
func (s *spares) create(bytes int64, early bool) {
	s.mu.Lock()
	if s.busy || s.closed || len(s.ready) > 0 {
		s.mu.Unlock()
		return
	}
	s.busy = true
	number := s.number()
	s.mu.Unlock()
	s.config.Background(func() {
		made, err := s.makeFitting(number, bytes, early)
		s.mu.Lock()
		defer s.mu.Unlock()
		if err == nil {
			s.ready = append(s.ready, made)
		}
		s.busy, s.reserved = false, false
		if early {
			s.early = err
		} else {
			s.early, s.err, s.tried = nil, err, s.config.Now()
		}
		s.changed.Broadcast()
	})
}

// makeFitting creates a file of the size, or a smaller one if the disk is nearly full.
func (s *spares) makeFitting(number uint64, bytes int64, early bool) (spare, error) {
	wanted := bytes
	for {
		made, err := spare{}, s.checkFree(bytes)
		if err == nil {
			made, err = makeSpare(s.config.FS, s.config.Dir, number, bytes, s.noteReserved, s.awaited.Load)
		}
		smaller := max(roundUp(bytes/2), s.config.spareBytes(0))
		if !isNoSpace(err) || smaller >= bytes {
			if !early {
				s.countShortage(bytes < wanted || err == nil && s.isTight(), err)
			}
			return made, err
		}
		bytes = smaller
	}
}

// checkFree returns an error if a file of the size would use room that checkpoints need:
// without new checkpoints, the log can never be trimmed. A file must leave as much room
// as it takes (the smallest file a quarter), and at least the size of the current
// checkpoints plus twice the room that a start needs.
func (s *spares) checkFree(bytes int64) error {
	left := bytes
	if bytes <= s.config.spareBytes(0) {
		left /= 4
	}
	left = max(left, 2*s.config.startBytes()+s.checkpoints())
	free, err := s.config.FS.Free(filepath.Join(s.config.Dir, logDirectory))
	if err != nil || free-left >= bytes {
		return nil // also if Free fails: creating the file will show whether there is room
	}
	return fmt.Errorf("%w: %d bytes are free, checkpoints need %d of them", syscall.ENOSPC, free, left)
}

// isTight reports whether new checkpoints of all partitions might soon not fit on the
// disk. They are at most as large as the current checkpoints and the log together.
func (s *spares) isTight() bool {
	free, err := s.config.FS.Free(filepath.Join(s.config.Dir, logDirectory))
	return err == nil && free < s.logged()+s.checkpoints()+s.config.startBytes()
}

// countShortage notes the result of creating a file and counts it if it is a shortage.
func (s *spares) countShortage(smaller bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.short = smaller || isNoSpace(err)
	if err == nil {
		s.failures = 0
	} else {
		s.failures++
	}
	if s.short && (s.failures&(s.failures-1) == 0 || s.failures%failuresCounted == 0) {
		s.shortages.Add(1)
	}
}

// noteReserved notes that the room for the file in preparation is reserved. Appends do
// not wait until it is filled with zeros.
func (s *spares) noteReserved() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reserved, s.err = true, nil
	s.changed.Broadcast()
}

// number returns the number for a new file. The caller holds the lock.
func (s *spares) number() uint64 {
	s.next++
	return s.next - 1
}

// secure waits until the room for the next segment is reserved or an attempt has failed.
// After a failure, it starts another attempt if one is due.
func (s *spares) secure() {
	s.mu.Lock()
	for len(s.ready) == 0 && s.busy && !s.reserved {
		s.changed.Wait()
	}
	secured, repeat := len(s.ready) > 0 || s.reserved, s.early != nil && s.err == nil
	s.early = nil
	s.mu.Unlock()
	if !secured && repeat {
		s.prepare(s.config.spareBytes(0))
		s.secure()
	} else if !secured {
		_ = s.room()
	}
}

// takeFile removes the largest spare file from the list and returns it. If there is none,
// it creates a file of the size.
func (s *spares) takeFile(bytes int64) (spare, error) {
	s.awaited.Store(true)
	defer s.awaited.Store(false)
	s.mu.Lock()
	for s.busy {
		s.changed.Wait()
	}
	if n := len(s.ready); n > 0 {
		largest := 0
		for i := range s.ready {
			if s.ready[i].bytes > s.ready[largest].bytes {
				largest = i
			}
		}
		taken := s.ready[largest]
		s.ready = append(s.ready[:largest], s.ready[largest+1:]...)
		s.mu.Unlock()
		return taken, nil
	}
	number := s.number()
	s.mu.Unlock()
	made, err := makeSpare(s.config.FS, s.config.Dir, number, bytes, func() {}, s.awaited.Load)
	if smallest := s.config.spareBytes(0); isNoSpace(err) && smallest < bytes {
		return makeSpare(s.config.FS, s.config.Dir, number, smallest, func() {}, s.awaited.Load)
	}
	return made, err
}

// firstFile creates a small file for the first segment of a start. Repeated starts then
// take little room and keep the spare file for later. On a full disk, firstFile returns
// the spare file.
func (s *spares) firstFile(bytes int64) (spare, error) {
	s.mu.Lock()
	number := s.number()
	s.mu.Unlock()
	made, err := makeSpare(s.config.FS, s.config.Dir, number, bytes, func() {}, func() bool { return true })
	if isNoSpace(err) {
		return s.takeFile(bytes)
	}
	return made, err
}

// reuseName returns the name under which a trimmed segment of the size is kept as a spare
// file; ok is false if it is not needed. One spare file is enough on a nearly full disk, and
// for an idle log.
func (s *spares) reuseName(bytes int64, idle bool) (name string, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	most := max(sparesMax, int(s.keptBytes.Load()/s.config.SegmentBytes))
	enough := len(s.ready) >= most || (s.short || idle) && len(s.ready) > 0
	if s.closed || enough || bytes < s.config.spareBytes(0) {
		return "", false
	}
	return spareName(s.config.Dir, s.number()), true
}

// KeepSpares lets trims keep spare files of this size together, if those are more than sparesMax. It is for
// package live, whose large snapshots trim many segments at once that it soon needs again.
func (l *log) KeepSpares(bytes int64) { l.spares.keptBytes.Store(bytes) }

// addFile adds a file whose name is durable to the list.
func (s *spares) addFile(f spare) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ready = append(s.ready, f)
	s.err, s.early = nil, nil
}

// retryNow makes the next attempt due at once, because a file was removed.
func (s *spares) retryNow() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tried = time.Time{}
}

// room returns an error if there is no room for the next segment. It repeats the attempt
// every spareRetry, with the smallest size.
func (s *spares) room() error {
	if err := s.shortage(); err == nil {
		return nil
	}
	s.mu.Lock()
	due := s.config.Now().Sub(s.tried) >= spareRetry
	s.mu.Unlock()
	if due {
		s.prepare(s.config.spareBytes(0))
	}
	if err := s.shortage(); err != nil {
		return fmt.Errorf("%w: create the next log segment of %d bytes: %w: make room on the disk", host.ErrFull, s.config.spareBytes(0), err)
	}
	return nil
}

// shortage returns the error of the last attempt; nil if there is a spare file.
func (s *spares) shortage() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.ready) > 0 {
		return nil
	}
	return s.err
}

// close waits for the file in preparation and prevents further ones.
func (s *spares) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for s.busy {
		s.changed.Wait()
	}
}

// makeSpare creates a spare file and renames it to its final name when it is complete. It
// calls reserved after the room is reserved.
func makeSpare(files FS, directory string, number uint64, bytes int64, reserved func(), isAwaited func() bool) (spare, error) {
	name := spareName(directory, number)
	err := writeZeros(files, name+newSuffix, bytes, reserved, isAwaited)
	if err == nil {
		err = files.Rename(name+newSuffix, name)
	}
	if err != nil {
		// Free the reserved room. If that fails too, the next start removes the file.
		_ = files.Remove(name + newSuffix)
		return spare{}, err
	}
	if err := files.SyncDir(filepath.Dir(name)); err != nil {
		_ = files.Remove(name) // the next attempt takes another name
		return spare{}, err
	}
	return spare{name, bytes, floorOfZeros}, nil
}

// writeZeros creates a file of zeros and syncs it. It calls reserved after the room is
// reserved.
func writeZeros(files FS, name string, bytes int64, reserved func(), isAwaited func() bool) (err error) {
	f, err := files.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := f.Allocate(bytes); err != nil {
		return err
	}
	reserved()
	return fillWithZeros(f, bytes, isAwaited)
}

// fillWithZeros syncs each part, so that the syncs of the log stay short. While the log waits for the file, it
// syncs only the last one: a busy new server would otherwise stand still for hundreds of syncs.
func fillWithZeros(f File, bytes int64, isAwaited func() bool) error {
	zeros := make([]byte, min(bytes, writeBytes))
	for at := int64(0); at < bytes; at += int64(len(zeros)) {
		if _, err := f.WriteAt(zeros[:min(int64(len(zeros)), bytes-at)], at); err != nil {
			return err
		}
		if at+int64(len(zeros)) < bytes && isAwaited() {
			continue
		}
		if err := f.Datasync(); err != nil {
			return err
		}
	}
	return nil
}
