//go:build integration

package server

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// checkTakeover ends a node while a worker runs attempts and others wait, and checks that each runs once.
func (p *press) checkTakeover(nodes []*runningServer, ending func() int) {
	var addresses, texts []string
	for _, s := range nodes {
		addresses = append(addresses, s.Addr())
	}
	for n := range 12 {
		texts = append(texts, fmt.Sprint("slow", n))
	}
	p.work("w1", WorkConfig{Server: strings.Join(addresses, ","), Slots: 12, ShutdownTimeout: time.Millisecond})
	p.submit(nodes[0], texts...)
	p.await("begin", 12)
	for _, s := range nodes {
		awaitPool(s, `"slots":12,"running":12,"waiting":0`)
		awaitDemand(s, 12)
	}
	p.checkQueueRoutes(nodes)
	p.checkSites(nodes)
	at := ending()
	nodes[at].ended <- nodes[at].end()
	other := nodes[(at+1)%len(nodes)]
	for n := range 12 {
		texts = append(texts, fmt.Sprint("quick", n))
	}
	p.submit(other, texts[12:]...)
	awaitPool(other, `"slots":12,"running":12,"waiting":12`)
	awaitDemand(other, 24)
	close(p.release)
	for _, text := range texts {
		p.expect(other, text, "w1 1, attempt 1")
	}
	awaitDemand(other, 0)
	if p.count("begin") != len(texts) {
		p.t.Errorf("got %q, want each attempt once", p.events)
	}
}

func TestNextLeaderAdoptsTheAttemptsOfWorkers(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	var listeners []net.Listener
	var addresses []string
	for range 3 {
		l := livetest.Listen(t)
		listeners, addresses = append(listeners, l), append(addresses, l.Addr().String())
	}
	p, nodes := newPress(t), []*runningServer{}
	for n, l := range listeners {
		nodes = append(nodes, p.serve(Config{DataDir: t.TempDir(), Partitions: 2, Replicas: strings.Join(addresses, ","), Advertise: addresses[n],
			Site: pressSite, SiteListen: "127.0.0.1:0",
			Heartbeat: 200 * time.Millisecond, WorkerLease: time.Minute, ListenForReplicas: func(context.Context, string, string) (net.Listener, error) { return l, nil }}))
	}
	p.checkTakeover(nodes, func() int {
		return max(0, slices.IndexFunc(nodes, func(s *runningServer) bool { return s.hub.Load() != nil }))
	})
}

func TestNodesOfAClusterShareAWorkerAndAdoptItsAttempts(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	p, c := newPress(t), Config{Cluster: database.ForTest(t).URL(), Groups: 4, Partitions: 8, WorkerLease: time.Minute, Site: pressSite, SiteListen: "127.0.0.1:0"}
	p.checkTakeover([]*runningServer{p.serve(c), p.serve(c)}, func() int { return 0 })
}
