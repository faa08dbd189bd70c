//go:build integration

package node_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host/postgres"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/store/lsm"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a hot log group moves to an idle node, and loses no write. Method: two nodes on PostgreSQL. They share a process
// on a machine that may be busy, so each has a CPU clock that counts the time in its slow handlers.

// cpuClock lets each running handler use half of the processors.
type cpuClock struct {
	mu      sync.Mutex
	running int
	at      time.Time
	used    time.Duration
}

func (c *cpuClock) add(handlers int) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	c.used += now.Sub(c.at) * time.Duration(c.running*runtime.GOMAXPROCS(0)) / 2
	c.running, c.at = c.running+handlers, now
	return c.used
}

func joinDatabase(t *testing.T, url string, log *livetest.Buffer) *clusterMember {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	logger, program, clock := slog.New(slog.NewTextHandler(log, nil)), &script{}, &cpuClock{at: time.Now()}
	program.hooks.Store("do", func(context.Context, *msg.Turn) {
		clock.add(1)
		time.Sleep(200 * time.Millisecond)
		clock.add(-1)
	})
	cluster, err := postgres.Open(t.Context(), postgres.Config{
		URL: url, Partitions: clusterGroups, Groups: clusterGroups, Address: l.Addr().String(), Logger: logger, App: "script", Kinds: program.Describe().Kinds,
	})
	if err != nil {
		t.Fatal(err)
	}
	stores := lsm.New(lsm.Config{Bytes: 64 << 20, Stores: clusterGroups})
	n, err := node.Join(t.Context(), node.ClusterConfig{
		Config:  node.Config{Program: program, Logger: logger, Rows: node.Rows{Open: stores.Open, Budget: node.NewBudget(1<<30, false)}},
		Cluster: cluster, Listener: l, BalanceWindow: 4 * time.Second, CPU: func() time.Duration { return clock.add(0) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		if err := errors.Join(n.Close(ctx), cluster.Close(), stores.Close()); err != nil {
			t.Error(err)
		}
	})
	return &clusterMember{ClusterNode: n}
}

func TestHotLogGroupMovesToAnIdleNode(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	r, url := newClusterRig(t), database.ForTest(t).URL()
	a, b := joinDatabase(t, url, r.log), joinDatabase(t, url, r.log)
	livetest.Eventually(t, "the shares are equal", func() bool { return len(a.Groups()) == 2 && len(b.Groups()) == 2 })
	hot, keys, writes := a.Groups(), make([]string, 2), make([]int, 2)
	ctx, stop := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	defer callers.Wait()
	defer stop()
	for i, group := range hot {
		for n := 0; keys[i] == "" || uint16(msg.PartitionOf(msg.Ref{Kind: "cell", Key: keys[i]}, "", clusterGroups)) != group; n++ {
			keys[i] = fmt.Sprint("hot-", n)
		}
		callers.Go(func() {
			for ; ctx.Err() == nil; writes[i]++ {
				request := msg.Request{Target: msg.Ref{Kind: "cell", Key: keys[i]}, Handler: "do", Payload: payload(order{Write: "x"})}
				if reply := b.Door().Do(t.Context(), &request); reply.Err != nil {
					t.Errorf("write to %s: %v", keys[i], reply.Err)
					return
				}
			}
		})
	}
	movedForLoad := func(number uint16) bool {
		g := a.Status().Groups[number]
		return g.Owner == b.Status().Node && g.Reason == "load" && !g.MovedAt.IsZero() && g.CPUMS > 100*runtime.GOMAXPROCS(0)
	}
	livetest.Eventually(t, "the busy node shows one hot log group at the other", func() bool {
		return len(a.Status().Moves) == 0 && movedForLoad(hot[0]) != movedForLoad(hot[1])
	})
	stop()
	callers.Wait()
	for i, key := range keys {
		if got := len(r.look(a, key)); got != writes[i] {
			t.Errorf("%s has %d words, want %d", key, got, writes[i])
		}
	}
}
