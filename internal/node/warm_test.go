package node_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/node"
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
