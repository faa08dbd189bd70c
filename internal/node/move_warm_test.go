//go:build integration

package node_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// joinCold adds a node whose files arrive when the channel is closed. It returns when the node has begun to fetch some.
func (r *clusterRig) joinCold(arrived <-chan struct{}) *clusterMember {
	r.t.Helper()
	parts := make(chan float64, 1)
	m := r.join(func(c *node.ClusterConfig) {
		c.Warm = func(ctx context.Context, _ uint16, part float64) error {
			select {
			case parts <- part:
			default:
			}
			select {
			case <-arrived:
			case <-ctx.Done():
			}
			return ctx.Err()
		}
	})
	livetest.Eventually(r.t, "the node fetches files", func() bool { return len(parts) > 0 })
	if part := <-parts; part != 2.0/clusterGroups {
		r.t.Errorf("a log group may take %v of the cache, want that of an even share, %v", part, 2.0/clusterGroups)
	}
	return m
}

func TestPlannedMoveWaitsForTheFilesWhileTheOwnerServes(t *testing.T) {
	t.Parallel()
	r, arrived := newClusterRig(t), make(chan struct{})
	r.join()
	r.waitShares(clusterGroups)
	cold := r.joinCold(arrived)
	for range 10 { // a move without files takes milliseconds
		r.do(cold, "a", order{})
		time.Sleep(100 * time.Millisecond)
	}
	if got := cold.Groups(); len(got) > 0 {
		t.Errorf("the node has taken the log groups %v without their files", got)
	}
	close(arrived)
	r.waitShares(2, 2)
}

func TestMovesOfADrainWaitForTheFilesOfAll(t *testing.T) {
	fulltest.Slow(t, "it outlasts the wait of one move")
	t.Parallel()
	r, arrived := newClusterRig(t), make(chan struct{})
	owner := r.join()
	r.waitShares(clusterGroups)
	cold := r.joinCold(arrived)

	if err := owner.Drain(t.Context(), owner.Status().Node, true); err != nil {
		t.Fatal(err)
	}
	time.Sleep(32 * time.Second)
	if got := cold.Groups(); len(got) > 0 {
		t.Errorf("the node has taken the log groups %v without their files", got)
	}

	close(arrived)
	livetest.Eventually(t, "all log groups move", func() bool { return len(cold.Groups()) == clusterGroups })
}

func TestLogGroupStaysWithItsOwnerWhileItsFilesCannotBeFetched(t *testing.T) {
	t.Parallel()
	r := newClusterRig(t)
	r.join()
	r.waitShares(clusterGroups)
	var failures atomic.Int32
	var reachable atomic.Bool
	cold := r.join(func(c *node.ClusterConfig) {
		c.Warm = func(context.Context, uint16, float64) error {
			if reachable.Load() {
				return nil
			}
			failures.Add(1)
			return errCrashed
		}
	})
	livetest.Eventually(t, "the move is tried again", func() bool { return failures.Load() > 1 })
	if r.do(cold, "a", order{}); len(cold.Groups()) > 0 {
		t.Errorf("the node has taken the log groups %v without their files", cold.Groups())
	}
	reachable.Store(true)
	r.waitShares(2, 2)
}

// The wait for files is longer than the patience of waitShares.
func TestMoveDoesNotWaitForTheFilesOfAnOwnerThatEnds(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*clusterRig, *clusterMember){
		"crash": (*clusterRig).crash,
		"shutdown": func(r *clusterRig, m *clusterMember) {
			ctx, cancel := context.WithTimeout(r.t.Context(), patience)
			defer cancel()
			if err := m.HandOver(ctx); err != nil {
				r.t.Error(err)
			}
			r.stop(m)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newClusterRig(t)
			owner := r.join()
			r.waitShares(clusterGroups)
			cold := r.joinCold(nil)
			end(r, owner)
			r.waitShares(clusterGroups)
			r.do(cold, "a", order{})
		})
	}
}

func TestDrainOfTheReceiverEndsAMoveThatWaitsForFiles(t *testing.T) {
	t.Parallel()
	testOverride(t, func(_, cold *clusterMember) {
		if err := cold.Drain(t.Context(), cold.Status().Node, true); err != nil {
			t.Fatal(err)
		}
	})
}

// The fetches fail later than a node that shuts down can wait.
func TestShutdownOfAnotherNodeTakesNoLogGroupFromAnOwnerThatStays(t *testing.T) {
	t.Parallel()
	for name, leaver := range map[string]int{"receiver": 0, "bystander": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newClusterRig(t)
			owner := r.join()
			r.waitShares(clusterGroups)
			var begun, ended [2]atomic.Int32
			var cold [2]*clusterMember
			for n := range cold {
				cold[n] = r.join(func(c *node.ClusterConfig) {
					c.Warm = func(ctx context.Context, _ uint16, _ float64) error {
						begun[n].Add(1)
						defer ended[n].Add(1)
						retry.Sleep(ctx, time.Second)
						return errCrashed
					}
				})
			}
			if err := cold[0].Pin(t.Context(), 0, cold[0].Status().Node); err != nil {
				t.Fatal(err)
			}
			livetest.Eventually(t, "the pin is known", func() bool { return cold[0].Status().Groups[0].Pinned != "" })
			before := begun[0].Load()
			livetest.Eventually(t, "the node fetches files", func() bool { return begun[0].Load() > before })
			if err := cold[leaver].HandOver(t.Context()); err != nil {
				t.Fatal(err)
			}
			livetest.Eventually(t, "the end of the fetch", func() bool { return ended[0].Load() > before })
			if r.do(owner, "a", order{}); len(owner.Groups()) != clusterGroups {
				t.Errorf("the owner has kept the log groups %v, want all", owner.Groups())
			}
		})
	}
}

func TestPinToTheOwnerEndsAMoveThatWaitsForFiles(t *testing.T) {
	t.Parallel()
	testOverride(t, func(owner, cold *clusterMember) {
		for group := range clusterGroups {
			if err := cold.Pin(t.Context(), group, owner.Status().Node); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// testOverride wants that each fetch is canceled after a change, and that no log group has moved.
func testOverride(t *testing.T, change func(owner, cold *clusterMember)) {
	r := newClusterRig(t)
	owner := r.join()
	r.waitShares(clusterGroups)
	var fetching atomic.Int32
	cold := r.join(func(c *node.ClusterConfig) {
		c.Warm = func(ctx context.Context, _ uint16, _ float64) error {
			fetching.Add(1)
			defer fetching.Add(-1)
			<-ctx.Done()
			return ctx.Err()
		}
	})
	livetest.Eventually(t, "the node fetches files", func() bool { return fetching.Load() > 0 })
	before := cold.Directory().Groups
	change(owner, cold)
	livetest.Eventually(t, "the end of the fetch", func() bool { return fetching.Load() == 0 })
	r.do(cold, "a", order{})
	for number, g := range cold.Directory().Groups {
		if g.Epoch != before[number].Epoch {
			t.Errorf("log group %d has moved", number)
		}
	}
}
