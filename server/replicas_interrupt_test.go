//go:build integration

package server

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// With these heartbeats a lone leader stays for at least twenty seconds. Its node must close without waiting for that.
func TestLeaderClosesItsNodeWhileAWriteHasNoMajority(t *testing.T) {
	fulltest.Slow(t, "waits for an election in real time")
	t.Parallel()
	configs := replicaConfigs(t)
	for i := range configs {
		configs[i].Heartbeat = time.Second
	}
	servers := startAll(t, configs[:])
	var at int
	livetest.Eventually(t, "a leader", func() bool {
		at = slices.IndexFunc(servers, func(s *runningServer) bool { return s.replica().term.Load() != nil })
		return at >= 0
	})
	leader := servers[at]
	leader.count("a", 1)
	endAll(t, slices.Delete(servers, at, at+1)...)

	n := leader.replica()
	h := n.term.Load().host
	answered := make(chan error, 1)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		_, err := add.Call(leader.Client().With(ctx), "a0", 1)
		answered <- err
	}()
	livetest.Eventually(t, "an append that waits", func() bool { return !h.HasLedAfter(h.Now() - 1) })
	if err := n.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if id, _ := n.replica.Leader(); id == 0 {
		t.Error("the node closed only when its replica had stepped down")
	}
	cancel()
	if err := <-answered; err == nil {
		t.Error("a write without a majority was acknowledged")
	}
}
