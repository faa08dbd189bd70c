//go:build integration

package server

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func checkHooksOfNodes(nodes ...*runningServer) {
	nodes[0].takeSales()
	ids := []string{"all"}
	for n, s := range nodes {
		ids = append(ids, fmt.Sprint(n))
		s.deliver("all", "old", 0, 204)
		s.deliver(fmt.Sprint(n), "new", 0, 204)
	}
	nodes[0].wantSales(ids...)
	checkSignalArrives(nodes[0])
}

func TestEachReplicaTakesWebhooks(t *testing.T) {
	fulltest.Slow(t, "elects a leader")
	t.Parallel()
	var configs []Config
	var addresses []string
	for range 3 {
		l, err := net.Listen("tcp", livetest.FreeAddress(t))
		if err != nil {
			t.Fatal(err)
		}
		addresses = append(addresses, l.Addr().String())
		configs = append(configs, Config{DataDir: t.TempDir(), Advertise: l.Addr().String(),
			ListenForReplicas: func(context.Context, string, string) (net.Listener, error) { return l, nil }})
	}
	var nodes []*runningServer
	for _, c := range configs {
		c.Replicas = strings.Join(addresses, ",")
		nodes = append(nodes, serveHooks(t, c))
	}
	checkHooksOfNodes(nodes...)
}

func TestEachNodeTakesWebhooks(t *testing.T) {
	fulltest.Slow(t, "starts a cluster")
	t.Parallel()
	c := Config{Cluster: database.ForTest(t).URL(), Groups: 2}
	checkHooksOfNodes(serveHooks(t, c), serveHooks(t, c))
}
