package world

import (
	"errors"
	"math/rand/v2"
	"syscall"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// storage is the host of a process, with the faults of its disk.
type storage interface {
	open() (host.Host, error)
	crash(kind fault.Kind) // ends the process
	doomed() bool          // reports whether the process has died in an operation
	doom() fault.Kind      // returns how it died
	fill()                 // fills the disk for a while
	heal()                 // frees the disk
}

func newStorage(w *World) storage {
	identity := host.Identity{Partitions: w.config.Partitions}
	if w.config.Memory {
		return &memoryStorage{world: w, store: memory.New(memory.Config{Identity: identity, FrameBytesMax: frameBytes})}
	}
	s := &diskStorage{world: w, identity: identity, disk: simdisk.NewDisk(w.config.Seed), salt: rand.New(rand.NewPCG(w.config.Seed, 2))}
	s.disk.Intercept(s.intercept)
	s.heal()
	return s
}

// The sizes are small, so that segments end, records continue in the next frame, and
// preparing files takes little time.
const (
	frameBytes        = 16 << 10
	segmentBytes      = 64 << 10
	firstSegmentBytes = 16 << 10
	fullDiskMax       = 20 * time.Second // bounds the time that a disk is full
)

// diskStorage is the embedded host on a simulated disk.
type diskStorage struct {
	world    *World
	identity host.Identity
	disk     *simdisk.Disk
	salt     *rand.Rand
	dying    fault.Kind // how the process dies after this operation; fault.Crash: it lives
	boot     string     // id of the machine's boot when the current process opened the disk
}

func (s *diskStorage) open() (host.Host, error) {
	h, err := embedded.Open(embedded.Config{
		Dir: "data", Identity: s.identity, FS: filesystem{s.disk}, Random: randomBytes{s.salt},
		FrameBytesMax: frameBytes, SegmentBytes: segmentBytes, FirstSegmentBytes: firstSegmentBytes,
		LockWait: -1, Now: s.world.Now, Background: func(work func()) { work() },
	})
	if err != nil {
		return nil, err
	}
	s.boot = s.disk.Boot()
	return h, nil
}

func (s *diskStorage) crash(kind fault.Kind) {
	s.dying = fault.Crash
	if kind == fault.PowerCut || kind == fault.TornPower {
		s.disk.PowerCut(nil)
		return
	}
	s.disk.Crash()
}

func (s *diskStorage) doomed() bool     { return s.dying != fault.Crash }
func (s *diskStorage) doom() fault.Kind { return s.dying }

func (s *diskStorage) fill() {
	details := s.world.faults.Details()
	free, _ := s.disk.Free("") // never fails
	s.disk.SetCapacity(s.disk.Used() + min(free, details.Int64N(4)*simdisk.PageBytes))
	s.world.after(time.Duration(details.Int64N(int64(fullDiskMax))), nil, s.heal)
}

func (s *diskStorage) heal() { s.disk.SetCapacity(s.world.config.DiskBytes) }

// intercept makes operations of the disk fail, or the process die in them.
func (s *diskStorage) intercept(op simdisk.Op) simdisk.Fault {
	if s.doomed() {
		return simdisk.Fault{}
	}
	switch op.Kind {
	case simdisk.OpOpen, simdisk.OpRead, simdisk.OpReadDir, simdisk.OpSize, simdisk.OpLock, simdisk.OpMap:
		return simdisk.Fault{}
	case simdisk.OpSync, simdisk.OpSyncDir:
		if s.world.faults.Happen(fault.Sync) {
			s.world.trace.Line(s.world.clock, "fault: %v fails", op)
			return simdisk.Fault{Err: syscall.EIO}
		}
	}
	torn, power := s.world.faults.Happen(fault.TornDisk), s.world.faults.Happen(fault.TornPower)
	if !torn && !power {
		return simdisk.Fault{}
	}
	if s.dying = fault.TornDisk; power {
		s.dying = fault.TornPower
	}
	s.world.trace.Line(s.world.clock, "fault: the process dies at %v (%v)", op, s.dying)
	s.disk.StopAfter(0)
	if op.Kind == simdisk.OpWrite {
		return simdisk.Fault{Err: simdisk.ErrStopped, Bytes: s.world.faults.Details().Int64N(op.Bytes + 1)}
	}
	return simdisk.Fault{}
}

// randomBytes is a reader of random bytes from a seed.
type randomBytes struct{ *rand.Rand }

func (r randomBytes) Read(b []byte) (int, error) {
	for n := range b {
		b[n] = byte(r.Uint32())
	}
	return len(b), nil
}

// memoryStorage is the host in memory.
type memoryStorage struct {
	world *World
	store *memory.Store
}

var (
	errFull = errors.New("the simulated disk is full")
	errSync = errors.New("the simulated sync failed")
)

func (s *memoryStorage) open() (host.Host, error) {
	h, err := s.store.Open()
	if err != nil {
		return nil, err
	}
	return h, nil
}

func (s *memoryStorage) crash(fault.Kind) { s.store.Crash() }
func (s *memoryStorage) doomed() bool     { return false }
func (s *memoryStorage) doom() fault.Kind { return fault.Crash }
func (s *memoryStorage) heal()            { s.store.SetRoom(nil) }

func (s *memoryStorage) fill() {
	s.store.SetRoom(errFull)
	s.world.after(s.world.faults.Time(fullDiskMax), nil, s.heal)
}

// failAppend makes the next frame fail if fault.Sync happens.
func (s *memoryStorage) failAppend() {
	if s.world.faults.Happen(fault.Sync) {
		s.store.FailAppend(errSync, s.world.faults.Details().IntN(2) == 0)
	}
}
