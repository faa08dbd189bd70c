//go:build integration

package server

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-io/holdfast/host/raft"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// wantWaiting checks that a replica gives a reason for serving nothing, and that no probe would restart it.
func (r *runningServer) wantWaiting(reason string) {
	r.t.Helper()
	r.awaitAnswer("/v1/replicas", reason)
	r.expect("GET", "/healthz", "", http.StatusOK, "")
	r.expect("GET", "/readyz", "", http.StatusServiceUnavailable, "")
}

func TestTwoEmptiedReplicasServeNothingAndTheThirdHasTheData(t *testing.T) {
	fulltest.Slow(t, "waits for elections in real time")
	t.Parallel()
	configs := replicaConfigs(t)
	servers := startAll(t, configs[:])
	servers[2].count("a", 1)
	endAll(t, servers[0])
	servers[2].count("a", 2) // the majority needs the third, so it has all
	endAll(t, servers[1])

	configs[0].DataDir, configs[1].DataDir = t.TempDir(), t.TempDir()
	emptied := startAll(t, configs[:2])
	for _, s := range emptied {
		// This write waits for a leader for longer than an election takes.
		s.expect("POST", "/v1/entities/tally/a0/add", "1", http.StatusServiceUnavailable, "")
		s.wantWaiting("From replicas to a single server")
	}
	endAll(t, append(emptied, servers[2])...)

	single := startServer(t, Config{DataDir: filepath.Join(configs[2].DataDir, raft.CopyName), Partitions: 2}).waitReady()
	single.count("a", 3)
}

func TestReplicasServeOnlyWhenAllHaveTheServersData(t *testing.T) {
	fulltest.Slow(t, "waits for elections in real time")
	t.Parallel()
	data := t.TempDir()
	single := startServer(t, Config{DataDir: data, Partitions: 2}).waitReady()
	single.count("a", 1)
	endAll(t, single)
	copyTo := func(c Config) {
		if err := os.CopyFS(filepath.Join(c.DataDir, raft.CopyName), os.DirFS(data)); err != nil {
			t.Fatal(err)
		}
	}

	configs := replicaConfigs(t)
	copyTo(configs[0])
	servers := startAll(t, configs[:])
	servers[0].wantWaiting("replica 3 with 2 partitions and 0 frames")
	servers[1].wantWaiting("replica 1 with 2 partitions")
	servers[2].wantWaiting("replica 1 with 2 partitions")
	endAll(t, servers...)

	for i := range configs {
		configs[i].DataDir = t.TempDir()
		copyTo(configs[i])
	}
	servers = startAll(t, configs[:])
	servers[1].count("a", 2)
	endAll(t, servers...)
}
