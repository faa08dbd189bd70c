//go:build integration

package node_test

import (
	"encoding/json"
	"errors"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/store/flat"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/goldentest"
)

// Goal: a node that takes a log group while its owner still converts it loses nothing, also if that owner goes on.
// Method: the first conversion of stored checkpoints waits until a second node has served all log groups.

// storedCells are the keys of the cells in the stored checkpoints. Each has one word.
const storedCells = "abcdefghijklmnopqrstuvwxyz"

// storedCheckpoint is the checkpoint of a partition, as release 0.9.0 has written it.
type storedCheckpoint struct {
	Partition  msg.Partition
	Start, End msg.Index
	Slices     [][]byte
}

// publishStoredCells gives each log group of an empty cluster its checkpoints.
func (r *clusterRig) publishStoredCells() {
	r.t.Helper()
	var groups [clusterGroups][]storedCheckpoint
	if err := json.Unmarshal(goldentest.Read(r.t, "0.9.0/small/cells-checkpoints.json"), &groups); err != nil {
		r.t.Fatal(err)
	}
	old := r.store.Join(host.NodeID{0, 1}, "127.0.0.1:1")
	defer old.Close()

	for group, checkpoints := range groups {
		h, err := old.Host(r.t.Context(), uint16(group), 0)
		if err == nil {
			_, _, err = h.Log().Acquire(r.t.Context())
		}
		if err != nil {
			r.t.Fatal(err)
		}

		var list []host.Published
		for _, c := range checkpoints {
			w, err := h.Snapshots().Create(c.Partition)
			if err != nil {
				r.t.Fatal(err)
			}
			for _, slice := range c.Slices {
				err = errors.Join(err, w.Write(slice))
			}
			if err := errors.Join(err, w.Sync()); err != nil {
				r.t.Fatal(err)
			}
			list = append(list, host.Published{Checkpoint: host.Checkpoint{Partition: c.Partition, Start: c.Start, End: c.End, Frame: 1}, Writer: w})
		}
		if err := errors.Join(h.Snapshots().Publish(list), h.Close()); err != nil {
			r.t.Fatal(err)
		}
	}
}

func TestLogGroupThatIsTakenDuringItsConversionLosesNothing(t *testing.T) {
	fulltest.Slow(t, "waits until a silent node is buried")
	t.Parallel()
	r := newClusterRig(t)
	r.publishStoredCells()

	var storage *mortal
	begun, gate, ended := make(chan struct{}), make(chan struct{}), make(chan struct{})
	begin := sync.OnceFunc(func() { close(begun) })
	open := sync.OnceFunc(func() { close(gate) })
	end := sync.OnceFunc(func() { close(ended) })
	defer open()

	first := make(chan *clusterMember, 1)
	go func() {
		first <- r.join(func(c *node.ClusterConfig) {
			storage = c.Cluster.(*mortal)
			c.Rows.Budget = node.NewBudget(1<<30, false)
			c.Rows.Open = func(f host.Files, m host.Manifest, e msg.Epoch) (rows.Store, error) {
				begin()
				<-gate
				inner, err := flat.Open(f, m, e)
				if err != nil {
					end()
					return nil, err
				}
				return &hinderedStore{inner: inner, close: end}, nil
			}
		})
	}()
	<-begun
	storage.dead.Store(true) // only its beats fail: it still reaches the files

	second, want := r.join(), map[string]int{}
	for _, key := range storedCells {
		r.do(second, string(key), order{Write: "word"})
		want[string(key)] = 2
	}
	open()
	<-ended
	storage.dead.Store(false) // it learns of its burial, which ends its Join
	r.crash(<-first)
	r.check(want)

	// Only a new start reads the manifests that the first node might have replaced.
	r.stop(second)
	r.join()
	r.check(want)
}
