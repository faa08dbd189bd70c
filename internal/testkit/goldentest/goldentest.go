// Package goldentest keeps directories as text files, so that tests can begin from the data that a release has stored.
//
// Invariants:
//
//  1. Unpack returns the files that Pack was given.
//  2. Missing data fails a test. Only in the module's zip, which leaves out the data of releases, is the test skipped.
package goldentest

import (
	"archive/zip"
	"bytes"
	"encoding/pem"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Releases returns the directory that has the data of each release in a directory of its own.
func Releases(t testing.TB) string {
	t.Helper()
	module, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for !exists(filepath.Join(module, "go.mod")) && module != filepath.Dir(module) {
		module = filepath.Dir(module)
	}

	releases := filepath.Join(module, "server", "testdata", "releases")
	if !exists(releases) && strings.HasPrefix(filepath.Base(module), "holdfast@v") {
		t.Skip("the module's zip leaves out the data of releases: run this test in a clone")
	}
	return releases
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

// Read returns a file below Releases, such as "0.9.0/small/heaps.txt".
func Read(t testing.TB, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(Releases(t), name))
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// Format7 returns a new directory with data that release 0.10.0 has written with --keep-format. No later release can
// write such data. The tests that open it say what it has.
func Format7(t testing.TB, name string) string {
	t.Helper()
	return Unpack(t, Read(t, "0.10.0/small/"+name+"-format7.txt"))
}

// Write adds a file below Releases. It never replaces one.
func Write(t testing.TB, name string, text []byte) {
	t.Helper()
	file := filepath.Join(Releases(t), name)
	if exists(file) || t.Failed() {
		return
	}
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, text, 0o644)); err != nil {
		t.Fatal(err)
	}
}

// EachRelease runs a subtest for each release that has a file, with a new directory that has the file's data.
func EachRelease(t *testing.T, name string, test func(t *testing.T, dir string)) {
	t.Helper()
	files, err := fs.Glob(os.DirFS(Releases(t)), "*/"+name)
	if len(files) == 0 {
		t.Fatalf("no release has the file %s: %v", name, err)
	}
	for _, file := range files {
		t.Run(file, func(t *testing.T) { test(t, Unpack(t, Read(t, file))) })
	}
}

// Pack returns files as text.
func Pack(t testing.TB, files fs.FS) []byte {
	t.Helper()
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	if err := errors.Join(archive.AddFS(files), archive.Close()); err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "ZIP", Bytes: packed.Bytes()})
}

// Unpack returns a new directory with the files in a result of Pack.
func Unpack(t testing.TB, text []byte) string {
	t.Helper()
	var packed []byte // without a block, the reader fails
	if block, _ := pem.Decode(text); block != nil {
		packed = block.Bytes
	}

	dir := t.TempDir()
	archive, err := zip.NewReader(bytes.NewReader(packed), int64(len(packed)))
	if err == nil {
		err = os.CopyFS(dir, archive)
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}
