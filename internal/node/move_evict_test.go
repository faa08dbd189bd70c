//go:build integration

package node_test

import (
	"slices"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// evictions is a cache of runs that notes the partitions whose runs it has to discard.
type evictions struct {
	program.WorkflowCache
	mu         sync.Mutex
	partitions []msg.Partition
}

func (e *evictions) EvictWorkflowsOf(partitions []msg.Partition) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.partitions = append(e.partitions, partitions...)
}

func (e *evictions) sorted() []msg.Partition {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Compact(slices.Sorted(slices.Values(e.partitions)))
}

// TestRunsLeaveANodeWithTheirLogGroup matters for erasures, which only the new owner sees.
func TestRunsLeaveANodeWithTheirLogGroup(t *testing.T) {
	t.Parallel()
	r := newClusterRig(t)
	cache := new(evictions)
	r.join(func(c *node.ClusterConfig) { c.Workflows = cache })
	r.waitShares(4)
	second := r.join()
	r.waitShares(2, 2)

	var moved []msg.Partition
	for p := range msg.Partition(rigPartitions) {
		if slices.Contains(second.Groups(), uint16(p%clusterGroups)) {
			moved = append(moved, p)
		}
	}
	if !livetest.Wait(func() bool { return slices.Equal(cache.sorted(), moved) }) {
		t.Errorf("got evictions for the partitions %v, want %v", cache.sorted(), moved)
	}
}
