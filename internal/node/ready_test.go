//go:build integration

package node_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
)

// Goal: a node is not ready while its requests would hang, says why, and is ready again afterwards.
// Method: storage and handlers that stand still, and a short Config.StuckAfter.

const ready = "<nil>"

// awaitReadiness waits until the result of Ready has all texts.
func awaitReadiness(t testing.TB, door *ingress.Ingress, texts ...string) {
	t.Helper()
	for began := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		got, found := fmt.Sprint(door.Ready()), true
		for _, text := range texts {
			found = found && strings.Contains(got, text)
		}
		if found {
			return
		}
		if time.Since(began) > patience {
			t.Fatalf("got readiness %q, want %q", got, texts)
		}
	}
}

// frozenHost is a host whose appends wait while a lock is held.
type frozenHost struct {
	host.Host
	frozen *sync.Mutex
}

func (h frozenHost) Files() host.Files { return host.FilesOf(h.Host) }

func (h frozenHost) Log() host.Log { return frozenLog{h.Host.Log(), h.frozen} }

type frozenLog struct {
	host.Log
	frozen *sync.Mutex
}

func (l frozenLog) Append(f *host.Frame) error {
	l.frozen.Lock()
	defer l.frozen.Unlock()
	return l.Log.Append(f)
}

func TestNodeIsNotReadyWhileAWriteHangsUnlessItWaitsForRoom(t *testing.T) {
	r, frozen := newRig(t), new(sync.Mutex)
	r.config.StuckAfter, r.wrap = 20*time.Millisecond, func(h host.Host) host.Host { return frozenHost{h, frozen} }
	defer r.start().stop()
	awaitReadiness(t, r.Door(), ready)
	frozen.Lock()
	replied := make(chan msg.Reply)
	go func() { replied <- r.do("a", order{Write: "x"}) }()
	awaitReadiness(t, r.Door(), "the storage has not confirmed a write for")
	r.store.SetRoom(errors.New("no space"))
	awaitReadiness(t, r.Door(), ready)
	r.store.SetRoom(nil)
	frozen.Unlock()
	r.must(<-replied)
	awaitReadiness(t, r.Door(), ready)
}

func TestNodeIsNotReadyWhileHandlersBlockAllExecutors(t *testing.T) {
	t.Parallel()
	r, thawed := newRig(t), make(chan struct{})
	r.config.Executors, r.config.WrittenOffMax = 1, 1
	r.script.hook("do", func(context.Context, *msg.Turn) { <-thawed })
	defer r.start().stop()
	var callers sync.WaitGroup
	for _, key := range []string{"a", "b"} {
		callers.Go(func() { r.do(key, order{}) })
	}
	awaitReadiness(t, r.Door(), "too many handlers have not returned")
	close(thawed)
	callers.Wait()
	awaitReadiness(t, r.Door(), ready)
}

// impatient makes a node unready soon. The time is longer than that between two beats.
func impatient(c *node.ClusterConfig) { c.StuckAfter = 500 * time.Millisecond }

func TestNodeIsNotReadyWithoutItsDatabase(t *testing.T) {
	t.Parallel()
	m := newClusterRig(t).join(impatient)
	awaitReadiness(t, m.Door(), ready)
	m.storage.dead.Store(true)
	awaitReadiness(t, m.Door(), "the database has not answered for", errCrashed.Error())
	m.storage.dead.Store(false)
	awaitReadiness(t, m.Door(), ready)
}

// barrable is the storage of a node that beats, but opens no log group while barred is set.
type barrable struct {
	host.Cluster
	barred *atomic.Bool
}

var errBarred = errors.New("password authentication failed")

func (b barrable) Host(ctx context.Context, group uint16, last msg.Epoch) (host.Host, error) {
	if b.barred.Load() {
		return nil, errBarred
	}
	return b.Cluster.Host(ctx, group, last)
}

func barredBy(barred *atomic.Bool) func(*node.ClusterConfig) {
	return func(c *node.ClusterConfig) { c.Cluster = barrable{c.Cluster, barred} }
}

func TestNodeThatCannotOpenLogGroupsSaysWhyDuringItsStart(t *testing.T) {
	t.Parallel()
	var barred atomic.Bool
	barred.Store(true)
	m := newClusterRig(t).join(barredBy(&barred), func(c *node.ClusterConfig) {
		c.Entered = func(n *node.ClusterNode) {
			awaitReadiness(t, n.Door(), "requests for 4 of 4 log groups wait; log group 0 is vacant: "+errBarred.Error())
			barred.Store(false)
		}
	})
	awaitReadiness(t, m.Door(), ready)
}

func TestNodeIsNotReadyWhileALogGroupIsNotServed(t *testing.T) {
	t.Parallel()
	var barred atomic.Bool
	r := newClusterRig(t)
	m := r.join(barredBy(&barred), impatient)
	barred.Store(true)
	m.storage.fails.Store(true)
	var caller sync.WaitGroup
	caller.Go(func() { r.do(m, "a", order{Write: "x"}) })
	awaitReadiness(t, m.Door(), "requests for 1 of 4 log groups wait", errBarred.Error())
	barred.Store(false)
	caller.Wait()
	awaitReadiness(t, m.Door(), ready)
}

func TestLogGroupsOfABarredNodeGoToAHealthyOne(t *testing.T) {
	t.Parallel()
	var barred atomic.Bool
	r := newClusterRig(t)
	sick, healthy := r.join(barredBy(&barred)), r.join()
	r.waitShares(2, 2)
	barred.Store(true)
	sick.storage.fails.Store(true)
	for key := 0; sick.storage.fails.Load(); key++ {
		r.do(healthy, fmt.Sprint(key), order{Write: "x"})
	}
	r.waitShares(1, 3)
	barred.Store(false)
}

// slowToLoad is the storage of a node whose openings wait, after their first step, for a channel.
type slowToLoad struct {
	host.Cluster
	began  func()
	loaded chan struct{}
}

func (s slowToLoad) Host(ctx context.Context, group uint16, last msg.Epoch) (host.Host, error) {
	h, err := s.Cluster.Host(ctx, group, last)
	s.began()
	select {
	case <-s.loaded:
	case <-ctx.Done():
	}
	return h, err
}

func TestNodeThatLosesALogGroupToAStandInReportsNoFault(t *testing.T) {
	t.Parallel()
	r, began, loaded := newClusterRig(t), make(chan struct{}), make(chan struct{})
	leaving := r.join()
	r.join(func(c *node.ClusterConfig) {
		c.Cluster = slowToLoad{c.Cluster, sync.OnceFunc(func() { close(began) }), loaded}
	})
	<-began
	r.join()
	r.stop(leaving)
	r.waitShares(0, 4)
	close(loaded)
	r.waitShares(2, 2)
	for line := range strings.Lines(r.log.String()) {
		if strings.Contains(line, "log group was not opened") && strings.Contains(line, "node "+host.NodeID{1}.String()) {
			t.Errorf("got %s, want no warning", line)
		}
	}
}

// slowlyLoading is the storage of a node that loads no log group while slow is set.
type slowlyLoading struct {
	stalledCluster
	slow *atomic.Bool
}

func (s slowlyLoading) Host(ctx context.Context, group uint16, last msg.Epoch) (host.Host, error) {
	if s.slow.Load() {
		return s.stalledCluster.Host(ctx, group, last)
	}
	return s.Cluster.Host(ctx, group, last)
}

func TestLoadingLogGroupHasMoreTimeThanAVacantOne(t *testing.T) {
	t.Parallel()
	var slow atomic.Bool
	var stuckAfter time.Duration
	released, release := context.WithCancel(t.Context())
	defer release()
	r := newClusterRig(t)
	m := r.join(impatient, func(c *node.ClusterConfig) {
		c.Cluster, stuckAfter = slowlyLoading{stalledCluster{c.Cluster, released, func() {}}, &slow}, c.StuckAfter
	})
	slow.Store(true)
	began := time.Now()
	m.storage.fails.Store(true)
	var caller sync.WaitGroup
	caller.Go(func() { r.do(m, "a", order{Write: "x"}) })
	awaitReadiness(t, m.Door(), "requests for 1 of 4 log groups wait", "is loading")
	if waited := time.Since(began); waited < 6*stuckAfter {
		t.Errorf("the node is not ready after %v, want it ready for %v", waited, 6*stuckAfter)
	}
	release()
	caller.Wait()
	awaitReadiness(t, m.Door(), ready)
}
