//go:build integration

package server

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host/raft"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestReplicasWithKeysKeepCallersAndEndRevokedSessions(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	site := accesstest.NewSite(t)
	var configs []Config
	var addresses []string
	for range 3 {
		dir := t.TempDir()
		key, err := raft.Key(dir)
		l, listenErr := net.Listen("tcp", livetest.FreeAddress(t))
		if err != nil || listenErr != nil {
			t.Fatal(err, listenErr)
		}
		addresses = append(addresses, key+"@"+l.Addr().String())
		configs = append(configs, Config{DataDir: dir, Advertise: l.Addr().String(),
			ListenForReplicas: func(context.Context, string, string) (net.Listener, error) { return l, nil }})
	}
	var nodes []*runningServer
	for _, c := range configs {
		c.Replicas = strings.Join(addresses, ",")
		nodes = append(nodes, serveGuests(t, site, c))
	}
	checkNodes(t, site, nodes...)
	if err := nodes[0].backend.(*replicaBackend).node.Load().Add(t.Context(), 4, "d:7071"); err == nil || !strings.Contains(err.Message, "needs its key") {
		t.Errorf("got %v for a new replica without a key", err)
	}
}

func TestClusterKeepsCallersAndEndsRevokedSessions(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	site, c := accesstest.NewSite(t), Config{Cluster: database.ForTest(t).URL(), Groups: 2}
	checkNodes(t, site, serveGuests(t, site, c), serveGuests(t, site, c))
}
