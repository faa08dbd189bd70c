package embedded

import (
	"bytes"
	"errors"
	"io"
	"os"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
)

// Goal: a purge also finds the frames of a file's earlier use. Method: large frames with a marker, then small ones.

func TestPurgeRemovesTheFramesInReusedFiles(t *testing.T) {
	t.Run("with room", func(t *testing.T) { purgeReusedFiles(t, false) })
	t.Run("on a full disk", func(t *testing.T) { purgeReusedFiles(t, true) })
}

func purgeReusedFiles(t *testing.T, full bool) {
	marker, disk := []byte("a marker"), simdisk.NewDisk(1)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	search := func() (names []string) {
		for _, f := range disk.Files() {
			file, err := disk.OpenFile(f.Name, os.O_RDONLY)
			check(err)
			content, err := io.ReadAll(io.NewSectionReader(file, 0, f.Bytes))
			if check(errors.Join(err, file.Close())); bytes.Contains(content, marker) {
				names = append(names, f.Name)
			}
		}
		return names
	}
	h, err := Open(Config{Dir: "/data", Identity: host.Identity{Partitions: 1}, FS: simulated{disk},
		FrameBytesMax: 8 << 10, SegmentBytes: 32 << 10, Background: func(work func()) { work() }})
	check(err)
	epoch, _, err := h.log.Acquire(t.Context())
	check(err)
	next := host.Frame{Epoch: epoch, Number: 1}
	add := func(payload []byte) {
		next.Payload = payload
		check(errors.Join(h.log.Append(&next), h.log.Trim(next.Number)))
		next.Number, next.Previous = next.Number+1, next.Hash()
	}
	for range 30 {
		add(bytes.Repeat(marker, 500))
	}
	before := next.Number
	for h.log.Oldest() < before {
		add(make([]byte, 100))
	}
	if got := search(); len(got) < 2 {
		t.Fatalf("the marker is in %q, want a segment and a spare", got)
	}
	if full {
		h.log.spares.checkpoints = func() int64 { return 1 << 30 }
		disk.SetCapacity(disk.Used())
	}
	for round := 0; h.log.Purge(t.Context(), before) != nil; round++ {
		if add(nil); round > 2*sparesMax {
			t.Fatal("the purge does not end")
		}
	}
	if !h.log.spares.hasFile() || h.log.Shortages() != 0 {
		t.Errorf("got the spares %v and %d shortages, want a spare and no shortage", h.log.spares.ready, h.log.Shortages())
	}
	disk.PowerCut(simdisk.KeepNone)
	if got := search(); got != nil {
		t.Errorf("the marker is still in %q", got)
	}
}

func TestPurgeCausesNoShortageUntilTheLogNeedsRoom(t *testing.T) {
	for _, free := range []int64{0, 100 << 10} { // no room for a spare, and less than the log takes
		disk := simdisk.NewDisk(1)
		h := mustOpenHost(t, simulatedConfig(disk))
		for range 200 { // a backup keeps them
			appendOne(t, h, 1000)
		}
		disk.SetCapacity(disk.Used() + free)
		before := h.log.lastNumber + 1
		for range 3 {
			err := h.log.Purge(t.Context(), before)
			if appendOne(t, h, 1); !errors.Is(err, host.ErrPurging) || h.log.Room() != nil || h.log.Shortages() != 0 {
				t.Fatalf("%d bytes free: got %v, room %v and %d shortages", free, err, h.log.Room(), h.log.Shortages())
			}
		}
		for h.log.Shortages() == 0 && !t.Failed() { // an append fails if the shortage comes too late
			appendOne(t, h, 100)
		}
	}
}
