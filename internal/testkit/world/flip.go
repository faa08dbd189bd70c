package world

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// flipped is a copy of the disk before a start, with one flipped bit or one blank page.
type flipped struct {
	world   *World
	storage *diskStorage
	file    string
	newest  string // the newest segment of the log
	offset  int64
	blank   bool         // the page is zeros
	durable msg.Position // the last position that the last process knew to be durable
	cut     bool         // the power was cut since the last process started
}

// String describes the damage.
func (f *flipped) String() string {
	if f.blank {
		return fmt.Sprintf("the page at byte %d of %s is blank", f.offset, f.file)
	}
	return fmt.Sprintf("a bit of byte %d of %s has flipped", f.offset, f.file)
}

// flip returns a damaged copy of the disk if the fault happens, and nil otherwise.
func (w *World) flip() *flipped {
	s, disk := w.storage.(*diskStorage)
	if !disk || !w.faults.Happen(fault.Flip) {
		return nil
	}
	details := w.faults.Details()
	copied := &diskStorage{world: w, identity: s.identity, disk: s.disk.Clone(), salt: rand.New(rand.NewPCG(details.Uint64(), 2))}
	copied.disk.SetCapacity(0)
	var files []simdisk.FileSize
	newest, written := "", int64(0)
	for _, f := range copied.disk.Files() {
		if f.Bytes > 0 {
			files = append(files, f)
		}
		if strings.HasSuffix(f.Name, ".segment") {
			newest, written = f.Name, f.Bytes // they are sorted
		}
	}
	if len(files) == 0 {
		return nil // it is the first start
	}
	file := files[details.IntN(len(files))]
	f := &flipped{world: w, storage: copied, file: file.Name, newest: newest, offset: details.Int64N(file.Bytes), cut: s.disk.Boot() != s.boot,
		durable: w.watch.logs[0].stored}
	mask := byte(1) << details.IntN(8)
	var err error
	if f.blank = details.IntN(2) == 0; f.blank {
		if details.IntN(2) == 0 && written > 0 { // the end of the log, where no later record shows the damage
			f.file, f.offset = newest, copied.lastByte(newest)
		}
		f.offset -= f.offset % simdisk.PageBytes
		err = copied.disk.Blank(f.file, f.offset)
	} else {
		err = copied.disk.Damage(f.file, f.offset, mask)
	}
	if err != nil {
		w.fail(ByInvariant, "damage a copy of the disk: %v", err)
	}
	return f
}

// lastByte returns the offset of the last byte of a file that is not zero.
func (s *diskStorage) lastByte(name string) int64 {
	file, err := s.disk.OpenFile(name, os.O_RDONLY)
	if err != nil {
		return 0
	}
	size, _ := file.Size()
	content := make([]byte, size)
	_, _ = file.ReadAt(content, 0)
	return int64(max(1, len(bytes.TrimRight(content, "\x00")))) - 1
}

// checkStart recovers the copy, after a process has recovered the disk itself up to
// the last frame. Recovery must report the damage or come to the same state. There is
// one exception: after a power cut, damage at the end of the log may look like a torn
// write, and the rest of the log is cut off.
func (f *flipped) checkStart(last host.Frame) {
	w := f.world
	found, err := w.recover(f.storage, nil)
	outcome := ""
	switch {
	case errors.Is(err, host.ErrCorrupt), errors.Is(err, host.ErrIncompatible):
		outcome = "is reported: " + err.Error()
	case err != nil:
		w.fail(ByStart, "%v, but the start fails with another error: %v", f, err)
	case found.last.Number == last.Number:
		outcome = "is harmless"
		w.compareTwins(w.program, fmt.Sprintf("was rebuilt although %v", f), found.engines)
	default:
		cut, end := found.host.(*embedded.Host).Recovered(), endOf(&found.last)+1
		if end > f.durable {
			outcome = "cuts off only frames that were not known to be durable"
			break
		}
		if !f.cut || !f.blank && found.last.Number+1 < last.Number || f.file != f.newest || cut.CutFile != "" && cut.CutOffset > f.offset {
			w.fail(ByDurability, "%v, but the start does not report it: the log ends with frame %d instead of %d: %+v", f, found.last.Number, last.Number, cut)
		}
		outcome = "cuts off the end of the log"
	}
	w.trace.Line(w.clock, "fault: %v, which %s", f, outcome)
}
