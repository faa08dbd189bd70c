package hosttest

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// fileCases test host.Files. They skip a host without it.
var fileCases = []Case{
	{Name: "published files are read as they were written", Run: filesAreRead},
	{Name: "a wrong manifest publishes nothing, and a missing slice is an error", Run: wrongManifests},
	{Name: "a file stays while its writer, the manifest or a hold needs it", Run: neededFilesStay},
	{Name: "checkpoints stay until the first manifest, and end with it", Run: firstManifest},
	{Name: "a manifest is atomic wherever the process dies and the power is cut", Disk: true, Run: atomicManifest},
	{Name: "a failed manifest keeps its files and those of the one before", Disk: true, Run: failedManifest},
	{Name: "damage to a file or the manifest is reported or harmless", Disk: true, Run: damageManifest},
	{Name: "removed and abandoned files take no room", Disk: true, Run: fileRoom},
	{Name: "files that fill the disk leave the manifest, and room for a start", Disk: true, Run: filesFillDisk},
}

// testFile returns the description of a file whose content depends on its number.
func testFile(epoch msg.Epoch, number byte, count int) host.File {
	f := host.File{ID: host.FileID{Epoch: epoch, Random: [16]byte{number, 15: 0xff}}, Slices: count}
	for _, slice := range slicesOfFile(f) {
		f.Bytes += int64(len(slice))
	}
	return f
}

// slicesOfFile returns the content of a testFile: slices of one byte, and of up to 8 kB.
func slicesOfFile(f host.File) [][]byte {
	list := make([][]byte, f.Slices)
	for i := range list {
		list[i] = noise(uint64(f.ID.Random[0])<<32|uint64(i), 1+i*i*40%8000)
	}
	return list
}

// testManifest returns a version of the manifest of a host.
func testManifest(h host.Host, version byte, list ...host.File) host.Manifest {
	m := host.Manifest{Bytes: []byte{0, '\n', 0xff, version}, Files: list}
	for _, p := range h.Identity().Owned() {
		index := msg.Index(version)<<40 + msg.Index(p)
		m.Checkpoints = append(m.Checkpoints, host.Checkpoint{Partition: p, Start: index, End: index, Frame: 1})
	}
	return m
}

// writeFiles writes and syncs files of testFile.
func writeFiles(files host.Files, list ...host.File) error {
	for _, f := range list {
		w, err := files.Create(f.ID)
		if err != nil {
			return err
		}
		for _, slice := range slicesOfFile(f) {
			if err == nil {
				err = w.Write(slice)
			}
			clear(slice) // the writer must not keep it
		}
		if err == nil {
			err = w.Sync()
		}
		w.Abort() // a synced file stays
		if err != nil {
			return err
		}
	}
	return nil
}

// compareFiles returns an error unless the files can be read as they were written.
func compareFiles(files host.Files, list ...host.File) error {
	for _, f := range list {
		got, err := files.Read(f.ID, 0, f.Slices)
		if err != nil {
			return err
		}
		if !slices.EqualFunc(got, slicesOfFile(f), bytes.Equal) {
			return fmt.Errorf("file %v differs from the written one", f.ID)
		}
	}
	return nil
}

func equalManifests(a, b host.Manifest) bool {
	return bytes.Equal(a.Bytes, b.Bytes) && slices.Equal(a.Files, b.Files) && slices.Equal(a.Checkpoints, b.Checkpoints)
}

// compareManifest returns an error unless a manifest is current, and its files are whole.
func compareManifest(files host.Files, want host.Manifest) error {
	got, err := files.Manifest()
	if err != nil {
		return err
	}
	if !equalManifests(got, want) {
		return fmt.Errorf("got manifest %+v, want %+v", got, want)
	}
	return compareFiles(files, want.Files...)
}

// must fails the test if there is an error.
func must(tb testing.TB, err error, format string, args ...any) {
	tb.Helper()
	if err != nil {
		tb.Fatalf("%s: %v", fmt.Sprintf(format, args...), err)
	}
}

// startWithFiles returns a machine whose host has Files, a writer and a frame.
func startWithFiles(tb testing.TB, h Harness, options ...func(*Data)) *machine {
	tb.Helper()
	m := start(tb, h, options...)
	if m.files() == nil {
		m.close()
		tb.Skip("not applicable: the host has no files")
	}
	m.acquire()
	m.append(10)
	return m
}

func (m *machine) files() host.Files { return host.FilesOf(m.host) }

// publishFiles writes the fresh files, raises the reader and publishes a manifest.
func (m *machine) publishFiles(manifest host.Manifest, fresh ...host.File) error {
	if err := writeFiles(m.files(), fresh...); err != nil {
		return err
	}
	if err := m.raise(msg.FormatRows); err != nil {
		return err
	}
	return m.files().Publish(manifest)
}

// publishVersion publishes a manifest of new files, and returns it.
func (m *machine) publishVersion(version byte, list ...host.File) host.Manifest {
	m.Helper()
	manifest := testManifest(m.host, version, list...)
	must(m, m.publishFiles(manifest, list...), "publish version %d", version)
	return manifest
}

func filesAreRead(tb testing.TB, h Harness) {
	m := startWithFiles(tb, h)
	must(m, compareManifest(m.files(), host.Manifest{}), "empty")
	long := testFile(m.epoch, 1, 90)
	want := m.publishVersion(1, testFile(m.epoch, 2, 1), long)

	for _, at := range [][2]int{{0, 1}, {89, 1}, {30, 35}, {30, 35}} {
		got, err := m.files().Read(long.ID, at[0], at[1])
		if err != nil || !slices.EqualFunc(got, slicesOfFile(long)[at[0]:][:at[1]], bytes.Equal) {
			tb.Fatalf("read %d slices from %d: got %d, %v, want the written ones", at[1], at[0], len(got), err)
		}
		clear(got[0]) // the slices belong to the caller
	}

	given := testManifest(m.host, 1, slices.Clone(want.Files)...)
	must(m, m.files().Publish(given), "publish again")
	got, err := m.files().Manifest()
	must(m, err, "read the manifest")
	for _, own := range []host.Manifest{given, got} {
		clear(own.Bytes)
		clear(own.Files)
		clear(own.Checkpoints)
	}
	must(m, compareManifest(m.files(), want), "after the caller has changed its copies")

	m.crash()
	m.open()
	must(m, compareManifest(m.files(), want), "after a crash")
	m.acquire()
	must(m, compareManifest(m.files(), want), "after an acquire")

	want = m.publishVersion(2)
	m.close()
	m.open()
	must(m, compareManifest(m.files(), want), "without files, after closing")
	m.close()
}

func wrongManifests(tb testing.TB, h Harness) {
	m := startWithFiles(tb, h)
	if err := m.files().Publish(testManifest(m.host, 1)); err == nil {
		tb.Error("publish before a raise: got nil, want an error")
	}

	good := testFile(m.epoch, 1, 3)
	unsynced := testFile(m.epoch, 2, 1)
	aborted := testFile(m.epoch, 3, 1)
	want := m.publishVersion(1, good)
	for _, f := range []host.File{unsynced, aborted} {
		w, err := m.files().Create(f.ID)
		must(m, err, "create")
		must(m, w.Write(slicesOfFile(f)[0]), "write")
		if f == aborted {
			w.Abort()
		}
	}

	for name, bad := range map[string]host.Manifest{
		"no bytes":            {Checkpoints: want.Checkpoints},
		"an unknown file":     testManifest(m.host, 2, good, testFile(m.epoch, 4, 1)),
		"an unsynced file":    testManifest(m.host, 2, unsynced),
		"an aborted file":     testManifest(m.host, 2, aborted),
		"too many slices":     testManifest(m.host, 2, testFile(m.epoch, 1, 4)),
		"another file's name": testManifest(m.host, 2, testFile(m.epoch+1, 1, 3)),
	} {
		if err := m.files().Publish(bad); err == nil {
			tb.Errorf("publish with %s: got nil, want an error", name)
		}
		must(m, compareManifest(m.files(), want), "after a manifest with %s", name)
	}

	for _, missing := range []host.File{testFile(m.epoch, 1, 4), aborted, testFile(m.epoch, 4, 1)} {
		if err := compareFiles(m.files(), missing); !errors.Is(err, host.ErrCorrupt) || !strings.Contains(err.Error(), missing.ID.String()) {
			tb.Errorf("read missing slices of %v: got %v, want ErrCorrupt with that name", missing.ID, err)
		}
	}

	m.files().Remove(testFile(m.epoch, 4, 1).ID) // must not panic
	m.publishVersion(3, testFile(m.epoch, 5, 2))
	m.close()
}

func neededFilesStay(tb testing.TB, h Harness) {
	m := startWithFiles(tb, h)
	held := testFile(m.epoch, 1, 2)
	named := testFile(m.epoch, 2, 2)
	used := testFile(m.epoch, 3, 2)
	fresh := testFile(m.epoch, 4, 2)
	first := m.publishVersion(1, held)
	var releases []func()
	for range 2 {
		got, release, err := m.files().Hold()
		if err != nil || !equalManifests(got, first) {
			tb.Fatalf("hold: got %+v, %v, want %+v", got, err, first)
		}
		releases = append(releases, release)
	}

	m.publishVersion(2, used)
	must(m, writeFiles(m.files(), fresh), "write")
	m.files().Remove(held.ID)
	releases[0]()
	want := m.publishVersion(3, named)
	m.files().Remove(named.ID)

	must(m, compareFiles(m.files(), held), "a removed file with one of two holds")
	must(m, compareFiles(m.files(), used, fresh), "files outside the manifest that are not removed")
	releases[1]()
	must(m, m.files().Publish(want), "publish a removed file of the manifest again")
	must(m, compareManifest(m.files(), want), "a removed file of the manifest")

	m.crash()
	m.open()
	m.acquire()
	must(m, compareManifest(m.files(), want), "after a crash")
	m.publishVersion(4)
	must(m, compareFiles(m.files(), named), "a file that only an earlier writer has removed")
	m.close()
}

func firstManifest(tb testing.TB, h Harness) {
	m := startWithFiles(tb, h)
	old := publication(1, 0, 1)
	must(m, m.publish(old), "publish checkpoints")
	must(m, writeFiles(m.files(), testFile(m.epoch, 1, 2)), "write")
	m.crash()
	m.open()
	m.acquire()
	m.same(old, "after a conversion without a manifest")
	m.wantReader(1, "after a conversion without a manifest")

	want := m.publishVersion(1, testFile(m.epoch, 2, 2))
	for _, when := range []string{"after the first manifest", "after a crash"} {
		if err := m.publish(old); err == nil {
			tb.Errorf("publish checkpoints %s: got nil, want an error", when)
		}
		if list, err := m.host.Snapshots().Current(); !errors.Is(err, host.ErrIncompatible) {
			tb.Errorf("%s: got checkpoints %v, %v, want ErrIncompatible", when, list, err)
		}
		must(m, compareManifest(m.files(), want), "%s", when)
		m.crash()
		m.open()
		m.acquire()
	}
	m.close()
}

// deposedFiles checks that an old owner neither publishes nor deletes files, and does not see damage.
func deposedFiles(c *cluster) {
	old := c.node("a").own(0)
	stale := host.FilesOf(old.host)
	if stale == nil {
		c.Skip("not applicable: the host has no files")
	}
	old.append("1")
	named, late := testFile(old.epoch, 1, 2), testFile(old.epoch, 2, 2)
	want := testManifest(old.host, 1, named)
	must(c, errors.Join(writeFiles(stale, named, late), host.Raise(c.Context(), old.host, msg.FormatRows)), "write")
	must(c, stale.Publish(want), "publish")

	next := c.node("b").own(0)
	files := host.FilesOf(next.host)
	if err := stale.Publish(testManifest(old.host, 2, late)); !errors.Is(err, host.ErrFenced) {
		c.Errorf("publish of an old owner: got %v, want ErrFenced", err)
	}
	stale.Remove(named.ID)
	must(c, compareManifest(files, want), "the next owner")
	must(c, files.Publish(testManifest(next.host, 3)), "publish of the next owner")
	must(c, compareFiles(files, named), "a file that only the old owner has removed")
	files.Remove(named.ID)
	if err := compareFiles(stale, named, late); err != nil && !errors.Is(err, host.ErrFenced) {
		c.Errorf("read of an old owner: got %v, want the slices or ErrFenced", err)
	}
}
