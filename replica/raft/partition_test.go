package raft

// These tests cut single directions of links, and demand progress while the cut lasts.

import (
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/holdfast-io/holdfast/replica"
)

// cuts has the directions, from and to, in which all messages are lost.
type cuts map[[2]replica.ID]bool

// cutsOf returns the directions that the bits of a number select.
func cutsOf(ids []replica.ID, bits uint64) cuts {
	c := cuts{}
	for _, from := range ids {
		for _, to := range ids {
			if from == to {
				continue
			}
			if bits&1 == 1 {
				c[[2]replica.ID{from, to}] = true
			}
			bits >>= 1
		}
	}
	return c
}

func (c cuts) drops(from replica.ID, m replica.Message) bool { return c[[2]replica.ID{from, m.To}] }

// leavesMajority reports whether most of the nodes all reach each other.
func (c cuts) leavesMajority(ids []replica.ID) bool {
	for set := range 1 << len(ids) {
		group := slices.DeleteFunc(slices.Clone(ids), func(id replica.ID) bool { return set>>(id-1)&1 == 0 })
		connected := len(group) > len(ids)/2
		for ends := range c {
			connected = connected && (!slices.Contains(group, ends[0]) || !slices.Contains(group, ends[1]))
		}
		if connected {
			return true
		}
	}
	return false
}

func (w *world) newestTerm() (term uint64) {
	for _, l := range w.lists {
		term = max(term, l.status.Term)
	}
	return term
}

// workThrough checks that entries are committed soon after a cut, under a leader that then stays.
func (w *world) workThrough(c cuts) {
	w.Helper()
	w.converge(w.ids...)
	w.sim.Drop = c.drops
	w.work(4 * time.Second)
	term := w.newestTerm()
	for range 3 {
		before := len(w.order)
		w.work(time.Second)
		if c.leavesMajority(w.ids) && (len(w.order) == before || w.newestTerm() != term) {
			w.Fatalf("cuts %v: got %d words in a second and term %d, want some and term %d", c, len(w.order)-before, w.newestTerm(), term)
		}
	}
	w.sim.Drop = nil
	w.converge(w.ids...)
}

func TestThreeNodesWorkDuringEveryPartitionThatLeavesAMajority(t *testing.T) {
	for seed := range seeds(64, 640) {
		w := newWorld(t, seed/64, options{nodes: 3})
		w.workThrough(cutsOf(w.ids, seed%64))
	}
}

func TestFiveNodesWorkDuringRandomPartitionsThatLeaveAMajority(t *testing.T) {
	for seed := range seeds(10, 200) {
		w := newWorld(t, seed, options{nodes: 5})
		half := w.random.Uint64()
		w.workThrough(cutsOf(w.ids, half&w.random.Uint64()))
	}
}

func TestFlappingLinkMovesNoLeader(t *testing.T) {
	for seed := range seeds(3, 30) {
		w := rested(t, seed, options{nodes: 3})
		leader, term := w.leader(), w.newestTerm()
		for range 10 {
			w.sim.Drop = cutsOf([]replica.ID{leader, leader%3 + 1}, 1+seed%3).drops
			w.work(w.upTo(2 * time.Second))
			w.sim.Drop = nil
			w.work(w.upTo(time.Second))
		}
		if got := w.newestTerm(); got != term {
			t.Errorf("seed %d: got term %d, want %d", seed, got, term)
		}
	}
}

// The follower has lost the entries, and then gets all heartbeats of its absence, as from a socket's buffer.
func TestFollowerThatReturnsGetsItsEntriesAboutOnce(t *testing.T) {
	const missed = snapshotEntries / 2
	w := rested(t, 1, options{nodes: 3})
	leader := w.leader()
	absent := leader%3 + 1
	var heartbeats []message
	w.sim.Drop = func(_ replica.ID, m replica.Message) bool {
		if sent := m.Value.(message); m.To == absent && sent.Kind == raftpb.MsgHeartbeat {
			heartbeats = append(heartbeats, sent)
		}
		return m.To == absent
	}
	for range missed {
		w.sim.Ask(leader, (*list).propose)
		w.run(2 * time.Second)
	}
	entries := 0
	w.sim.Drop = func(_ replica.ID, m replica.Message) bool {
		entries += len(m.Value.(message).Entries)
		return false
	}
	for _, m := range heartbeats {
		w.sim.Ask(absent, func(l *list) { l.log.receive(leader, m) })
		w.run(fast)
	}
	w.await("the follower", func() bool { return len(w.lists[absent].words) == len(w.order) })
	if entries > 3*missed {
		t.Errorf("the leader has sent %d entries, want about %d", entries, missed)
	}
}

func TestProposalOutlastsAHandOverThatFails(t *testing.T) {
	w := rested(t, 1, options{nodes: 3})
	leader, before := w.leader(), len(w.order)
	w.isolate(leader%3 + 1)
	w.sim.Ask(leader, func(l *list) {
		l.propose()
		l.log.HandOverTo(leader%3 + 1)
	})
	w.await("the proposal", func() bool { return len(w.order) > before })
}
