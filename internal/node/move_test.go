//go:build integration

package node_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
)

// unlisted is a cluster whose first host cannot read its manifest.
type unlisted struct {
	host.Cluster
	failed atomic.Bool
}

func (c *unlisted) Host(ctx context.Context, group uint16, after msg.Epoch) (host.Host, error) {
	h, err := c.Cluster.Host(ctx, group, after)
	if err != nil || c.failed.Swap(true) {
		return h, err
	}
	return withFiles(faultyFiles{list: errCrashed})(h), nil
}

func TestMoveIsRepeatedIfTheManifestCannotBeRead(t *testing.T) {
	t.Parallel()
	r := newClusterRig(t)
	r.join()
	r.join(func(c *node.ClusterConfig) { c.Cluster = &unlisted{Cluster: c.Cluster} })
	r.waitShares(2, 2)
}

// slowStops delays the stop of each log group, as a running handler does.
type slowStops struct{}

func (slowStops) Joined(host.Cluster)                                        {}
func (slowStops) Beat(*host.Directory)                                       {}
func (slowStops) GroupOpened(uint16, msg.Epoch, map[msg.Partition]msg.Index) {}

func (slowStops) GroupStopped(uint16, msg.Epoch) {
	time.Sleep(100 * time.Millisecond)
}

// TestHandOverWaitsUntilTheLastGroupIsYielded: a node that closed its connections before would
// let the next owner wait for seconds.
func TestHandOverWaitsUntilTheLastGroupIsYielded(t *testing.T) {
	t.Parallel()
	r := newClusterRig(t)
	m := r.join(func(c *node.ClusterConfig) { c.Observers = []node.Observer{slowStops{}} })
	r.join()
	if err := m.HandOver(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := strings.Count(r.log.String(), `"log group yielded" self=1`); got < clusterGroups {
		t.Errorf("got %d yielded log groups, want %d", got, clusterGroups)
	}
}
