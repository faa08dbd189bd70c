//go:build integration

package server

import (
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/share"
)

// publishing is a Snapshots whose Publish succeeds.
type publishing struct{ host.Files }

func (publishing) Publish(host.Manifest) error { return nil }

func TestOverviewHasTheWritesAndTheLastCheckpoint(t *testing.T) {
	c, o := newNodeCollector(), new(answer.Overview)
	describe := (&Server{clock: share.NewClock(nil), metrics: &metrics{node: c}}).describeNode()
	stats := node.Stats{Log: partition.CommitterStats{Frames: 3, SyncSeconds: 0.25}, Past: &node.Stats{Log: partition.CommitterStats{Frames: 1, SyncSeconds: 0.25}}}
	c.watch(counted{stats: stats}, nil)
	if describe(o); o.Writes != 4 || o.WriteMicroseconds != 500_000 || !o.SavedAt.IsZero() {
		t.Errorf("got %+v, want 4 writes in 0.5 s, and no checkpoint", o)
	}
	err := watchedFiles{publishing{}, watchedHost{published: &c.checkpoint}}.Publish(host.Manifest{})
	if describe(o); err != nil || o.SavedAt.IsZero() {
		t.Errorf("got %+v, %v, want the time of the checkpoint", o, err)
	}
}

func TestOverviewHasAStoreOnlyWhileALogGroupIsOpen(t *testing.T) {
	for _, format := range []int{0, msg.FormatNewest} {
		c, o := newNodeCollector(), new(answer.Overview)
		c.stores = new(stores)
		c.watch(counted{stats: node.Stats{Format: format}}, nil)
		c.describeWrites(o)
		if o.Format != format || (o.Store != nil) != (format > 0) {
			t.Errorf("format %d: got format %d and the store %+v", format, o.Format, o.Store)
		}
	}
}
