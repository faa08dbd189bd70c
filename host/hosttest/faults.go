package hosttest

import (
	"errors"
	"io"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
)

// faultCases use a disk that fails or is full.
var faultCases = []Case{
	{Name: "a failed sync poisons the log for good", Disk: true, Run: failedSync},
	{Name: "a short write poisons the log for good", Disk: true, Run: shortWrite},
	{Name: "any operation of an append may fail", Disk: true, Run: anyFailure},
	{Name: "any operation of opening may fail", Disk: true, Run: anyFailureOpening},
	{Name: "a failed read is reported", Disk: true, Run: failedRead},
	{Name: "a full disk refuses new work in time, and takes it when there is room", Disk: true, Run: fullDisk},
	{Name: "a disk that fills up in any place loses nothing", Disk: true, Run: anyCapacity},
}

// failNth returns a hook that makes one operation fail if it changes the disk.
func failNth(number int64, failed *bool) func(simdisk.Op) simdisk.Fault {
	return func(op simdisk.Op) simdisk.Fault {
		switch op.Kind {
		case simdisk.OpOpen, simdisk.OpRead, simdisk.OpReadDir, simdisk.OpSize, simdisk.OpLock, simdisk.OpMap:
			return simdisk.Fault{}
		}
		if op.Number != number {
			return simdisk.Fault{}
		}
		*failed = true
		return simdisk.Fault{Err: syscall.EIO, Bytes: op.Bytes / 2}
	}
}

// failKind returns a hook that makes all operations of a kind fail.
func failKind(kind simdisk.OpKind, err error) func(simdisk.Op) simdisk.Fault {
	return func(op simdisk.Op) simdisk.Fault {
		if op.Kind == kind {
			return simdisk.Fault{Err: err, Bytes: op.Bytes / 2}
		}
		return simdisk.Fault{}
	}
}

// poison appends while the disk fails, and checks that the log refuses all work afterwards
// although the disk works again.
func (m *machine) poison(hook func(simdisk.Op) simdisk.Fault, size int) {
	m.Helper()
	m.with(hook, func() {
		if err := m.try(noise(uint64(m.last.Number)+1, size)); !errors.Is(err, host.ErrPoisoned) {
			m.Fatalf("append while the disk fails: got %v, want ErrPoisoned", err)
		}
	})
	lost := m.pending
	if err := m.try(noise(uint64(m.last.Number)+1, size)); !errors.Is(err, host.ErrPoisoned) {
		m.Fatalf("append after the disk failed: got %v, want ErrPoisoned", err)
	}
	m.pending = lost
	if err := m.host.Log().Seal(); !errors.Is(err, host.ErrPoisoned) {
		m.Fatalf("seal after the disk failed: got %v, want ErrPoisoned", err)
	}
	if _, _, err := m.host.Log().Acquire(m.Context()); !errors.Is(err, host.ErrPoisoned) {
		m.Fatalf("acquire after the disk failed: got %v, want ErrPoisoned", err)
	}
}

func failedSync(tb testing.TB, h Harness) {
	for seed := range uint64(40) {
		m := start(tb, h, seeded(seed))
		m.acquire()
		m.append(100, 5000)
		m.poison(failKind(simdisk.OpSync, syscall.EIO), int(seed)*180)
		if seed%2 == 0 {
			m.close()
		} else {
			m.crash()
		}
		if seed%3 == 0 {
			m.Disk.DropCaches()
		}
		m.checkRecovery("seed %d", seed)
	}
}

func shortWrite(tb testing.TB, h Harness) {
	m := start(tb, h)
	m.acquire()
	m.append(100, 5000)
	m.poison(failKind(simdisk.OpWrite, io.ErrShortWrite), 4000)
	m.pending = nil // half of it was written
	m.close()
	m.checkRecovery("after a short write")
}

// anyFailure makes each operation of an append fail, also of an append that starts a
// segment.
func anyFailure(tb testing.TB, h Harness) {
	for _, fill := range []int{1, 6} {
		m := start(tb, h)
		m.acquire()
		for range fill {
			m.append(4000)
		}
		for at := int64(1); ; at++ {
			b := m.branchOpen()
			failed := false
			var err error
			b.with(failNth(b.Disk.Operations()+at, &failed), func() { err = b.try(noise(99, 6000)) })
			if err != nil && !errors.Is(err, host.ErrPoisoned) {
				tb.Fatalf("operation %d of an append failed: got %v, want ErrPoisoned", at, err)
			}
			b.close()
			b.checkRecovery("operation %d of an append after %d failed", at, fill)
			if !failed {
				break
			}
		}
	}
}

func anyFailureOpening(tb testing.TB, h Harness) {
	m := start(tb, h)
	m.acquire()
	m.append(100, 5000)
	m.crash()
	for at := int64(1); ; at++ {
		b := m.branch()
		failed := false
		b.with(failNth(b.Disk.Operations()+at, &failed), func() {
			if opened, err := h.Open(b.Data); err == nil {
				b.host = opened
				b.verify("operation %d of opening failed, and it opened", at)
			}
		})
		b.crash()
		b.checkRecovery("operation %d of opening failed", at)
		if !failed {
			return
		}
	}
}

func failedRead(tb testing.TB, h Harness) {
	m := start(tb, h)
	m.acquire()
	m.append(100, 5000)
	want := publication(1, 0)
	if err := m.publish(want); err != nil {
		tb.Fatal(err)
	}
	m.with(failKind(simdisk.OpRead, syscall.EIO), func() {
		if _, err := m.read(); !errors.Is(err, syscall.EIO) {
			tb.Errorf("frames: got %v, want EIO", err)
		}
		if err := m.compare(want); !errors.Is(err, syscall.EIO) {
			tb.Errorf("slices: got %v, want EIO", err)
		}
	})
	m.close()
	m.with(failKind(simdisk.OpRead, syscall.EIO), func() {
		if _, err := h.Open(m.Data); !errors.Is(err, syscall.EIO) || errors.Is(err, host.ErrCorrupt) {
			tb.Errorf("open: got %v, want EIO, and not ErrCorrupt", err)
		}
	})
	m.open()
	m.verify("after failed reads")
	m.same(want, "after failed reads")
	m.close()
}

// fill appends until Room returns an error.
func (m *machine) fill() {
	m.Helper()
	for range 10_000 {
		if err := m.host.Log().Room(); err != nil {
			if !errors.Is(err, host.ErrFull) {
				m.Fatalf("room: got %v, want ErrFull", err)
			}
			return
		}
		m.append(1000)
	}
	m.Fatalf("the disk never fills up")
}

func fullDisk(tb testing.TB, h Harness) {
	m := start(tb, h)
	m.acquire()
	m.append(100)
	m.Disk.SetCapacity(m.Disk.Used() + 150<<10)
	m.fill()
	m.append(m.FrameBytesMax/2, m.FrameBytesMax/2) // work in progress
	m.verify("full")
	if err := m.host.Log().Room(); !errors.Is(err, host.ErrFull) {
		tb.Fatalf("room: got %v, want ErrFull", err)
	}
	m.branchVerify("full, and copied to a larger disk")
	m.Disk.SetCapacity(0)
	m.clock = m.clock.Add(time.Minute)
	if err := m.host.Log().Room(); err != nil {
		tb.Fatalf("room on a larger disk: %v", err)
	}
	for range 30 {
		m.append(4000)
	}
	m.close()
	m.checkRecovery("after a full disk")

	// Trimming the log makes room too.
	m.open()
	m.acquire()
	m.Disk.SetCapacity(m.Disk.Used() + 150<<10)
	m.fill()
	m.trim(m.last.Number)
	m.clock = m.clock.Add(time.Minute)
	if err := m.host.Log().Room(); err != nil {
		tb.Fatalf("room after trimming: %v", err)
	}
	m.append(4000)
	m.close()
	m.Disk.SetCapacity(0)
	m.checkRecovery("after trimming a full disk")
}

// branchVerify checks the log in a copy of the machine whose disk is not full.
func (m *machine) branchVerify(where string) {
	m.Helper()
	b := m.branch()
	b.Disk.SetCapacity(0)
	b.open()
	b.verify("%s", where)
	b.close()
}

// anyCapacity runs the same work on disks that become full after each number of pages.
func anyCapacity(tb testing.TB, h Harness) {
	first := start(tb, h)
	first.acquire()
	first.append(100)
	used := first.Disk.Used()
	first.close()
	for pages := range int64(30) {
		m := start(tb, h)
		m.acquire()
		m.append(100)
		m.Disk.SetCapacity(used + pages*simdisk.PageBytes)
		for i := range 30 {
			if m.host.Log().Room() != nil {
				break
			}
			m.append(900 + i)
			if i%7 == 3 {
				if err := m.publish(publication(i+1, 1)); err != nil && !errors.Is(err, syscall.ENOSPC) {
					tb.Fatalf("publish on a full disk: %v", err)
				}
			}
		}
		m.kept = slices.Clone(m.kept)
		m.crash()
		m.Disk.SetCapacity(0)
		m.checkRecovery("room for %d pages", pages)
	}
}
