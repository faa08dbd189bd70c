package embedded

// Goal: the notes never name a frame that was not durable, even if they are torn, old or
// from another directory.

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
)

// goldenNotes writes the notes of a process whose last frame is 7.
func goldenNotes(memory []byte) *notes {
	n := newNotes(memory, 0x0102030405060708, "a boot", 6)
	n.write(7)
	return n
}

func TestGoldenNotes(t *testing.T) {
	memory := make([]byte, notesBytes)
	n := goldenNotes(memory)
	golden(t, "notes-1.hex", dumped(memory))
	n.close(7)
	golden(t, "notes-closed-1.hex", dumped(memory))
	for name, want := range map[string]noted{"notes-1.hex": {7, true}, "notes-closed-1.hex": {7, true}} {
		text, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			t.Fatal(err)
		}
		if got := readNotes(undumped(t, text), 0x0102030405060708, "a boot"); got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}

func TestNotesOfAnotherFileOrBootAreNotTrusted(t *testing.T) {
	memory := make([]byte, notesBytes)
	n := goldenNotes(memory)
	const file = 0x0102030405060708
	for _, tc := range []struct {
		where string
		file  uint64
		boot  string
		want  noted
	}{
		{"in the same file and boot", file, "a boot", noted{7, true}},
		{"after a restart of the machine", file, "another", noted{7, false}},
		{"on a system without a boot identifier", file, "", noted{7, false}},
		{"in a copy", file + 1, "a boot", noted{}},
	} {
		if got := readNotes(memory, tc.file, tc.boot); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", tc.where, got, tc.want)
		}
	}
	n.close(7)
	if got, want := readNotes(memory, file, "another"), (noted{7, true}); got != want {
		t.Errorf("after closing and a restart of the machine: got %+v, want %+v", got, want)
	}
}

func TestTornNoteDoesNotDamageThePreviousOne(t *testing.T) {
	before, after := make([]byte, notesBytes), make([]byte, notesBytes)
	goldenNotes(before)
	goldenNotes(after).write(8)
	for written := range notesBytes {
		torn := append(append([]byte(nil), after[:written]...), before[written:]...)
		got := readNotes(torn, 0x0102030405060708, "a boot")
		if got.number != 7 && got.number != 8 {
			t.Errorf("after %d bytes: got %+v, want frame 7 or 8", written, got)
		}
	}
}

// TestCopyOfARunningDirectoryCanBeOpened copies notes that are newer than the log.
func TestCopyOfARunningDirectoryCanBeOpened(t *testing.T) {
	config := Config{Dir: filepath.Join(t.TempDir(), "data"), Identity: host.Identity{Partitions: 1}, SegmentBytes: 64 << 10, FrameBytesMax: 4 << 10}
	h := mustOpenHost(t, config)
	appendFrames(t, h, 10, 100)
	copied := config
	copied.Dir = filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(copied.Dir, os.DirFS(config.Dir)); err != nil {
		t.Fatal(err)
	}
	appendFrames(t, h, 20, 100)
	marks, err := os.ReadFile(filepath.Join(config.Dir, marksName))
	if err == nil {
		err = os.WriteFile(filepath.Join(copied.Dir, marksName), marks, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	second := mustOpenHost(t, copied)
	if found := second.Recovered(); found.Complete {
		t.Errorf("got %+v, want Complete to be false", found)
	}
	mustClose(t, second)
	mustClose(t, h)
}

// TestLostLogIsReportedEvenIfOnlyTheMarksAreLeft checks that Open does not treat such a
// directory as a new one.
func TestLostLogIsReportedEvenIfOnlyTheMarksAreLeft(t *testing.T) {
	disk := simulatedDirectory(t, true)
	for _, name := range []string{"/data/log/", "/data/checkpoints/", "/data/FORMAT"} {
		removeAll(t, disk, name)
	}
	_, err := Open(simulatedConfig(disk))
	if lost := (*host.LossError)(nil); !errors.As(err, &lost) || lost.First != 1 {
		t.Errorf("got %v, want a LossError from frame 1 on", err)
	}
}

// TestAcceptLossOpensADamagedLog checks that the frames before the loss are kept, and
// that later starts do not need AcceptLoss.
func TestAcceptLossOpensADamagedLog(t *testing.T) {
	for _, tc := range []struct {
		name  string
		spoil func(t *testing.T, disk *simdisk.Disk, last string)
	}{
		{"a blank page", func(t *testing.T, disk *simdisk.Disk, last string) { must(t, disk.Blank(last, pageBytes)) }},
		{"a flipped bit with frames behind it", func(t *testing.T, disk *simdisk.Disk, last string) { must(t, disk.Damage(last, pageBytes+1500, 1)) }},
		{"a file that is cut short", func(t *testing.T, disk *simdisk.Disk, last string) {
			f, err := disk.OpenFile(last, os.O_RDWR)
			must(t, err)
			must(t, f.Truncate(pageBytes+1500))
		}},
		{"a missing segment", func(t *testing.T, disk *simdisk.Disk, last string) { removeAll(t, disk, last) }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			disk := simdisk.NewDisk(1)
			config := simulatedConfig(disk)
			h := mustOpenHost(t, config)
			for h.log.segments[len(h.log.segments)-1].number < 2 {
				appendFrames(t, h, h.log.lastNumber+1, 1000)
			}
			appendFrames(t, h, h.log.lastNumber+5, 1000)
			last := h.log.segments[len(h.log.segments)-1]
			disk.Crash()
			tc.spoil(t, disk, last.name)

			_, err := Open(config)
			var lost *host.LossError
			if !errors.As(err, &lost) || lost.First < last.first || lost.Last != last.last {
				t.Fatalf("got %v, want the loss of frames up to %d", err, last.last)
			}
			config.AcceptLoss = lost.Loss
			h = mustOpenHost(t, config)
			if found := h.Recovered(); found.Lost != lost.Loss || found.Complete {
				t.Errorf("got %+v, want the loss of %v", found, lost.Loss)
			}
			appendFrames(t, h, lost.First+1, 1000)
			disk.PowerCut(simdisk.KeepNone)
			config.AcceptLoss = host.Loss{}
			h = mustOpenHost(t, config)
			if h.log.lastNumber != lost.First+1 {
				t.Errorf("the log ends with frame %d, want %d", h.log.lastNumber, lost.First+1)
			}
			mustClose(t, h)
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
