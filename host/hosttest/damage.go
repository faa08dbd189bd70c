package hosttest

import (
	"errors"
	"os"
	"path"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// damageCases flip bits, blank pages and truncate files.
var damageCases = []Case{
	{Name: "a flipped bit anywhere in a sealed log is reported or harmless", Disk: true, Run: damageSealed},
	{Name: "a flipped bit anywhere in the log of a process that died is reported or harmless", Disk: true, Run: damageCrashed},
	{Name: "a flipped bit anywhere in the log after a power cut is reported or harmless, or takes the last frame", Disk: true, Run: damageCut},
	{Name: "a page of zeros anywhere in the log is reported or harmless", Disk: true, Run: blankPages},
	{Name: "a page of zeros anywhere in the log after a power cut takes no frame before it", Disk: true, Run: blankPagesCut},
	{Name: "a flipped bit anywhere in a checkpoint is reported or harmless", Disk: true, Run: damageCheckpoint},
	{Name: "a file that is gone or cut short is reported or harmless", Disk: true, Run: damageFiles},
}

// smallLog returns a machine whose log has a few frames in about two segments.
func smallLog(tb testing.TB, h Harness) *machine {
	m := start(tb, h, sizes(1<<10, 8<<10))
	m.acquire()
	m.append(1000, 30, 1000, 700, 0, 1000, 600)
	m.close()
	m.open()
	m.acquire()
	m.append(200, 40, 300)
	return m
}

func damageSealed(tb testing.TB, h Harness) {
	m := smallLog(tb, h)
	m.close()
	m.damageAll(nil, 0)
}

func damageCrashed(tb testing.TB, h Harness) {
	m := smallLog(tb, h)
	m.crash()
	m.damageAll(nil, 0)
}

func damageCut(tb testing.TB, h Harness) {
	m := smallLog(tb, h)
	m.cut(nil)
	m.damageAll(nil, 1)
}

// manySmall returns a machine whose log has many frames on each page.
func manySmall(tb testing.TB, h Harness) *machine {
	m := start(tb, h, sizes(1<<10, 64<<10))
	m.acquire()
	for n := range 150 {
		m.append(smallBytes + n%60)
	}
	return m
}

// smallBytes is the smallest payload of manySmall.
const smallBytes = 80

// blankPages blanks each page after Close and after a crash. If the last page is blank, no
// later item shows that it had frames.
func blankPages(tb testing.TB, h Harness) {
	m := manySmall(tb, h)
	crashed := m.branch()
	m.close()
	for where, at := range map[string]*machine{"after Close": m, "after a crash": crashed} {
		at.blankAll(func(name string, offset int64, b *machine) {
			if _, wrong := b.afterDamage(nil, 0); wrong != nil {
				tb.Errorf("%s, page at byte %d of %s is blank: %v", where, offset, name, wrong)
			}
		})
	}
}

// blankPagesCut blanks each page after a power cut. The last page may then look like an
// interrupted write, but all frames before it must stay.
func blankPagesCut(tb testing.TB, h Harness) {
	m := manySmall(tb, h)
	m.cut(simdisk.KeepNone)
	const perPage = 2 + simdisk.PageBytes/smallBytes // 2: frames that begin or end on another page
	m.blankAll(func(name string, offset int64, b *machine) {
		if _, wrong := b.afterDamage(nil, perPage); wrong != nil {
			tb.Errorf("page at byte %d of %s is blank: %v", offset, name, wrong)
		}
	})
}

// blankAll blanks each page of each file, each time in a copy of the machine.
func (m *machine) blankAll(check func(name string, offset int64, b *machine)) {
	m.Helper()
	for _, file := range m.Disk.Files() {
		if m.harness.Unchecked != nil && m.harness.Unchecked(path.Base(file.Name)) {
			continue
		}
		for offset := int64(0); offset < file.Bytes; offset += simdisk.PageBytes {
			b := m.branch()
			if err := b.Disk.Blank(file.Name, offset); err != nil {
				m.Fatal(err)
			}
			check(file.Name, offset, b)
		}
	}
}

func damageCheckpoint(tb testing.TB, h Harness) {
	m := start(tb, h, sizes(1<<10, 8<<10))
	want := map[msg.Partition]content{}
	for p := range msg.Partition(3) {
		c := content{checkpoint: host.Checkpoint{Partition: p, Start: 3, End: 4, Frame: 5}, slices: slicesOf(p, 1, 4, 60)}
		for _, slice := range c.slices {
			c.checkpoint.Bytes += int64(len(slice))
		}
		want[p] = c
	}
	if err := m.publish(want); err != nil {
		tb.Fatal(err)
	}
	m.close()
	m.damageAll(want, 0)
}

// zeroStride is the distance between the bytes that damageAll damages in unused parts of a
// file, where all bytes are alike.
const zeroStride = 31

// zeros reports for each byte of a file whether all bytes near it are zero.
func (m *machine) zeros(file simdisk.FileSize) []bool {
	m.Helper()
	const near = 80
	f, err := m.Disk.OpenFile(file.Name, os.O_RDONLY)
	if err != nil {
		m.Fatal(err)
	}
	content := make([]byte, file.Bytes)
	if _, err := f.ReadAt(content, 0); err != nil {
		m.Fatal(err)
	}
	zeros := make([]bool, len(content))
	last := -near - 1
	for i, b := range content {
		zeros[i] = i-last > near
		if b == 0 {
			continue
		}
		for j := max(0, i-near); j < i; j++ {
			zeros[j] = false
		}
		last, zeros[i] = i, false
	}
	return zeros
}

// damageAll flips one bit in every DamageStride-th byte of each file, each time in a copy of
// the machine. The position of the bit changes from byte to byte. Up to mayGo frames may be
// missing at the end.
func (m *machine) damageAll(checkpoints map[msg.Partition]content, mayGo int) {
	m.Helper()
	found := 0
	for _, file := range m.Disk.Files() {
		if m.harness.Unchecked != nil && m.harness.Unchecked(path.Base(file.Name)) {
			continue
		}
		zeros := m.zeros(file)
		for offset := int64(0); offset < file.Bytes; offset += max(m.harness.DamageStride, 1) {
			if zeros[offset] && offset%zeroStride != 0 {
				continue
			}
			b := m.branch()
			if err := b.Disk.Damage(file.Name, offset, 1<<((offset*5+offset/8)%8)); err != nil {
				m.Fatal(err)
			}
			reported, wrong := b.afterDamage(checkpoints, mayGo)
			if wrong != nil {
				m.Fatalf("bit flipped in byte %d of %s: %v", offset, file.Name, wrong)
			}
			if reported {
				found++
			}
		}
	}
	if found == 0 {
		m.Fatalf("no flipped bit was reported: want at least one, or the host does not check its files")
	}
}

// afterDamage opens the host and reads all frames and checkpoints. It returns whether the
// damage was reported, and an error if it was neither reported nor harmless. Up to mayGo
// frames may be missing at the end.
func (m *machine) afterDamage(checkpoints map[msg.Partition]content, mayGo int) (reported bool, wrong error) {
	opened, err := m.harness.Open(m.Data)
	if err != nil {
		return reportsDamage(err)
	}
	m.host = opened
	defer opened.Close()
	// Missing frames at the front are harmless: recovery compares the oldest frame with
	// the checkpoints.
	for oldest := opened.Log().Oldest(); len(m.kept) > 0 && m.kept[0].Number < oldest; {
		m.kept = m.kept[1:]
	}
	frames, err := m.read()
	for i, f := range frames {
		if i >= len(m.kept) || !equal(f, m.kept[i]) {
			return false, errors.New("a wrong frame was read: " + describe(f))
		}
	}
	if err != nil {
		return reportsDamage(err)
	}
	if len(m.kept)-len(frames) > mayGo {
		return false, errors.New("frames are missing: " + lastOf(frames))
	}
	if err := m.compare(checkpoints); err != nil {
		return reportsDamage(err)
	}
	return false, nil
}

// reportsDamage reports whether an error matches ErrCorrupt; any other error is wrong.
func reportsDamage(err error) (reported bool, wrong error) {
	if errors.Is(err, host.ErrCorrupt) {
		return true, nil
	}
	return false, err
}

// damageFiles removes or truncates each file, each time in a copy of the machine.
func damageFiles(tb testing.TB, h Harness) {
	m := smallLog(tb, h)
	checkpoints := publication(1, 0, 1)
	if err := m.publish(checkpoints); err != nil {
		tb.Fatal(err)
	}
	crashed := m.branch()
	m.close()
	m.shortenAll(checkpoints)
	crashed.shortenAll(checkpoints)
}

// shortenAll does the work of damageFiles for one machine.
func (m *machine) shortenAll(checkpoints map[msg.Partition]content) {
	m.Helper()
	for _, file := range m.Disk.Files() {
		for _, keep := range []int64{-1, 0, 1, file.Bytes / 2, file.Bytes - 1} {
			b := m.branch()
			if err := b.shorten(file.Name, keep); err != nil {
				m.Fatal(err)
			}
			if _, wrong := b.afterDamage(checkpoints, 0); wrong != nil {
				m.Errorf("%s cut to %d of %d bytes (-1: removed): %v", file.Name, keep, file.Bytes, wrong)
			}
		}
	}
}
