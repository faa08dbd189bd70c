//go:build integration

package node_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	answers "github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// bucketView is the bucket of one node, whose state the test sets.
type bucketView struct {
	cutOff, waits atomic.Bool
	lost          []string
	suspected     atomic.Pointer[[]string]
}

func (b *bucketView) Files() *answers.ClusterFiles {
	if b.cutOff.Load() {
		return &answers.ClusterFiles{State: answers.FilesUnreachable, Problem: "AccessDenied", CutOff: true}
	}
	return &answers.ClusterFiles{State: answers.FilesActive, LostObjects: b.lost}
}

func (b *bucketView) SuspectObjects(names []string) { b.suspected.Store(&names) }
func (*bucketView) NoteReadable([]string)           {}
func (b *bucketView) ReadsWait() bool               { return b.waits.Load() }
func (b *bucketView) use(c *node.ClusterConfig)     { c.Bucket = b }

// seesCutOff reports whether the status at a node shows a number of nodes without the bucket.
func seesCutOff(m *clusterMember, count int) bool {
	others := func(n answers.ClusterNode) bool {
		return n.Files != answers.FilesUnreachable || n.FilesProblem != "AccessDenied"
	}
	return len(slices.DeleteFunc(m.Status().Nodes, others)) == count
}

func TestNodeWithoutTheBucketHandsOverUntilItIsBack(t *testing.T) {
	t.Parallel()
	r, healthy, failing := newClusterRig(t), &bucketView{lost: []string{"a"}}, new(bucketView)
	first := r.join(healthy.use)
	second := r.join(failing.use)
	r.waitShares(2, 2)
	livetest.Eventually(t, "the other node checks the lost object", func() bool {
		names := failing.suspected.Load()
		return names != nil && slices.Equal(*names, healthy.lost)
	})
	failing.cutOff.Store(true)
	livetest.Eventually(t, "the healthy node has all log groups, and both show why", func() bool {
		return len(first.Groups()) == clusterGroups && seesCutOff(first, 1) && seesCutOff(second, 1) && len(first.Status().Moves) == 0
	})
	r.do(second, "a", order{})
	failing.cutOff.Store(false)
	r.waitShares(2, 2)
}

func TestNodeReportsThatItIsCutOffWhileItsLoopsStandStill(t *testing.T) {
	t.Parallel()
	r, failing := newClusterRig(t), new(bucketView)
	first := r.join(new(bucketView).use)
	second := r.join(failing.use)
	r.waitShares(2, 2)
	defer second.BlockLoops()()
	failing.cutOff.Store(true)
	livetest.Eventually(t, "both nodes know it", func() bool { return seesCutOff(first, 1) && seesCutOff(second, 1) })
}

func TestNoLogGroupMovesWhileAllNodesLackTheBucket(t *testing.T) {
	t.Parallel()
	r, view := newClusterRig(t), new(bucketView)
	view.cutOff.Store(true)
	first := r.join(view.use)
	r.join(view.use)
	livetest.Eventually(t, "equal shares in the outage", func() bool {
		return seesCutOff(first, 2) && len(first.Groups()) == 2 && len(first.Status().Moves) == 0
	})
}

func TestNodeWithoutTheBucketGivesUpALogGroupThatItLoads(t *testing.T) {
	fulltest.Drill(t)
	r, failing := newClusterRig(t), new(bucketView)
	healthy := r.join(new(bucketView).use)
	waiting, stalled := context.WithCancel(t.Context())
	r.join(failing.use, func(c *node.ClusterConfig) { c.Cluster = stalledCluster{c.Cluster, t.Context(), stalled} })
	<-waiting.Done()
	failing.waits.Store(true)
	failing.cutOff.Store(true)
	livetest.Eventually(t, "the loading ends, and the healthy node serves all", func() bool {
		return len(healthy.Groups()) == clusterGroups && strings.Contains(r.log.String(), "leaves the log group to one that can")
	})
}

// CheckFiles completes httpapi.Cluster.
func (*clusterMember) CheckFiles(context.Context, answers.FilesCheckOptions) (answers.FilesCheck, *msg.Error) {
	return answers.FilesCheck{}, msg.NotFound("no bucket")
}
