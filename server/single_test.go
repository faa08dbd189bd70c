package server

import (
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
)

// The copy of an open directory stands for a power cut: after both, the host cannot prove that its log is complete.
func TestNoticeOfAPossibleLossKeepsItsMessageAndNamesTheCondition(t *testing.T) {
	open := func(dir string) *embedded.Host {
		h, err := embedded.Open(embedded.Config{
			Dir: dir, Identity: host.Identity{Partitions: 1}, SegmentBytes: 64 << 10, FrameBytesMax: 4 << 10,
			Background: func(work func()) { work() }, // no file changes during the copy
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { h.Close() })
		return h
	}

	original, copied := t.TempDir(), t.TempDir()
	log := open(original).Log()
	epoch, _, err := log.Acquire(t.Context())
	frame := host.Frame{Epoch: epoch, Number: 1, Count: 1, Payload: []byte("record")}
	if err := errors.Join(err, log.Append(&frame), os.CopyFS(copied, os.DirFS(original))); err != nil {
		t.Fatal(err)
	}

	var got strings.Builder
	Config{Logger: slog.New(slog.NewTextHandler(&got, nil))}.reportOpened(open(copied))
	const want = `acknowledged requests may be lost, because the machine was restarted, or the directory is a copy" ` +
		`meaning="requests are lost only if the disk has damaged the last page`
	if !strings.Contains(got.String(), want) {
		t.Errorf("got %s, want %s", &got, want)
	}
}
