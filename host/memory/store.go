package memory

import (
	"fmt"
	"sync"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// frameBytesMaxDefault is the limit of the embedded host too, so that both accept the
// same frames.
const frameBytesMaxDefault = 16 << 20

// marksBytes is the size of the marks of the embedded host too.
const marksBytes = 64 << 10

// Config describes a store. The zero value works.
type Config struct {
	Identity      host.Identity // default 1 partition
	FrameBytesMax int           // largest payload of a frame; default 16 MiB
}

// Store keeps the data of a host that is closed or has crashed. It is safe for
// concurrent use.
type Store struct {
	mu            *sync.Mutex // shared by the log groups of a Cluster
	identity      host.Identity
	frameBytesMax int

	open   *Host
	epoch  msg.Epoch
	owner  host.NodeID  // of the group
	frames []host.Frame // frames[0].Number is oldest
	oldest msg.FrameNumber
	last   host.Frame // also if it is trimmed
	room   error      // returned by Room
	fail   *failure   // of the next append
	marks  []byte
	reader int

	current  map[msg.Partition]stored
	files    map[host.FileID]*file
	manifest host.Manifest
}

// failure describes an append that fails.
type failure struct {
	cause  error
	stored bool
}

// stored is a published checkpoint.
type stored struct {
	checkpoint host.Checkpoint
	slices     [][]byte
}

// New returns an empty store.
func New(c Config) *Store {
	if c.Identity.Partitions == 0 {
		c.Identity.Partitions = 1
	}
	if c.FrameBytesMax == 0 {
		c.FrameBytesMax = frameBytesMaxDefault
	}
	return &Store{
		mu:            new(sync.Mutex),
		identity:      c.Identity,
		frameBytesMax: c.FrameBytesMax,
		oldest:        1,
		reader:        1,
		marks:         make([]byte, marksBytes),
		current:       make(map[msg.Partition]stored),
		files:         make(map[host.FileID]*file),
	}
}

// Open returns the host of the store. While another one is open, it returns
// host.ErrInUse.
func (s *Store) Open() (*Host, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open != nil {
		return nil, fmt.Errorf("open memory store: %w: close its host first", host.ErrInUse)
	}
	s.open = &Host{store: s}
	return s.open, nil
}

// Crash does what the crash of a process does: the open host becomes unusable without
// being closed, and its marks stay.
func (s *Store) Crash() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = nil
}

// SetRoom makes Log.Room return ErrFull with the reason, or nil if the reason is nil.
func (s *Store) SetRoom(reason error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.room = reason
}

// FailAppend makes the next append fail with the cause and poison the log. If stored
// is true, its frame is in the log after the store is opened again, as after a sync
// that fails late.
func (s *Store) FailAppend(cause error, stored bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fail = &failure{cause: cause, stored: stored}
}
