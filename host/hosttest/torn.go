package hosttest

import (
	"io"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/simdisk"
)

// tornCases interrupt the process and the power at every operation.
var tornCases = []Case{
	{Name: "a frame torn at every byte is cut off, and the log goes on", Disk: true, Run: tornAtEveryByte},
	{Name: "a power cut that keeps any pages of an unsynced frame leaves it whole or takes it", Disk: true, Run: anyPages},
	{Name: "what was read after a crash survives a power cut", Disk: true, Run: crashThenCut},
	{Name: "a second crash at any point of recovery loses nothing", Disk: true, Run: secondCrash},
	{Name: "a new directory may die at any point of its making", Disk: true, Run: dyingNew},
	{Name: "frames of an earlier lap are never accepted", Disk: true, Run: earlierLap},
	{Name: "closing may die at any point", Disk: true, Run: dyingClose},
}

// tornAtEveryByte interrupts the last write after each number of bytes.
func tornAtEveryByte(tb testing.TB, h Harness) {
	m := start(tb, h, sizes(1<<10, 12<<10))
	m.acquire()
	m.append(300, 200)
	m.close()
	const size = 260
	for bytes := int64(0); ; bytes++ {
		b := m.branch()
		b.open()
		b.acquire()
		b.append(100)
		complete := false
		b.with(func(op simdisk.Op) simdisk.Fault {
			if op.Kind != simdisk.OpWrite || complete {
				return simdisk.Fault{}
			}
			complete = op.Bytes <= bytes
			return simdisk.Fault{Err: io.ErrShortWrite, Bytes: bytes}
		}, func() {
			if err := b.try(noise(4, size)); err == nil {
				tb.Fatalf("append whose write fails after %d bytes: got nil, want an error", bytes)
			}
		})
		if !complete {
			b.pending = nil // a part of a frame must not be read
		}
		b.crash()
		if bytes%2 == 1 {
			b.cut(simdisk.KeepAll)
		}
		b.checkRecovery("torn after %d bytes", bytes)
		if complete {
			return
		}
	}
}

// anyPages cuts the power between write and sync of frames of several sizes: within a
// page, over several pages, and at the beginning of a segment.
func anyPages(tb testing.TB, h Harness) {
	for _, fill := range []int{0, 1, 3, 7} {
		for _, size := range []int{10, 3000, 8000, 8 << 10} {
			m := start(tb, h)
			m.acquire()
			for range fill {
				m.append(4000)
			}
			b := m.branchOpen()
			before := b.Disk.Operations()
			_ = b.try(noise(99, size))
			operations := b.Disk.Operations() - before
			for at := int64(1); at <= operations; at++ {
				b := m.branchOpen()
				b.Disk.StopAfter(at)
				_ = b.try(noise(99, size))
				b.crash()
				b.cuts(func(choose simdisk.Chooser, name string) {
					c := b.branch()
					c.cut(choose)
					c.checkRecovery("frame of %d bytes after %d frames, died after %d operations, %s", size, fill, at, name)
				})
			}
		}
	}
}

// branchOpen returns a copy of the machine with an open host, of which the test is the
// writer.
func (m *machine) branchOpen() *machine {
	m.Helper()
	b := m.branch()
	b.open()
	b.verify("copied")
	b.acquire()
	return b
}

// crashThenCut crashes at every operation of an append, reads the log, and cuts the power.
func crashThenCut(tb testing.TB, h Harness) {
	for _, fill := range []int{1, 6} {
		m := start(tb, h)
		m.acquire()
		for range fill {
			m.append(4000)
		}
		work := func(b *machine) {
			b.acquire()
			_ = b.try(noise(99, 6000))
		}
		m.dieAcquired(work, func(b *machine, at int64) {
			b.crash()
			b.open()
			b.verify("died at operation %d", at)
			b.crash()
			b.cuts(func(choose simdisk.Chooser, name string) {
				c := b.branch()
				c.cut(choose)
				c.checkRecovery("read after dying at operation %d, %s", at, name)
			})
		})
	}
}

// dieAcquired is dieAt for work that begins with acquire.
func (m *machine) dieAcquired(work func(b *machine), dead func(b *machine, at int64)) {
	m.dieAt(func(b *machine) {
		b.last = m.last
		work(b)
	}, dead)
}

// secondCrash tears a frame or leaves it unsynced, and then crashes at every operation of
// the next Open.
func secondCrash(tb testing.TB, h Harness) {
	for name, bytes := range map[string]int64{"torn": 2000, "unsynced": 1 << 30} {
		m := start(tb, h)
		m.acquire()
		m.append(4000, 100)
		m.with(func(op simdisk.Op) simdisk.Fault {
			switch op.Kind {
			case simdisk.OpWrite:
				return simdisk.Fault{Err: io.ErrShortWrite, Bytes: bytes}
			case simdisk.OpSync:
				return simdisk.Fault{Err: io.ErrUnexpectedEOF}
			}
			return simdisk.Fault{}
		}, func() { _ = m.try(noise(99, 6000)) })
		if name == "torn" {
			m.pending = nil
		}
		m.crash()
		m.dieOpening(func(b *machine, at int64) {
			b.cuts(func(choose simdisk.Chooser, cut string) {
				c := b.branch()
				c.cut(choose)
				c.checkRecovery("%s, died at operation %d of opening, %s", name, at, cut)
			})
			b.open()
			b.verify("%s, died at operation %d of opening", name, at)
			b.crash()
			b.cuts(func(choose simdisk.Chooser, cut string) {
				c := b.branch()
				c.cut(choose)
				c.checkRecovery("%s, died at operation %d of opening, read, %s", name, at, cut)
			})
		})
	}
}

// dieOpening crashes at every operation of Open, each time with a copy of the machine.
func (m *machine) dieOpening(dead func(b *machine, at int64)) {
	for at := int64(0); ; at++ {
		b := m.branch()
		b.Disk.StopAfter(at)
		opened, err := m.harness.Open(b.Data)
		b.host = opened
		b.crash()
		if err == nil {
			return
		}
		dead(b, at)
	}
}

func dyingNew(tb testing.TB, h Harness) {
	m := &machine{TB: tb, harness: h, Data: newData(1)}
	m.dieOpening(func(b *machine, at int64) {
		b.cuts(func(choose simdisk.Chooser, name string) {
			c := b.branch()
			c.cut(choose)
			c.checkRecovery("died at operation %d of the first opening, %s", at, name)
		})
	})
}

func dyingClose(tb testing.TB, h Harness) {
	m := start(tb, h)
	m.acquire()
	m.append(100, 5000)
	for at, finished := int64(0), false; !finished; at++ {
		b := m.branchOpen()
		b.append(300)
		before := b.Disk.Operations()
		b.Disk.StopAfter(at)
		_ = b.host.Close()
		finished = b.Disk.Operations()-before < at
		b.crash()
		b.cuts(func(choose simdisk.Chooser, name string) {
			c := b.branch()
			c.cut(choose)
			c.checkRecovery("died at operation %d of closing, %s", at, name)
		})
		b.open()
		b.verify("died at operation %d of closing", at)
		b.crash()
		b.cuts(func(choose simdisk.Chooser, name string) {
			c := b.branch()
			c.cut(choose)
			c.checkRecovery("died at operation %d of closing, read, %s", at, name)
		})
	}
}

// earlierLap writes frames with equal payloads to files that are used again and again, so
// that a frame from an earlier use is where the next frame would be.
func earlierLap(tb testing.TB, h Harness) {
	m := start(tb, h, sizes(2<<10, 12<<10))
	payload := noise(1, 1000)
	for lap := range 40 {
		m.acquire()
		for range 11 {
			if err := m.try(payload); err != nil {
				tb.Fatal(err)
			}
			m.trim(m.last.Number)
		}
		m.Disk.StopAfter(int64(1 + lap%3))
		_ = m.try(payload)
		m.crash()
		m.cuts(func(choose simdisk.Chooser, name string) {
			b := m.branch()
			b.cut(choose)
			b.checkRecovery("lap %d, %s", lap, name)
		})
		m.cut(nil)
		m.open()
		m.verify("lap %d", lap)
	}
	m.close()
}
