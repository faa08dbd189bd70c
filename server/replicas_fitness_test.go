//go:build integration

package server

import (
	"crypto/sha512"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/host/raft"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// The replicas begin with the data of a single server. The first two have a damaged file, and one of them leads.
func TestLeaderWithADamagedFileHandsOverToASoundReplica(t *testing.T) {
	fulltest.Slow(t, "waits for hand-overs in real time")
	const entities, callers = 2400, 48
	addToAll := func(s *runningServer, want int) {
		var all sync.WaitGroup
		for first := range callers {
			all.Go(func() {
				for n := first; n < entities; n += callers {
					key := fmt.Sprintf("%04d-%x", n, sha512.Sum512(fmt.Append(nil, n)))
					if got, err := add.Call(s.Client().With(t.Context()), key, 7); err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
						t.Errorf("entity %d: got %v, %v; want %d", n, got, err, want)
						return
					}
				}
			})
		}
		all.Wait()
	}
	c := Config{DataDir: t.TempDir(), Partitions: 1, Memory: memoryMin}
	single := startServer(t, c).waitReady()
	addToAll(single, 7)
	single.awaitFigure("holdfast_store_evictions_total ", func(n float64) bool { return n > 0 })
	single.mustEnd()

	configs := replicaConfigs(t)
	for i := range configs {
		configs[i].Partitions, configs[i].Memory = c.Partitions, c.Memory
		if err := os.CopyFS(filepath.Join(configs[i].DataDir, raft.CopyName), os.DirFS(c.DataDir)); err != nil {
			t.Fatal(err)
		}
	}
	beginReplicas(t, configs[:])
	flipByte(t, filepath.Join(configs[0].DataDir, raft.CopyName))
	flipByte(t, filepath.Join(configs[1].DataDir, raft.CopyName))
	servers := startAll(t, configs[:2])
	// A replica serves before the election, which the sound one must not win.
	livetest.Eventually(t, "a leader with a damaged file", func() bool {
		return slices.ContainsFunc(servers, func(s *runningServer) bool { return s.replica().term.Load() != nil })
	})
	servers = append(servers, startServer(t, configs[2]).waitReady())
	addToAll(servers[2], 14)

	var damaged int
	livetest.Eventually(t, "an unfit replica", func() bool {
		damaged = slices.IndexFunc(servers, func(s *runningServer) bool { return s.replica().replica.Unfit() != nil })
		return damaged >= 0
	})
	servers[damaged].awaitFigure("holdfast_replica_unfit ", func(n float64) bool { return n == 1 })
	servers[damaged].awaitReadyz(200, "ready")
	servers[2].awaitAnswer("/v1/replicas", "unfit to lead")
	endAll(t, servers...)
}
