package raft

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/replica"
)

// beginWithoutThird begins a log, which needs all replicas, and leaves 1 and 2 running. Replica 3 has no frame.
func (r *rig) beginWithoutThird() {
	r.Helper()
	r.start(1, 2, 3)
	for id, one := range r.replicas {
		r.await("the first entry at "+id.String(), func() bool {
			s, err := one.logStatus(r.Context())
			return err == nil && s.Applied > 1
		})
	}
	r.kill(3)
}

// empty gives stopped replicas new disks.
func (r *rig) empty(ids ...replica.ID) {
	for _, id := range ids {
		r.must(os.RemoveAll(filepath.Join(r.dir, id.String())))
		delete(r.stores, id)
	}
}

// copyServer gives new replicas the data of a single server, which has one frame.
func (r *rig) copyServer(ids ...replica.ID) {
	r.last = host.Frame{}
	first := r.next(1)
	for _, id := range ids {
		c := r.config(id)
		c.copy.Dir, c.copy.Identity.Partitions = filepath.Join(c.Dir, CopyName), 8
		single, err := embedded.Open(c.copy)
		r.must(err)
		_, _, err = single.Log().Acquire(r.Context())
		r.must(errors.Join(err, single.Log().Append(first), single.Close()))
	}
	r.last = *first
}

// wantWaiting checks that a replica runs without a leader, and gives a reason with all the words.
func (r *rig) wantWaiting(id replica.ID, words ...string) {
	r.Helper()
	s, err := r.replicas[id].Status(r.Context())
	r.must(errors.Join(err, r.replicas[id].Err()))
	for _, want := range words {
		if s.Leader != 0 || !strings.Contains(s.Problem, want) {
			r.Errorf("%v has the leader %d and the problem %q, want no leader and %q", id, s.Leader, s.Problem, want)
		}
	}
}

func TestFirstStartWaitsForAllReplicasAndLaterOnesForAMajority(t *testing.T) {
	simulate(t, func(r *rig) {
		r.start(1, 2)
		time.Sleep(10 * time.Second)
		r.wantWaiting(1, "n3 has not agreed", "replica 3: unreachable")

		r.start(3)
		r.lead()
		r.append(1)
		r.settle()

		r.kill(1, 2, 3)
		r.start(2, 3)
		r.lead()
		r.append(1)
	})
}

func TestTwoEmptiedReplicasDoNotReplaceTheThird(t *testing.T) {
	const wayOut = `"From replicas to a single server"`
	for name, thirdRuns := range map[string]bool{"the third runs": true, "the third is down": false} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				r.start(1, 2, 3)
				r.lead()
				r.append(10)
				r.settle()

				r.kill(1, 2)
				if !thirdRuns {
					r.kill(3)
				}
				r.empty(1, 2)
				r.start(1, 2)
				time.Sleep(20 * time.Second)

				for id := range r.replicas {
					r.wantWaiting(id, wayOut)
				}
				r.verifyCopy(3, 0)
			})
		})
	}
}

func TestReplicasBeginOnlyWithTheSameData(t *testing.T) {
	simulate(t, func(r *rig) {
		r.copyServer(2)
		r.start(1, 2, 3)
		time.Sleep(10 * time.Second)

		const remedy = "prepare all their directories anew"
		r.wantWaiting(1, "replica 2 with 8 partitions and 1 frames", remedy)
		r.wantWaiting(3, "replica 2 with 8 partitions and 1 frames", remedy)
		r.wantWaiting(2, "replica 1 with 8 partitions and 0 frames", "replica 3 with 8 partitions and 0 frames", remedy)

		r.kill(1, 2, 3)
		r.empty(1, 2, 3)
		r.copyServer(1, 2, 3)
		r.start(1, 2, 3)
		r.lead()
		r.append(1)
		r.settle()
	})
}

// Their list looks like that of five first replicas.
func TestReplicasThatAreToJoinWaitUntilTheyAreAdded(t *testing.T) {
	simulate(t, func(r *rig) {
		r.start(1, 2, 3)
		leader := r.replicas[r.lead()]
		r.append(3)

		r.list += fmt.Sprintf(",%s,%s", addressOf(4), addressOf(5))
		r.start(4, 5)
		time.Sleep(5 * time.Second)
		r.wantWaiting(4, "n1 has not agreed")

		r.must(errors.Join(leader.Add(r.Context(), 4, addressOf(4)), leader.Add(r.Context(), 5, addressOf(5))))
		r.append(1)
		r.settle()
	})
}
