//go:build integration

package server

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host/raft"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/replica"
)

func (r *runningServer) replica() *replicaNode { return r.backend.(*replicaBackend).node.Load() }

// awaitFiles waits until each replica has a manifest of files.
func awaitFiles(t *testing.T, configs ...Config) {
	t.Helper()
	for _, c := range configs {
		livetest.Eventually(t, "a manifest in "+c.DataDir, func() bool { return strings.Contains(manifestOfCopy(c), "\nfile ") })
	}
}

// manifestOfCopy returns the manifest of a replica, or "" if it has none.
func manifestOfCopy(c Config) string {
	found, _ := filepath.Glob(filepath.Join(c.DataDir, raft.CopyName, "*", "MANIFEST"))
	text, _ := os.ReadFile(strings.Join(found, ""))
	return string(text)
}

// The data is that of a release, with checkpoints and a log after them.
func TestReplicasConvertLoseTheirLeaderAndReplaceAFollower(t *testing.T) {
	fulltest.Slow(t, "waits for elections in real time")
	t.Parallel()
	golden := readGolden(t, "testdata/releases/2a95a3a/replicas.txt")
	configs := openReplicas(t, depotConfig(t, "replicas"), golden)
	for i := range configs {
		configs[i].Memory = memoryMin
	}
	servers := startAll(t, configs[:2])
	servers[0].awaitAnswer("/v1/replicas", "may not know "+msg.FormatName(msg.FormatServedMin)) // the third has never answered
	servers = append(servers, startServer(t, configs[2]).waitReady())
	depot{servers[0], depotKeys[0], soon / 2}.finishEntities()
	awaitFiles(t, configs...)

	var leader int
	livetest.Eventually(t, "a leader", func() bool {
		leader = slices.IndexFunc(servers, func(s *runningServer) bool { return s.replica().term.Load() != nil })
		return leader >= 0
	})
	endAll(t, servers[leader])
	next, lost := (leader+1)%3, (leader+2)%3
	depot{servers[next], depotKeys[0], soon / 2}.finishRuns()
	servers[leader] = startServer(t, configs[leader]).waitReady()

	endAll(t, servers[lost])
	fourth := replicaConfigs(t)[0]
	fourth.App, fourth.Retention, fourth.Memory = depotApp(), ages, memoryMin
	fourth.Replicas = fmt.Sprintf("%d=%s,%d=%s,4=%s", leader+1, configs[leader].Advertise, next+1, configs[next].Advertise, fourth.Advertise)
	members := servers[next].replica().replica
	livetest.Eventually(t, "the removal", func() bool { return members.Remove(t.Context(), replica.ID(lost+1)) == nil })
	if err := members.Add(t.Context(), 4, fourth.Advertise); err != nil {
		t.Fatal(err)
	}
	added := startServer(t, fourth).waitReady()
	awaitFiles(t, fourth)
	endAll(t, servers[leader], servers[next], added)

	single := depotConfig(t, "directory") // only the copy of the new replica
	single.DataDir, single.Memory = filepath.Join(fourth.DataDir, raft.CopyName), memoryMin
	d := depot{startServer(t, single).waitReady(), depotKeys[1], soon / 2}
	d.finishEntities()
	d.finishRuns()
	endAll(t, d.runningServer)
}
