package raft

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/replica"
)

func seeds(few, all int) uint64 { return uint64(fulltest.Count(few, all)) }

func TestOrderAndReadsHoldUnderAllFaults(t *testing.T) {
	faults := replica.Faults{Loss: 0.1, Repetition: 0.1, Reordering: 0.1, Crashes: 6, PowerLosses: 1, Cuts: 4, Skew: 0.5}
	for seed := range seeds(10, 100) {
		w := newWorld(t, seed, options{nodes: 3 + int(seed%3), faults: faults, sync: 10 * time.Millisecond})
		w.work(5 * time.Second)
		w.converge(w.ids...)
	}
}

// All nodes lose power six times, in the middle of writes, snapshots and elections.
func TestPowerLossEverywhereLosesNothing(t *testing.T) {
	for seed := range seeds(12, 100) {
		w := newWorld(t, seed, options{nodes: []int{3, 5, 1}[seed%3], loss: 0.1})
		for range 6 {
			w.work(w.upTo(time.Second))
			w.crash(w.ids...)
			w.restart(w.ids...)
		}
		w.converge(w.ids...)
	}
}

// The leader commits with one follower and crashes at once. The other follower, which was
// down, then forms the majority with either of them.
func TestPowerLossRightAfterACommitLosesNothing(t *testing.T) {
	for seed := range seeds(20, 100) {
		w := newWorld(t, seed, options{nodes: 3, sync: 20 * time.Millisecond})
		w.converge(w.ids...)
		w.run(100 * time.Millisecond)
		leader := w.leader()
		near, far := leader%3+1, (leader+1)%3+1
		w.crash(far)
		w.sim.Ask(leader, (*list).propose)
		before := len(w.order)
		w.await("a commit", func() bool { return len(w.order) > before })
		w.crash(leader, near)
		other := []replica.ID{leader, near}[seed%2]
		w.restart(far, other)
		w.converge(far, other)
	}
}

// Without the report of a lost snapshot, the library never sends to the follower again.
func TestSnapshotsReachAFollowerOverALossyLink(t *testing.T) {
	for seed := range seeds(10, 50) {
		w := newWorld(t, seed, options{nodes: 3, loss: 0.25})
		w.crash(3)
		w.workUntil("three snapshots", func() bool { return len(w.order) > 3*snapshotEntries })
		w.refusals = int(seed % 3)
		w.restart(3)
		if w.converge(w.ids...); w.lists[3].restores == 0 || w.refusals > 0 {
			t.Fatalf("seed %d: got %d restores, with %d refusals left; want a snapshot after all refusals", seed, w.lists[3].restores, w.refusals)
		}
	}
}

// Nodes 1 to 3 are the first voters. In the end, only 3 and the new nodes are left.
func TestMembersJoinLearnAndLeave(t *testing.T) {
	for seed := range seeds(6, 50) {
		w := newWorld(t, seed, options{nodes: 3, joiners: 2, loss: 0.1})
		w.change(Member{ID: 4, Role: Learner})
		w.converge(1, 2, 3, 4)
		w.crash(1, 2)
		w.work(time.Second)
		before := len(w.order)
		if w.work(2 * time.Second); len(w.order) > before {
			t.Fatalf("seed %d: a voter and a learner have committed entries", seed)
		}
		w.restart(1, 2)
		w.change(Member{ID: 4, Role: Voter})
		w.crash(5)
		w.change(Member{ID: 5, Role: Joining})
		if w.work(time.Second); w.lists[w.leader()].log.membership.role(5) != Joining {
			t.Fatalf("seed %d: a node that does not run has become a voter", seed)
		}
		w.restart(5)
		w.change(Member{ID: 5, Role: Voter})
		for _, id := range []replica.ID{1, 2} {
			w.change(Member{ID: id, Role: Removed})
			w.await("the removed node to know it", func() bool { return w.lists[id].status.Role == Removed })
		}
		w.converge(3, 4, 5)
		w.crash(w.ids...)
		w.restart(4, 5)
		w.converge(4, 5)
	}
}

func TestMembersRefuseInvalidChanges(t *testing.T) {
	w := newWorld(t, 1, options{nodes: 2})
	if err := w.lists[3-w.leader()].log.Change(Member{ID: 3, Role: Voter}); !errors.Is(err, ErrNotLeader) {
		t.Errorf("at a follower: got %v, want ErrNotLeader", err)
	}
	w.change(Member{ID: 2, Role: Removed})
	for m, want := range map[Member]string{
		{ID: 2, Role: Voter}: "use 3 or a higher", {ID: 1, Role: Removed}: "last voter", {ID: 1, Role: Learner}: "last voter",
		{ID: 7, Role: Removed}: "not a member", {ID: 7}: "want Voter",
	} {
		if err := w.lists[w.leader()].log.Change(m); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want an error with %q", m, err, want)
		}
	}
}

// A failover is the virtual time from the crash of a leader until another one has committed an entry.
func TestFailoverTakesLessThanASecond(t *testing.T) {
	var times []time.Duration
	for seed := range seeds(20, 100) {
		w := newWorld(t, seed, options{nodes: 3 + int(seed%2)*2, loss: 0.01})
		for range 10 {
			w.work(w.upTo(100 * time.Millisecond))
			leader := w.leader()
			w.crash(leader)
			began := w.sim.Now()
			w.leader()
			times = append(times, w.sim.Now()-began)
			w.restart(leader)
		}
	}
	slices.Sort(times)
	p99 := times[len(times)*99/100]
	t.Logf("%d failovers: median %v, p99 %v", len(times), times[len(times)/2], p99)
	if p99 >= time.Second {
		t.Errorf("got a p99 of %v, want less than a second", p99)
	}
}

// The leader that is cut off goes on reading while the others commit; list.read checks each answer.
func TestReadsAreNeverStale(t *testing.T) {
	for seed := range seeds(4, 30) {
		w := newWorld(t, seed, options{nodes: 3, loss: 0.1})
		for range 3 {
			w.isolate(w.leader())
			w.work(w.upTo(2 * time.Second))
			w.heal()
			w.work(300 * time.Millisecond)
		}
		w.await("the answers to all reads", func() bool { return w.reading == 0 })
	}
}

func TestFollowerThatReturnsCausesNoElection(t *testing.T) {
	w := newWorld(t, 1, options{nodes: 3})
	leader := w.leader()
	term := w.lists[leader].status.Term
	w.isolate(leader%3 + 1)
	w.run(5 * time.Second)
	w.heal()
	if w.converge(w.ids...); w.lists[leader].status.Term != term {
		t.Errorf("got term %d, want %d", w.lists[leader].status.Term, term)
	}
}

func TestElectionEndsOnDisksThatAreSlowerThanItsTimeout(t *testing.T) {
	for seed := range seeds(3, 20) {
		newWorld(t, seed, options{nodes: 3, sync: 500 * time.Millisecond}).leader()
	}
}

// A follower whose clock ticked in the library would draw its timeouts from crypto/rand.
func TestSeedRepeatsARun(t *testing.T) {
	run := func() (times []time.Duration) {
		w := newWorld(t, 1, options{nodes: 3, loss: 0.1})
		for range 5 {
			leader := w.leader()
			w.crash(leader, leader%3+1)
			w.work(3 * time.Second)
			w.restart(leader, leader%3+1)
			w.converge(w.ids...)
			times = append(times, w.sim.Now())
		}
		return times
	}
	if first, second := run(), run(); !slices.Equal(first, second) {
		t.Errorf("got %v, then %v", first, second)
	}
}
