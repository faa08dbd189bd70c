//go:build integration

package server

import (
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast/internal/node/shortage/shortagetest"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// The two nodes share a process, but only the first has a limit that it can reach.
func TestShortageOfOneNodeStopsTheSourcesOfAnother(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	c := Config{App: benchApp(0), Cluster: database.ForTest(t).URL(), Partitions: 4, Groups: 4, MemoryBytesMax: shortagetest.LimitBytes}
	small := startServer(t, c).waitReady()
	c.MemoryBytesMax *= 8
	large := startServer(t, c).waitReady()
	free := shortagetest.Hoard(t, small.Addr())
	livetest.Eventually(t, "the sources of the other node stop", large.config.connections.Short)
	if large.memory.Status().Short {
		t.Error("got a shortage of the other node itself, want none")
	}
	free()
	livetest.Eventually(t, "they continue", func() bool { return !large.config.connections.Short() })
	if err := errors.Join(large.end(), small.end()); err != nil {
		t.Error(err)
	}
}
