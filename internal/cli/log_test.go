//go:build integration

package cli

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestVerifyShowsStateFilesAndNamesAMissingOne(t *testing.T) {
	dir, file := t.TempDir(), host.File{ID: host.FileID{Epoch: 1}, Slices: 1, Bytes: 4}
	h, err := embedded.Open(embedded.Config{Dir: dir, Identity: host.Identity{Partitions: 1}, FrameBytesMax: 8 << 10, SegmentBytes: 64 << 10})
	if err != nil {
		t.Fatal(err)
	}
	w, err := h.Files().Create(file.ID)
	if err == nil {
		err = errors.Join(w.Write([]byte("rows")), w.Sync(), host.Raise(t.Context(), h, msg.FormatRows),
			h.Files().Publish(host.Manifest{Bytes: []byte{1}, Files: []host.File{file}}))
	}
	if err := errors.Join(err, h.Close()); err != nil {
		t.Fatal(err)
	}
	for flag, want := range map[string]string{"--json=false": "manifest     1 state files, 68 bytes", "--json": `"manifest":{"files":1,"bytes":68}`} {
		if got := runAt(t, "", "", "log", "verify", "--data", dir, flag); got.code != 0 || !strings.Contains(got.stdout, want) {
			t.Errorf("%s: got %+v, want %s", flag, got, want)
		}
	}
	name := filepath.Join(dir, "checkpoints", "rows-"+file.ID.String()+".checkpoint")
	if err := os.Remove(name); err != nil {
		t.Fatal(err)
	}
	if got := runAt(t, "", "", "log", "verify", "--data", dir); got.code != 1 || !strings.Contains(got.stderr, name) {
		t.Errorf("got %+v, want exit code 1 and %s", got, name)
	}
}

func TestVerifyShowsItsProgressOnceForEachTick(t *testing.T) {
	var stderr strings.Builder
	cmd, ticks := &cobra.Command{}, make(chan time.Time, 1)
	cmd.SetErr(&stderr)
	progress := (&commands{}).verifyProgress(cmd, ticks)
	ticks <- time.Time{}
	progress(1e6, 3e6)
	progress(2e6, 3e6)
	if got, want := stderr.String(), "checked 1.0 MB of 3.0 MB in state files\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
