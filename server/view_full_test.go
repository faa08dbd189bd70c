//go:build integration

package server

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestRebuildOfAViewPausesOnAFullDisk(t *testing.T) {
	const count = 20
	dir := t.TempDir()
	s := startServer(t, Config{DataDir: dir, Partitions: 2}).waitReady()
	for n := range int64(count) {
		s.score(fmt.Sprint("a:", n), n+1)
	}
	s.mustEnd()
	h, err := embedded.Open(embedded.Config{Dir: dir, Identity: host.Identity{Partitions: 2}})
	if err != nil {
		t.Fatal(err)
	}
	disk := &brittleHost{Host: h}
	disk.full.Store(true)
	app := scoreApp(1, func(key string) {
		if disk.full.Load() {
			t.Errorf("%s is indexed on a full disk", key)
		}
	})
	var log livetest.Buffer
	s = startServer(t, Config{App: app, Host: disk, Logger: slog.New(slog.NewTextHandler(&log, nil))}).waitReady()
	livetest.Eventually(t, "the pause is logged", func() bool { return strings.Contains(log.String(), "pauses until there is room") })
	s.expect("POST", "/v1/entities/tally/a:0/get", "", 200, "1")
	disk.full.Store(false)
	s.awaitView("the rebuild ends", isBuilt)
	if got := pagedOrders(t, s.Client().With(t.Context()), "a", holdfast.Span[int64]{}); len(got) != count {
		t.Errorf("got the rows %v, want %d", got, count)
	}
	s.mustEnd()
}
