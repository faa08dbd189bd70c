package postgres

// Goal: the files of a manifest stay whole when owners change, answers get lost and garbage is deleted,
// and clusters of earlier releases go on. Method: each test disturbs one step in a real database.

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func withRows(c *Config) { c.Reader = msg.FormatRows }

func (w *writer) files() *files { return w.group().files }

// sliceOf returns a slice that has the names of its file and its place.
func sliceOf(id host.FileID, n, padding int) []byte {
	return append(fmt.Appendf(nil, "%v %d", id, n), make([]byte, padding)...)
}

func (w *writer) writeFile(name byte, count int) (host.File, error) {
	file := host.File{ID: host.FileID{Epoch: w.epoch, Random: [16]byte{name}}, Slices: count}
	out, err := w.files().Create(file.ID)
	for n := 0; n < count && err == nil; n++ {
		slice := sliceOf(file.ID, n, w.padding)
		file.Bytes += int64(len(slice))
		err = out.Write(slice)
	}
	if err == nil {
		err = out.Sync()
	}
	return file, err
}

// file writes and syncs a file.
func (w *writer) file(t *testing.T, name byte, count int) host.File {
	t.Helper()
	file, err := w.writeFile(name, count)
	must(t, err)
	return file
}

func manifestOf(list ...host.File) host.Manifest {
	return host.Manifest{Bytes: []byte("manifest"), Files: list, Checkpoints: []host.Checkpoint{{Start: 7, End: 7, Frame: 1}}}
}

func (w *writer) publish(list ...host.File) error { return w.files().Publish(manifestOf(list...)) }

// read compares a file with what was written.
func (w *writer) read(file host.File) error {
	list, err := w.files().Read(file.ID, 0, file.Slices)
	for n := 0; n < file.Slices && err == nil; n++ {
		if !bytes.Equal(bytes.TrimRight(list[n], "\x00"), sliceOf(file.ID, n, 0)) {
			err = fmt.Errorf("slice %d is %.60q", n, list[n])
		}
	}
	return err
}

// wantFiles sweeps when all garbage is old enough, and wants exactly some files in the database.
func (w *writer) wantFiles(t *testing.T, clock *clock, list ...host.File) {
	t.Helper()
	clock.pass()
	must(t, w.files().sweep())
	want := 0
	for _, file := range list {
		want += file.Slices
		must(t, w.read(file))
	}
	if files, slices := w.number(t, `SELECT count(*) FROM store_file`), w.number(t, `SELECT count(*) FROM store_slice`); files != len(list) || slices != want {
		t.Fatalf("got %d files with %d slices, want %d with %d", files, slices, len(list), want)
	}
}

func (w *writer) wantManifest(t *testing.T, list ...host.File) {
	t.Helper()
	if got, err := w.files().Manifest(); err != nil || !reflect.DeepEqual(got, manifestOf(list...)) {
		t.Fatalf("got manifest %+v and %v, want %+v", got, err, manifestOf(list...))
	}
}

func wantError(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) || errors.Is(got, host.ErrCorrupt) != errors.Is(want, host.ErrCorrupt) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func TestFilesOfAManifestOutliveTheirEpochAndAllOthersGo(t *testing.T) {
	address := newURLInEachRun(t)
	var clock clock
	old := own(t, address, withRows, clock.set)
	kept, replaced, unpublished := old.file(t, 1, 2), old.file(t, 2, 3), old.file(t, 3, purgedAtOnce+1)
	must(t, old.publish(kept, replaced))
	next := own(t, address, clock.set)
	fresh := next.file(t, 4, 1)
	must(t, next.publish(kept))

	for _, file := range []host.File{kept, replaced, fresh} {
		old.files().Remove(file.ID)
	}
	wantError(t, "publish of the old owner", old.publish(unpublished), host.ErrFenced)
	old.wantFiles(t, &clock, kept, replaced, unpublished, fresh)
	must(t, next.group().sweep())
	next.wantFiles(t, &clock, kept, replaced, fresh) // it may still read the replaced one
	wantError(t, "read of the old owner", old.read(unpublished), host.ErrFenced)

	old.file(t, 5, 1)
	next.files().Remove(replaced.ID)
	next.wantFiles(t, &clock, kept, fresh)
	next.wantManifest(t, kept)
}
