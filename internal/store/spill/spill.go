// Package spill moves rarely used values from memory to files.
//
// Invariants:
//
//  1. A value can be read unchanged until it is freed.
//  2. The disk space of a segment is freed when all its values are.
//  3. The files have no names and disappear with the process. They are never synced or
//     recovered, because the log has all the data.
//
// The package does not choose the values, and has no cache; the page cache of the system
// is enough.
package spill

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/engine/archive"
)

// segmentBytes is the size at which a segment is full. The values in a segment have about
// the same age, so most of them are freed at about the same time.
const segmentBytes = 64 << 20

// offsetBits is the number of low bits of a place that hold the offset in its segment. 32
// are enough: a value begins below segmentBytes and is at most as long as a record.
const offsetBits = 32

// Store is an archive.Store in files. It is safe for concurrent use.
type Store struct {
	directory string
	keys      *keyring.Ring // random, because no other process reads the files
	bytesMax  int64
	logger    *slog.Logger
	held      atomic.Int64 // bytes of finished workflows and delayed messages in memory
	answers   atomic.Int64 // bytes of remembered answers in memory
	all       *budget      // of this store and its siblings
	failedAt  atomic.Int64 // time of the last write in nanoseconds, if it failed; otherwise 0

	mutex    sync.Mutex
	segments map[uint64]*segment
	current  uint64 // number of the segment to which Write appends
}

var _ archive.Store = (*Store)(nil)

// segment is a file with its values.
type segment struct {
	file *os.File
	next int64 // offset of the next value
	live int64 // bytes of the values that are not freed
}

// New returns a store in a directory that exists. The process may hold bytesMax bytes
// in memory before values are moved to the store.
func New(directory string, bytesMax int64, logger *slog.Logger) *Store {
	return &Store{directory: directory, keys: keyring.Random(), bytesMax: bytesMax, logger: logger, all: new(budget), segments: map[uint64]*segment{}}
}

// budget is the sum of Store.held and Store.answers of stores that share a limit.
type budget struct{ held, answers atomic.Int64 }

// Sibling returns a store with its own files, which shares the limit until it is closed.
func (s *Store) Sibling() *Store {
	sibling := New(s.directory, s.bytesMax, s.logger)
	sibling.all = s.all
	return sibling
}

// retryAfter is how long a store accepts no values after a failed write, so that the
// engine does not encode values in vain.
const retryAfter = time.Second

// AddRunBytes implements archive.Store.
func (s *Store) AddRunBytes(bytes int) bool {
	return add(&s.held, &s.all.held, bytes) > s.bytesMax && s.mayWrite()
}

// mayWrite reports whether no write has failed within retryAfter.
func (s *Store) mayWrite() bool {
	failed := s.failedAt.Load()
	return failed == 0 || time.Since(time.Unix(0, failed)) > retryAfter
}

// AddAnswerBytes implements archive.Store.
func (s *Store) AddAnswerBytes(bytes int) bool {
	return add(&s.answers, &s.all.answers, bytes) > s.bytesMax
}

// add adds bytes to own and sum, and returns sum. It is fast if bytes is 0, because all
// partitions call it after every command.
func add(own, sum *atomic.Int64, bytes int) int64 {
	if bytes == 0 {
		return sum.Load()
	}
	own.Add(int64(bytes))
	return sum.Add(int64(bytes))
}

// Held returns the number of bytes in memory that AddRunBytes has counted.
func (s *Store) Held() int64 { return s.held.Load() }

// Stored returns the number of bytes in the files.
func (s *Store) Stored() (bytes int64) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for _, one := range s.segments {
		bytes += one.live
	}
	return bytes
}

// Write implements archive.Store. If it fails, the value stays in memory, and the first
// failure is logged.
func (s *Store) Write(value []byte) (place uint64, ok bool) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	place, err := s.write(value)
	if err == nil {
		s.failedAt.Store(0)
		return place, true
	}
	if s.failedAt.Swap(time.Now().UnixNano()) == 0 {
		s.logger.Warn("finished workflows and delayed messages stay in memory: make room on the disk", "directory", s.directory, "error", err)
	}
	return 0, false
}

func (s *Store) write(value []byte) (uint64, error) {
	to := s.segments[s.current]
	if to == nil || to.next >= segmentBytes {
		var err error
		if to, err = s.add(); err != nil {
			return 0, err
		}
	}
	stored := s.keys.Encrypt(nil, 0, value)
	if _, err := to.file.WriteAt(stored, to.next); err != nil {
		return 0, err
	}
	place := s.current<<offsetBits | uint64(to.next)
	to.next += int64(len(stored))
	to.live += int64(len(value))
	return place, nil
}

// add starts a segment. It removes the name of the file, so that the file disappears with
// the process.
func (s *Store) add() (*segment, error) {
	file, err := os.CreateTemp(s.directory, "finished-*")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	s.drop(s.current)
	s.current++
	s.segments[s.current] = &segment{file: file}
	return s.segments[s.current], nil
}

// drop closes a segment if it has no values.
func (s *Store) drop(number uint64) {
	if one := s.segments[number]; one != nil && one.live == 0 {
		delete(s.segments, number)
		_ = one.file.Close()
	}
}

// Read implements archive.Store.
func (s *Store) Read(place uint64, length int) ([]byte, error) {
	s.mutex.Lock()
	from := s.segments[place>>offsetBits]
	s.mutex.Unlock()
	if from == nil {
		return nil, fmt.Errorf("read a value that is not stored: segment %d is free", place>>offsetBits)
	}
	stored := make([]byte, length+keyring.RandomOverhead)
	if _, err := from.file.ReadAt(stored, int64(place&(1<<offsetBits-1))); err != nil {
		return nil, err
	}
	return s.keys.Decrypt(stored)
}

// Free implements archive.Store.
func (s *Store) Free(place uint64, length int) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	number := place >> offsetBits
	s.segments[number].live -= int64(length)
	if number != s.current {
		s.drop(number)
	}
}

// Close frees all values.
func (s *Store) Close() error {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	var errs []error
	for _, one := range s.segments {
		errs = append(errs, one.file.Close())
	}
	clear(s.segments)
	s.all.held.Add(-s.held.Swap(0))
	s.all.answers.Add(-s.answers.Swap(0))
	return errors.Join(errs...)
}
