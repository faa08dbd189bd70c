package raft

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/live"
)

// loseAllButTheKey gives a stopped replica an empty disk with its old key.
func (r *rig) loseAllButTheKey(id replica.ID) {
	dir := r.config(id).Dir
	name := filepath.Join(dir, raftName, "key")
	key, err := os.ReadFile(name)
	r.must(errors.Join(err, os.RemoveAll(dir), os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, key, 0o600)))
	delete(r.stores, id)
}

// The leader and a follower acknowledge frames that the third lacks. Then that follower loses its data, and starts with the third.
func TestReplicaWithOnlyItsKeyElectsNoLeader(t *testing.T) {
	for name, met := range map[string]bool{"the other one has met it": true, "the other one has not": false} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				r.start(1, 2, 3)
				keeper := r.lead()
				stale, emptied := keeper%3+1, (keeper+1)%3+1
				r.append(1)
				time.Sleep(2 * time.Second) // the followers connect to each other
				r.settle()
				r.kill(stale)
				r.append(10)
				r.kill(keeper, emptied)

				if !met {
					r.must(os.Remove(filepath.Join(r.dir, stale.String(), raftName, "histories")))
				}
				r.loseAllButTheKey(emptied)
				r.start(emptied, stale)
				time.Sleep(10 * time.Second)
				if leader, _ := r.replicas[stale].Leader(); leader != 0 {
					r.Fatalf("%v leads without the acknowledged frames", leader)
				}
				r.wantProblem(stale, emptied, map[bool]string{true: "has lost its data", false: "has no history"}[met])
				r.start(keeper)
				r.lead()
				r.append(1)
				if met {
					r.awaitEnd(emptied, live.ErrReplaced, "")
				}
			})
		})
	}
}
