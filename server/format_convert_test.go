//go:build integration

package server

import (
	"crypto/sha256"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/goldentest"
)

// Goal: with any program, flags and host, a server has rows and at least format 7, or does not start. Method: real
// servers, on new directories and on small ones that release 0.9.0 has written.

// storedData returns a copy of a directory that release 0.9.0 has written.
func storedData(t *testing.T, name string) (dir string) {
	t.Helper()
	return goldentest.Unpack(t, goldentest.Read(t, "0.9.0/small/"+name+".txt"))
}

// oldTallies returns a directory of format 1 with two partitions. Its checkpoints have the tallies a with 30 and b with
// 5, and the log after them adds 10 to a.
func oldTallies(t *testing.T) (dir string) {
	t.Helper()
	return storedData(t, "tally-format1")
}

// wantTallies wants the values of oldTallies.
func (r *runningServer) wantTallies() {
	r.t.Helper()
	r.expect("POST", "/v1/entities/tally/a/get", "", 200, "40")
	r.expect("POST", "/v1/entities/tally/b/get", "", 200, "5")
}

// wantFormatNow wants a format without waiting for it.
func (r *runningServer) wantFormatNow(want int) {
	r.t.Helper()
	if got := r.overview().Format; got != want {
		r.t.Errorf("got format %d, want %d", got, want)
	}
}

// checksums returns those of the files of a data directory, except the lock and the empty segment that an open host prepares.
func checksums(t *testing.T, dir string) map[string][sha256.Size]byte {
	t.Helper()
	sums := map[string][sha256.Size]byte{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || name == "LOCK" || strings.Contains(name, ".spare") {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, name))
		sums[name] = sha256.Sum256(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return sums
}

func wantUnchanged(t *testing.T, dir string, before map[string][sha256.Size]byte) {
	t.Helper()
	if after := checksums(t, dir); !maps.Equal(after, before) {
		t.Errorf("the files have changed from\n%x\nto\n%x", before, after)
	}
}

// withoutFiles is the wrapper of a user who does not know of files.
type withoutFiles struct{ host.Host }

// withFiles is that wrapper after the upgrade step.
type withFiles struct{ host.Host }

func (w withFiles) Files() host.Files { return host.FilesOf(w.Host) }

// withoutFormat is a wrapper that makes its own capabilities.
type withoutFormat struct{ withFiles }

func (w withoutFormat) Capabilities() host.Capabilities {
	c := w.Host.Capabilities()
	c.Format = nil
	return c
}

func TestIncompleteWrapperOfAHostIsRefusedUntilItIsCompleted(t *testing.T) {
	t.Parallel()
	for missing, wrap := range map[string]func(host.Host) host.Host{
		"Files()":             func(h host.Host) host.Host { return withoutFiles{h} },
		"Capabilities.Format": func(h host.Host) host.Host { return withoutFormat{withFiles{h}} },
	} {
		t.Run(missing, func(t *testing.T) {
			dir := oldTallies(t)
			h := openHost(t, embedded.Config{Dir: dir, Identity: host.Identity{Partitions: 2}})
			t.Cleanup(func() { _ = h.Close() }) // a server that has run has closed it
			before := checksums(t, dir)

			_, err := New(Config{App: tallyApp(), Host: wrap(h)})
			if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), missing) {
				t.Errorf("got %v, want ErrInvalid that names %s", err, missing)
			}
			wantUnchanged(t, dir, before)

			s := startServer(t, Config{Host: withFiles{h}}).waitReady()
			s.wantFormatNow(msg.FormatNewest)
			s.wantTallies()
			s.mustEnd()
		})
	}
}

func TestDataOfFormat1IsConvertedWithoutAFlag(t *testing.T) {
	t.Parallel()
	for keep, want := range map[bool]int{false: msg.FormatNewest, true: msg.FormatServedMin} {
		c := Config{DataDir: oldTallies(t), KeepFormat: keep}
		for range 2 { // the second start finds rows
			s := startServer(t, c).waitReady()
			s.wantFormatNow(want)
			s.wantTallies()
			s.expectWithin("GET", "/ui/", "", 200, "State on disk")
			s.mustEnd()
		}

		files, _ := filepath.Glob(filepath.Join(c.DataDir, "checkpoints", "*.checkpoint"))
		rows, _ := filepath.Glob(filepath.Join(c.DataDir, "checkpoints", "rows-*"))
		if len(rows) == 0 || len(files) != len(rows) {
			t.Errorf("KeepFormat %t: got the files %q, want only rows", keep, files)
		}
	}
}

func TestNewDataOfEveryProgramGetsTheSameFormat(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]Config{
		"only entities":  {App: tallyApp()},
		"a workflow":     {App: holdfast.NewApp("debts", awaitPayment)},
		"no application": {WithoutApp: true},
		"only KAR":       {WithoutApp: true, Frontends: []Frontend{KAR(KARConfig{})}},
	} {
		t.Run(name, func(t *testing.T) {
			c.DataDir = t.TempDir()
			c.Partitions = 1
			s := startServer(t, c).waitReady()
			s.wantFormatNow(msg.FormatNewest)
			s.mustEnd()
		})
	}
}

func TestRemovedFlagFailsTheStartAndChangesNothing(t *testing.T) {
	dir := oldTallies(t)
	before := checksums(t, dir)

	code, got := runLine(t, "--data", dir, "--listen", ListenOff, "--finished-bytes", "1048576")

	if code != 2 || !strings.Contains(got, "finished-bytes") {
		t.Errorf("got %d %q, want 2 and the name of the flag", code, got)
	}
	wantUnchanged(t, dir, before)
}

func TestProgramWithAnotherNameLeavesTheFormatOfOldData(t *testing.T) {
	t.Parallel()
	for name, format := range map[string]string{"tally-format1": "1", "kiosk-format3": "3", "kiosk-format7": "7"} {
		t.Run(name, func(t *testing.T) {
			dir := storedData(t, name)

			err := startServer(t, Config{App: holdfast.NewApp("other", awaitPayment), DataDir: dir}).wait()

			if !errors.Is(err, ErrIncompatible) || !strings.Contains(err.Error(), "belongs to another application") {
				t.Errorf("got %v, want ErrIncompatible because of the name", err)
			}
			if text, err := os.ReadFile(filepath.Join(dir, "FORMAT")); !strings.Contains(string(text), "\nreader "+format+"\n") {
				t.Errorf("got %q and %v, want reader %s", text, err, format)
			}
		})
	}
}
