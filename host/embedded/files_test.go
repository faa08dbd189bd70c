package embedded

// Goal: the parts of host.Files that only this host has. Package hosttest tests the contract.

import (
	"bytes"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// storeFile writes a file whose slices have the size, and begin with its number and theirs.
func storeFile(t testing.TB, h *Host, number, count, size int) host.File {
	t.Helper()
	f := host.File{ID: host.FileID{Epoch: 1, Random: [16]byte{byte(number >> 8), byte(number)}}, Slices: count, Bytes: int64(count * size)}
	w, err := h.Files().Create(f.ID)
	for i := 0; i < count && err == nil; i++ {
		err = w.Write(append([]byte{byte(number), byte(i)}, make([]byte, size-2)...))
	}
	if err == nil {
		err = w.Sync()
	}
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// publishFiles publishes a manifest whose state needs the log from a frame on.
func publishFiles(t testing.TB, h *Host, frame msg.FrameNumber, list ...host.File) {
	t.Helper()
	m := host.Manifest{Bytes: []byte("state"), Files: list, Checkpoints: []host.Checkpoint{{Start: 7, End: 7, Frame: frame}}}
	if err := errors.Join(host.Raise(t.Context(), h, msg.FormatRows), h.Files().Publish(m)); err != nil {
		t.Fatal(err)
	}
}

func TestCopyOnARealDiskKeepsItsFilesWithoutAcquire(t *testing.T) {
	config := Config{Dir: t.TempDir(), Identity: host.Identity{Partitions: 1}, SegmentBytes: 64 << 10, FrameBytesMax: 8 << 10}
	c, err := OpenCopy(config, nil)
	if err != nil {
		t.Fatal(err)
	}
	kept, left := storeFile(t, c.Host, 1, 40, 8000), storeFile(t, c.Host, 2, 1, 10)
	publishFiles(t, c.Host, 1, kept)
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	h, err := Open(config)
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	if m, err := h.Files().Manifest(); err != nil || string(m.Bytes) != "state" || len(m.Files) != 1 || m.Files[0] != kept {
		t.Errorf("got %+v, %v, want file %v", m, err, kept)
	}
	if list, err := h.Files().Read(kept.ID, 15, 25); err != nil || len(list) != 25 || !bytes.HasPrefix(list[24], []byte{1, 39}) {
		t.Errorf("got %d slices, %v, want 15 to 39", len(list), err)
	}
	if _, err := h.Files().Read(left.ID, 0, 1); !errors.Is(err, host.ErrCorrupt) {
		t.Errorf("read a file that was not published: got %v, want ErrCorrupt", err)
	}
}

// withFiles returns a host on a simulated disk, whose clock passes spareRetry at each look.
func withFiles(t testing.TB) (*Host, *simdisk.Disk) {
	disk, now := simdisk.NewDisk(1), time.Unix(1, 0)
	config := simulatedConfig(disk)
	config.Now = func() time.Time { now = now.Add(spareRetry); return now }
	h := mustOpenHost(t, config)
	appendFrames(t, h, 3, 10)
	return h, disk
}

func wantError(t testing.TB, err, kind error, text string) {
	t.Helper()
	if !errors.Is(err, kind) || err != nil && !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %v with %q", err, kind, text)
	}
}

func readError(h *Host, f host.File) error {
	_, err := h.Files().Read(f.ID, 0, f.Slices)
	return err
}

func contentOf(t testing.TB, disk *simdisk.Disk, name string) string {
	t.Helper()
	b, err := readSmall(simulated{disk}, name)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestGoldenFiles(t *testing.T) {
	h, disk := withFiles(t)
	f := storeFile(t, h, 0x0102, 2, 5)
	publishFiles(t, h, 3, f)
	golden(t, "file-3.hex", dumped([]byte(contentOf(t, disk, "/data/checkpoints/rows-1-01020000000000000000000000000000.checkpoint"))))
	golden(t, "MANIFEST-3.txt", []byte(contentOf(t, disk, "/data/checkpoints/MANIFEST")))
	golden(t, "FORMAT-3.txt", []byte(contentOf(t, disk, "/data/FORMAT")))
}

func TestSliceCostsOneReadAndOpeningReadsOnlyTheIndex(t *testing.T) {
	h, disk := withFiles(t)
	f := storeFile(t, h, 1, 100, 1000)
	var reads []int64
	disk.Intercept(func(op simdisk.Op) simdisk.Fault {
		if op.Kind == simdisk.OpRead {
			reads = append(reads, op.Bytes)
		}
		return simdisk.Fault{}
	})
	for _, count := range []int{1, 1, 3} {
		_, err := h.Files().Read(f.ID, 50, count)
		wantError(t, err, nil, "")
	}
	if want := []int64{100*indexEntryBytes + footerBytes, 1004, 1004, 3012}; !slices.Equal(reads, want) {
		t.Errorf("got reads of %v bytes, want %v", reads, want)
	}
}

// counting is a file system that counts its open files.
type counting struct {
	FS
	open *int
}

type countedFile struct {
	File
	open *int
}

func (c counting) OpenFile(name string, flag int) (File, error) {
	f, err := c.FS.OpenFile(name, flag)
	if err != nil {
		return nil, err
	}
	*c.open++
	return countedFile{f, c.open}, nil
}

func (f countedFile) Close() error { *f.open--; return f.File.Close() }

func TestOpenFilesAreBoundedAndClosed(t *testing.T) {
	config, open := simulatedConfig(simdisk.NewDisk(1)), 0
	config.FS = counting{config.FS, &open}
	h := mustOpenHost(t, config)
	others := open
	var list []host.File
	for number := range openFilesMax + 10 {
		list = append(list, storeFile(t, h, number, 1, 2))
		wantError(t, errors.Join(readError(h, list[number]), readError(h, list[number/2])), nil, "")
	}
	h.Files().Remove(list[len(list)-1].ID)
	if open-others != openFilesMax-1 {
		t.Errorf("got %d open files, want %d", open-others, openFilesMax-1)
	}
	if mustClose(t, h); open != 0 {
		t.Errorf("got %d open files after Close, want none", open)
	}
}

func TestSliceAtAnotherPlaceOrOfAnotherFileIsDamage(t *testing.T) {
	const size = 10 + sumBytes
	for name, spoil := range map[string]func(own, other string) string{
		"another place": func(own, _ string) string { return own[size:2*size] + own[size:] },
		"another file":  func(own, other string) string { return other[:size] + own[size:] },
		"a whole file":  func(_, other string) string { return other },
	} {
		t.Run(name, func(t *testing.T) {
			h, disk := withFiles(t)
			f := storeFile(t, h, 1, 2, 10)
			own, other := fileName("/data", f.ID), fileName("/data", storeFile(t, h, 2, 2, 10).ID)
			writeFile(t, disk, own, spoil(contentOf(t, disk, own), contentOf(t, disk, other)))
			wantError(t, readError(h, f), host.ErrCorrupt, own)
		})
	}
}

func TestFileMayBeCopiedAgainWhileItsDeletionWaits(t *testing.T) {
	h, _ := withFiles(t)
	var waiting func()
	h.config.Background = func(work func()) { waiting = work }
	f := storeFile(t, h, 1, 2, 10)
	h.Files().Remove(f.ID)
	storeFile(t, h, 1, 2, 10)
	waiting()
	storeFile(t, h, 1, 2, 10)
	w, err := h.Files().Create(f.ID)
	wantError(t, err, nil, "")
	wantError(t, w.Sync(), fs.ErrExist, "other slices")
	wantError(t, readError(h, f), nil, "")
}

// Versions without files read FORMAT and MANIFEST, and remove other names with these suffixes.
func TestUnfinishedConversionLeavesADirectoryOfTheOldFormat(t *testing.T) {
	h, disk := withFiles(t)
	publishSome(t, h, 1, 3)
	texts := func() string {
		return contentOf(t, disk, "/data/FORMAT") + contentOf(t, disk, "/data/checkpoints/MANIFEST")
	}
	before, want := disk.Files(), texts()
	storeFile(t, h, 1, 2, 10)
	_, err := h.Files().Create(host.FileID{})
	wantError(t, err, nil, "")
	for _, file := range disk.Files() {
		suffix := filepath.Ext(file.Name)
		if !slices.Contains(before, file) && (filepath.Dir(file.Name) != "/data/checkpoints" || suffix != ".checkpoint" && suffix != ".new") {
			t.Errorf("an older version does not remove %s", file.Name)
		}
	}
	if got := texts(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestReserveGrowsWithTheStateUpToALimit(t *testing.T) {
	for stored, want := range map[int64]int64{8 << 20: 10 << 20, 1 << 40: compactionBytesMax + flushBytesMax} {
		f := files{current: fileManifest{bytes: []byte{1}, filesBytes: stored}}
		if got := f.reserve(); got != want {
			t.Errorf("%d bytes in files: got a reserve of %d, want %d", stored, got, want)
		}
	}
}

func TestRoomRefusesWorkBeforeACompactionLacksRoom(t *testing.T) {
	h, disk := withFiles(t)
	old := storeFile(t, h, 1, 50, 8000)
	publishFiles(t, h, 1, old)
	disk.SetCapacity(disk.Used() + 2*old.Bytes)
	wantError(t, h.Log().Room(), nil, "")
	next := storeFile(t, h, 2, 50, 8000)
	wantError(t, h.Log().Room(), nil, "") // a compaction may use the reserve
	h.Files().Remove(old.ID)
	publishFiles(t, h, 1, next)
	disk.SetCapacity(disk.Used() + old.Bytes*9/8)
	before := h.Log().Shortages()
	if wantError(t, h.Log().Room(), host.ErrFull, "compactions need"); h.Log().Shortages() == before {
		t.Error("the refusal has not asked for a publication")
	}
	h.Files().Remove(storeFile(t, h, 3, 50, 8000).ID)
	disk.SetCapacity(disk.Used() + 2*old.Bytes)
	wantError(t, h.Log().Room(), nil, "")
}

func TestShortDiskEndsHoldsAndAsksForAManifest(t *testing.T) {
	h, disk := withFiles(t)
	held, kept := storeFile(t, h, 1, 50, 8000), storeFile(t, h, 2, 1, 10)
	publishFiles(t, h, 1, held, kept)
	_, release, err := h.Files().Hold()
	wantError(t, err, nil, "")
	defer release()
	h.Files().Remove(held.ID)
	publishFiles(t, h, 1, kept)
	h.Files().Remove(kept.ID)
	wantError(t, readError(h, held), nil, "")
	used := disk.Used()
	disk.SetCapacity(used + pageBytes)
	wantError(t, h.Log().Room(), nil, "")
	wantError(t, readError(h, held), host.ErrTrimmed, held.ID.String())
	wantError(t, readError(h, kept), nil, "")
	if freed := used - disk.Used(); freed < held.Bytes || h.Log().Shortages() != 1 {
		t.Errorf("got %d freed bytes and %d shortages, want %d and 1", freed, h.Log().Shortages(), held.Bytes)
	}
}

func TestOpenAndVerifyNameMissingPartsOfAManifest(t *testing.T) {
	h, disk := withFiles(t)
	appendFrames(t, h, 30, 1000)
	first, second := storeFile(t, h, 1, verifySlices+1, 10), storeFile(t, h, 2, 1, 10)
	publishFiles(t, h, 1, first, second)
	var done []int64
	report, err := verifyWithProgress(simulated{disk}, "/data", func(bytes, total int64) { done = append(done, bytes, total) })
	if err != nil || !report.HasManifest || len(report.Checkpoints) != 1 || len(report.Files) != 2 {
		t.Fatalf("got %+v, %v, want a manifest with two files", report, err)
	}
	a, b := report.Files[0], report.Files[1]
	if all := a.DiskBytes + b.DiskBytes; !slices.Equal(done, []int64{a.DiskBytes, all, all, all}) {
		t.Errorf("got progress %v for %+v", done, report.Files)
	}
	wantError(t, h.Log().Trim(30), nil, "")
	mustClose(t, h)
	wantError(t, errors.Join(disk.Damage(a.Name, verifySlices*(10+sumBytes), 1), disk.Remove(b.Name)), nil, "")
	_, err = verify(simulated{disk}, "/data")
	for _, text := range []string{a.Name, b.Name, "needs the log from frame 1"} {
		wantError(t, err, host.ErrCorrupt, text)
	}
	_, err = Open(simulatedConfig(disk))
	wantError(t, err, host.ErrCorrupt, b.Name)
	removeAll(t, disk, "/data/log/")
	removeAll(t, disk, "/data/FORMAT")
	_, err = Open(simulatedConfig(disk))
	wantError(t, err, host.ErrCorrupt, "/data/FORMAT")
}

func TestVerifyPassesOverFilesThatAServerReplaces(t *testing.T) {
	h, disk := withFiles(t)
	kept, replaced := storeFile(t, h, 1, 1, 10), storeFile(t, h, 2, 1, 10)
	publishFiles(t, h, 1, kept, replaced)
	calls := 0
	_, err := verifyWithProgress(simulated{disk}, "/data", func(int64, int64) {
		calls++
		h.Files().Remove(replaced.ID)
		publishFiles(t, h, 1, kept)
	})
	if err != nil || calls != 2 {
		t.Errorf("got %v after %d files, want nil after 2", err, calls)
	}
}

func TestLossOfFramesThatAManifestNeedsIsNotAccepted(t *testing.T) {
	h, disk := withFiles(t)
	publishFiles(t, h, 3)
	disk.Crash()
	wantError(t, disk.Blank(segmentName("/data", 1), pageBytes), nil, "")
	config := simulatedConfig(disk)
	config.AcceptLoss = host.Loss{First: 1, Last: 3}
	_, err := Open(config)
	wantError(t, err, host.ErrCorrupt, "a checkpoint needs them")
}

func TestTransferThatBeginsAgainRemovesTheFilesOfTheLastOne(t *testing.T) {
	disk := simdisk.NewDisk(1)
	site, err := OpenSite(simulatedConfig(disk))
	wantError(t, err, nil, "")
	for range 2 {
		wantError(t, site.Begin(t.Context(), host.Transfer{ID: "a", Peer: "b", Partitions: 4, Groups: 1}), nil, "")
		hosts, err := site.Hosts(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		h := hosts[0].(*Host)
		if names, _ := disk.ReadDir("/data/checkpoints"); len(names) != 1 {
			t.Errorf("got %v, want only an empty manifest", names)
		}
		publishFiles(t, h, 1, storeFile(t, h, 1, 1, 10))
		mustClose(t, h)
	}
}

func TestHeldFilesAreReadBesidePublications(t *testing.T) {
	h := mustOpenHost(t, Config{Dir: t.TempDir(), Identity: host.Identity{Partitions: 1}, SegmentBytes: 64 << 10, FrameBytesMax: 8 << 10})
	defer mustClose(t, h)
	var readers sync.WaitGroup
	defer readers.Wait()
	var old host.File
	for number := range 10 {
		next := storeFile(t, h, number, 2, 100)
		h.Files().Remove(old.ID)
		publishFiles(t, h, 1, next)
		old = next
		for range 3 {
			readers.Go(func() {
				for range 20 {
					m, release, err := h.Files().Hold()
					wantError(t, errors.Join(err, readError(h, m.Files[0]), h.Log().Room()), nil, "")
					release()
				}
			})
		}
	}
}
