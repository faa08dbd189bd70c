//go:build unix

package feed

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
)

// A server that went on would forget its targets, and trim the frames that they lack.
func TestLogIsNotAcquiredIfTheTargetsCannotBeRead(t *testing.T) {
	data, err := embedded.Open(embedded.Config{Dir: t.TempDir(), Identity: host.Identity{Partitions: 1}, FrameBytesMax: 1 << 10, SegmentBytes: 16 << 10})
	if err != nil {
		t.Fatal(err)
	}
	defer data.Close()
	// A link to itself makes each read fail, also for root.
	dir := t.TempDir()
	if err := os.Symlink(registryName, filepath.Join(dir, registryName)); err != nil {
		t.Fatal(err)
	}

	f := New(Config{Host: data, Dir: dir, Logger: slog.New(slog.DiscardHandler)})
	if _, _, err := f.Host().Log().Acquire(t.Context()); !errors.Is(err, syscall.ELOOP) {
		t.Errorf("got %v, want the error of the read", err)
	}
}
