//go:build integration

package server

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

var (
	pages = holdfast.NewEntity[string]("page")
	write = holdfast.NewUpdate[string, int](pages, "write")
)

func pageApp() *holdfast.App {
	return holdfast.NewApp("pages", write.Handle(func(ctx *holdfast.UpdateContext[string], text string) (int, error) {
		ctx.State = text
		return len(text), nil
	}))
}

// TestLogDoesNotFillASmallVolume writes five times the size of the volume to a few entities. The
// server must delete old segments in time: it may refuse a few updates while it writes a
// checkpoint. The volume has 15 MB instead of 120 MB, and all sizes are an eighth of the defaults.
func TestLogDoesNotFillASmallVolume(t *testing.T) {
	fulltest.Slow(t, "writes 75 MB through HTTP")
	t.Parallel()
	disk := simdisk.NewDisk(1)
	disk.SetCapacity(15_000_000)
	h, err := embedded.Open(embedded.Config{
		Dir: "data", Identity: host.Identity{Partitions: 4}, FS: world.Filesystem(disk),
		FrameBytesMax: 2 << 20, SegmentBytes: 8 << 20, FirstSegmentBytes: 128 << 10,
	})
	if err != nil {
		t.Fatal(err)
	}
	s := startServer(t, Config{App: pageApp(), Host: h}).waitReady()
	refused := 0
	for n := range 600 {
		text := `"` + strings.Repeat(string(rune('a'+n/8%26)), 125_000) + `"` // a patch of the previous state would be as long
		path := fmt.Sprintf("/v1/entities/page/%d/write", n%8)
		status, body := s.ask("POST", path, text)
		if status == http.StatusTooManyRequests {
			refused++ // once, however long the checkpoint takes
		}
		for end := time.Now().Add(time.Minute); status == http.StatusTooManyRequests && time.Now().Before(end); {
			status, body = s.ask("POST", path, text)
		}
		if status != http.StatusOK {
			t.Fatalf("after %d updates: got %d %s", n, status, body)
		}
	}
	if refused > 20 {
		t.Errorf("%d of 600 updates were refused, %d bytes of the disk are used", refused, disk.Used())
	}
	if err := s.end(); err != nil {
		t.Error(err)
	}
}
