package raft

import (
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/holdfast-io/holdfast/replica"
)

const (
	fast  = 100 * time.Microsecond // for a sync or a message
	pause = 50 * time.Millisecond / pausesPerTick
)

// oneByOne commits 100 entries. It returns the number of messages with entries or commits, and the
// longest time of an entry.
func (w *world) oneByOne(at replica.ID, gap time.Duration) (messages int, longest time.Duration) {
	w.sim.Drop = func(_ replica.ID, m replica.Message) bool {
		if m.Value.(message).Kind == raftpb.MsgApp {
			messages++
		}
		return false
	}
	for range 100 {
		before, began := len(w.order), w.sim.Now()
		w.sim.Ask(at, (*list).propose)
		w.await("a commit", func() bool { return len(w.lists[at].words) > before })
		longest = max(longest, w.sim.Now()-began)
		w.run(gap)
	}
	return messages, longest
}

// rested returns a world whose followers have forwarded requests a while ago.
func rested(t *testing.T, seed uint64, o options) *world {
	w := newWorld(t, seed, o)
	w.converge(w.ids...)
	w.work(time.Second)
	w.run(time.Second)
	return w
}

func TestRareEntriesTakeOneMessageToEachFollower(t *testing.T) {
	w := rested(t, 1, options{nodes: 3, sync: fast, delay: fast})
	if got, _ := w.oneByOne(w.leader(), 2*pause); got < 190 || got > 210 {
		t.Errorf("got %d messages for 100 entries, want about 200", got)
	}
}

func TestLateFollowerGetsBatchesAndStandsIn(t *testing.T) {
	for seed := range seeds(6, 50) {
		w := rested(t, seed, options{nodes: 3, sync: fast, delay: fast})
		leader := w.leader()
		if messages, longest := w.oneByOne(leader, 0); messages > 130 || longest > pause/4 {
			t.Errorf("seed %d: got %d messages and %v, want about 100 and no pause", seed, messages, longest)
		}
		w.crash((leader+replica.ID(seed%2))%3 + 1)
		began := w.sim.Now()
		if _, longest := w.oneByOne(leader, 0); longest > pause+10*fast || w.sim.Now()-began > pause+400*fast {
			t.Errorf("seed %d: after a crash, the entries took %v and the longest %v, want at most one pause", seed, w.sim.Now()-began, longest)
		}
	}
}

func TestLateFollowerDoesNotWaitForItsOwnEntries(t *testing.T) {
	w := rested(t, 1, options{nodes: 3, sync: fast, delay: fast})
	for _, id := range w.ids {
		w.oneByOne(w.leader(), 0)
		if _, longest := w.oneByOne(id, 0); longest > pause/2 {
			t.Errorf("an entry of %v took %v, want no pause", id, longest)
		}
	}
}

func TestLateLearnerLearnsOfItsRemoval(t *testing.T) {
	w := newWorld(t, 1, options{nodes: 3, joiners: 1, sync: fast, delay: fast})
	w.change(Member{ID: 4, Role: Learner})
	w.converge(w.ids...)
	w.run(time.Second)
	w.oneByOne(w.leader(), 0)
	w.sim.Ask(w.leader(), func(l *list) { _ = l.log.Change(Member{ID: 4, Role: Removed}) })
	w.await("the removal", func() bool { return w.lists[4].status.Role == Removed })
}

func TestHeldEntriesKeepTheOrderUnderAllFaults(t *testing.T) {
	faults := replica.Faults{Loss: 0.02, Repetition: 0.02, Reordering: 0.02, Crashes: 6, PowerLosses: 1, Cuts: 4}
	for seed := range seeds(2, 12) {
		w := newWorld(t, seed, options{nodes: 3 + int(seed%3), faults: faults, sync: fast, delay: fast})
		for w.sim.Now() < 5*time.Second {
			w.run(w.upTo(50 * time.Millisecond))
			for range 8 {
				w.sim.Ask(w.leader(), (*list).propose)
				w.run(3 * fast)
			}
		}
		w.converge(w.ids...)
	}
}
