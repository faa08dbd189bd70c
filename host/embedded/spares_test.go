package embedded

// Goal: appends wait for a new file only if the disk is too slow to create it in time,
// and they never fail because of that.

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// stalling blocks operations on names with a suffix until gate is closed.
type stalling struct {
	kind   simdisk.OpKind
	suffix string
	gate   chan struct{}
}

func stall(disk *simdisk.Disk, kind simdisk.OpKind, suffix string) *stalling {
	s := &stalling{kind, suffix, make(chan struct{})}
	disk.Intercept(func(op simdisk.Op) simdisk.Fault {
		if op.Kind == s.kind && strings.HasSuffix(op.Name, s.suffix) {
			<-s.gate
		}
		return simdisk.Fault{}
	})
	return s
}

// backgroundConfig returns simulatedConfig with background goroutines.
func backgroundConfig(disk *simdisk.Disk) Config {
	config := simulatedConfig(disk)
	config.Background = nil
	config.FrameBytesMax, config.SegmentBytes = 4<<10, 16<<10
	return config
}

func TestAppendWaitsAtHalfASegmentUntilTheNextIsReserved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := simdisk.NewDisk(1)
		h := mustOpenHost(t, backgroundConfig(disk))
		synctest.Wait()
		stalled := stall(disk, simdisk.OpAllocate, spareSuffix+newSuffix)
		done := 0
		go func() {
			for range 40 {
				appendOne(t, h, 1000)
				done++
			}
		}()
		synctest.Wait()
		half := h.log.segments[len(h.log.segments)-1].bytes / 2
		if h.log.offset > half || h.log.offset+1100 < half {
			t.Errorf("the log waits at byte %d, want just below %d", h.log.offset, half)
		}
		if err := h.log.Room(); err != nil {
			t.Errorf("room while the disk is slow: %v", err)
		}
		close(stalled.gate)
		synctest.Wait()
		if done != 40 {
			t.Errorf("got %d appends, want 40", done)
		}
		mustClose(t, h)
	})
}

func TestAppendDoesNotWaitUntilTheNextSegmentIsZeroed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := simdisk.NewDisk(1)
		h := mustOpenHost(t, backgroundConfig(disk))
		synctest.Wait()
		stalled := stall(disk, simdisk.OpWrite, spareSuffix+newSuffix)
		done := 0
		go func() {
			for range 40 {
				appendOne(t, h, 1000)
				done++
			}
		}()
		synctest.Wait()
		if end := h.log.segments[len(h.log.segments)-1].bytes; h.log.offset+1100+itemHeaderBytes < end {
			t.Errorf("the log waits at byte %d of %d, want it full", h.log.offset, end)
		}
		close(stalled.gate)
		synctest.Wait()
		if done != 40 {
			t.Errorf("got %d appends, want 40", done)
		}
		mustClose(t, h)
	})
}

func TestCloseWaitsForBackgroundWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := simdisk.NewDisk(1)
		h := mustOpenHost(t, backgroundConfig(disk))
		synctest.Wait()
		stalled := stall(disk, simdisk.OpAllocate, spareSuffix+newSuffix)
		go func() {
			for len(h.log.segments) < 2 {
				appendOne(t, h, 1000)
			}
		}()
		synctest.Wait()
		closed := false
		go func() {
			if err := h.Close(); err != nil {
				t.Error(err)
			}
			closed = true
		}()
		synctest.Wait()
		if closed {
			t.Error("Close returned while a file was created")
		}
		close(stalled.gate)
		synctest.Wait()
		if !closed {
			t.Error("Close did not return")
		}
	})
}

func TestTrimmedSegmentsAreReused(t *testing.T) {
	disk := simdisk.NewDisk(1)
	h := mustOpenHost(t, simulatedConfig(disk))
	made := 0
	for number := msg.FrameNumber(1); number < 400; number++ {
		appendOne(t, h, 1000)
		if err := h.log.Trim(number); err != nil {
			t.Fatal(err)
		}
		if number == 100 {
			disk.Intercept(func(op simdisk.Op) simdisk.Fault {
				if op.Kind == simdisk.OpCreate {
					made++
				}
				return simdisk.Fault{}
			})
		}
	}
	if made > 0 {
		t.Errorf("%d files were created for 300 frames, want none", made)
	}
	if used := disk.Used(); used > 8*16<<10 {
		t.Errorf("%d bytes are used", used)
	}
	mustClose(t, h)
}

// freeCounter counts the calls of Free.
type freeCounter struct {
	FS
	times *int
}

func (f freeCounter) Free(directory string) (int64, error) {
	*f.times++
	return f.FS.Free(directory)
}

func TestRoomRetriesOnceASecondOnAFullDisk(t *testing.T) {
	disk := simdisk.NewDisk(1)
	now := time.Unix(1, 0)
	config := simulatedConfig(disk)
	config.Now = func() time.Time { return now }
	calls := 0
	config.FS = freeCounter{config.FS, &calls}
	h := mustOpenHost(t, config)
	disk.SetCapacity(disk.Used())
	for h.log.Room() == nil {
		appendOne(t, h, 500)
	}
	calls = 0
	for range 10 {
		for range 100 {
			if err := h.log.Room(); !errors.Is(err, host.ErrFull) {
				t.Fatalf("got %v, want ErrFull", err)
			}
		}
		now = now.Add(time.Second)
	}
	if calls < 9 || calls > 10 {
		t.Errorf("%d attempts in 10 s, want 10", calls)
	}
	disk.SetCapacity(0)
	if err := h.log.Room(); err != nil {
		t.Errorf("with room: %v", err)
	}
	mustClose(t, h)
}

func TestAppendThatFindsTheDiskFullSaysSo(t *testing.T) {
	for _, kind := range []simdisk.OpKind{simdisk.OpWrite, simdisk.OpSync} {
		disk := simdisk.NewDisk(1)
		h := mustOpenHost(t, simulatedConfig(disk))
		appendOne(t, h, 10)
		disk.Intercept(func(op simdisk.Op) (fault simdisk.Fault) {
			if op.Kind == kind {
				fault.Err = syscall.ENOSPC
			}
			return fault
		})

		err := h.log.Append(&host.Frame{Epoch: h.log.newestEpoch(), Number: 2, Count: 1, Previous: h.log.hash.wait()})
		wantError(t, err, host.ErrFull, "make room on the disk")
		wantError(t, err, host.ErrPoisoned, "restart the process")
		disk.Intercept(nil)
		mustClose(t, h)
	}
}

// TestLargeFrameIsStoredWholeOrNotAtAll checks frames over bufferBytes, which need two
// writes.
func TestLargeFrameIsStoredWholeOrNotAtAll(t *testing.T) {
	disk := simdisk.NewDisk(1)
	config := simulatedConfig(disk)
	config.FrameBytesMax, config.SegmentBytes, config.FirstSegmentBytes = 3<<20, 7<<20, 64<<10
	h := mustOpenHost(t, config)
	for range 5 {
		appendOne(t, h, 2<<20)
	}
	appendOne(t, h, 3<<20)
	mustClose(t, h)
	config.FirstSegmentBytes = 7 << 20
	h = mustOpenHost(t, config)
	appendOne(t, h, 10)
	f := host.Frame{Epoch: h.log.newestEpoch(), Number: 8, Count: 1, Previous: h.log.hash.wait(), Payload: make([]byte, 2<<20)}
	for i := range f.Payload {
		f.Payload[i] = byte(i>>12) | 1
	}
	before := disk.Operations()
	disk.StopAfter(2) // both writes, no sync
	if err := h.log.Append(&f); err == nil {
		t.Fatal("got nil, want an error")
	}
	if done := disk.Operations() - before; done != 2 {
		t.Fatalf("a large frame was %d operations before its sync, want 2 writes", done)
	}
	for seed := range uint64(fulltest.Count(3, 20)) {
		cut := disk.Clone()
		cut.PowerCut(simdisk.KeepSome(seed))
		if seed == 0 {
			cut = disk.Clone() // without a power cut
		}
		config.FS = simulated{cut}
		h := mustOpenHost(t, config)
		last := msg.FrameNumber(0)
		for f, err := range h.log.Frames(1) {
			if err != nil {
				t.Fatal(err)
			}
			last = f.Number
		}
		want := msg.FrameNumber(7)
		if seed == 0 {
			want = 8
		}
		if last != want {
			t.Errorf("seed %d: got last frame %d, want %d", seed, last, want)
		}
		mustClose(t, h)
	}
}

// TestSpareFileIsSyncedOnceWhileTheLogWaitsForIt holds back the zeros of a file of 8 parts, with and without a log that needs it.
func TestSpareFileIsSyncedOnceWhileTheLogWaitsForIt(t *testing.T) {
	for awaited, want := range map[bool]int{true: 1, false: 8} {
		synctest.Test(t, func(t *testing.T) {
			disk := simdisk.NewDisk(1)
			h := mustOpenHost(t, backgroundConfig(disk))
			synctest.Wait()
			s, gate, syncs := h.log.spares, make(chan struct{}), 0
			s.ready = nil
			disk.Intercept(func(op simdisk.Op) simdisk.Fault {
				if strings.HasSuffix(op.Name, spareSuffix+newSuffix) && op.Kind == simdisk.OpWrite {
					<-gate
				} else if strings.HasSuffix(op.Name, spareSuffix+newSuffix) && op.Kind == simdisk.OpSync {
					syncs++
				}
				return simdisk.Fault{}
			})
			s.prepare(8 * writeBytes)
			if awaited {
				go func() {
					if _, err := s.takeFile(0); err != nil {
						t.Error(err)
					}
				}()
			}
			synctest.Wait()
			close(gate)
			if synctest.Wait(); syncs != want {
				t.Errorf("awaited %v: got %d syncs, want %d", awaited, syncs, want)
			}
			mustClose(t, h)
		})
	}
}
