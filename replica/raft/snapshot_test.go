package raft

// Most of these tests lower the size of a message, so that each snapshot travels in many pieces.

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/sim"
)

const (
	pieceBytes = 64
	padding    = 128 * pieceBytes
)

// pad gives each snapshot other bytes, also two of one index, so that a mixture of them shows.
func (w *world) pad(words string) []byte {
	w.snapshots++
	return append(bytes.Repeat([]byte{byte(w.snapshots)}, w.padding), words...)
}

func (l *list) unpad(state []byte) string {
	pad := state[:l.world.padding]
	l.context.Check(len(pad) == 0 || bytes.Count(pad, pad[:1]) == len(pad), "the state has pieces of several snapshots")
	return string(state[len(pad):])
}

// traffic has the messages of transfers.
type traffic struct {
	pieces  int
	offered map[string]bool // the offers of different snapshots
}

func (w *world) watchTransfers() *traffic {
	seen := &traffic{offered: map[string]bool{}}
	w.sim.Drop = func(from replica.ID, m replica.Message) bool {
		if text := fmt.Sprint(m.Value); strings.HasPrefix(text, "Piece") {
			seen.pieces++
		} else if strings.HasPrefix(text, "Offer") {
			seen.offered[from.String()+text] = true
		}
		return false
	}
	return seen
}

// leaveBehind stops a follower until it needs a snapshot, and runs until its transfer has begun.
func (w *world) leaveBehind() (replica.ID, *traffic) {
	w.Helper()
	behind := w.leader()%3 + 1
	w.crash(behind)
	w.workUntil("three snapshots", func() bool { return len(w.order) > 3*snapshotEntries })

	seen := w.watchTransfers()
	w.restart(behind)
	w.await("a part of the snapshot", func() bool { return seen.pieces > 32 })
	return behind, seen
}

func TestPiecesKeepTheOrderUnderAllFaults(t *testing.T) {
	faults := replica.Faults{Loss: 0.1, Repetition: 0.1, Reordering: 0.1, Crashes: 6, PowerLosses: 1, Cuts: 4, Skew: 0.5}
	pieces := 0
	for seed := range seeds(6, 200) {
		w := newWorld(t, seed, options{nodes: 3 + int(seed%3), faults: faults, sync: 10 * time.Millisecond, padding: padding / 4})
		seen := w.watchTransfers()
		w.work(5 * time.Second)
		w.converge(w.ids...)
		pieces += seen.pieces
	}
	if pieces == 0 {
		t.Error("no snapshot has travelled in pieces")
	}
}

func TestMembersJoinByPiecesOverALossyLink(t *testing.T) {
	for seed := range seeds(3, 50) {
		w := newWorld(t, seed, options{nodes: 3, joiners: 2, loss: 0.1, padding: padding})
		w.refusals = int(seed % 2)
		w.change(Member{ID: 4, Role: Voter})
		w.change(Member{ID: 5, Role: Voter})
		w.converge(w.ids...)
	}
}

func TestTransferOutlastsItsLeader(t *testing.T) {
	for seed := range seeds(4, 50) {
		w := newWorld(t, seed, options{nodes: 3, loss: 0.05, padding: padding})
		behind, _ := w.leaveBehind()
		old := w.leader()
		other := 6 - old - behind

		if seed%2 == 0 {
			w.crash(old)
		} else {
			w.sim.Ask(old, func(l *list) { l.log.HandOverTo(other) })
		}

		w.converge(behind, other)
	}
}

func TestTransferOutlastsARestartOfItsReceiver(t *testing.T) {
	for seed := range seeds(2, 30) {
		w := newWorld(t, seed, options{nodes: 3, loss: 0.05, padding: padding})
		behind, _ := w.leaveBehind()

		w.crash(behind)
		w.restart(behind)

		w.converge(w.ids...)
	}
}

// The leader compacts every 10 ms, at the same index and at later ones. list.unpad checks the bytes.
func TestTransferKeepsItsSnapshotThroughCompactions(t *testing.T) {
	for seed := range seeds(2, 30) {
		w := newWorld(t, seed, options{nodes: 3, delay: 20 * time.Millisecond, padding: padding})
		behind, seen := w.leaveBehind()
		leader := w.leader()

		w.sim.Every(10*time.Millisecond, func() { w.sim.Ask(leader, func(l *list) { l.log.Compact() }) })
		w.workUntil("the follower", func() bool { return len(w.lists[behind].words) == len(w.order) })

		if len(seen.offered) != 1 {
			t.Errorf("seed %d: got the offers %v, want one", seed, seen.offered)
		}
	}
}

func TestMemberCatchesUpAfterATransferOfSeveralIntervals(t *testing.T) {
	for seed := range seeds(3, 50) {
		w := newWorld(t, seed, options{nodes: 3, delay: 100 * time.Millisecond, padding: 2 * padding})
		behind, seen := w.leaveBehind()
		before, restores := len(w.order), w.lists[behind].restores

		w.workUntil("the snapshot", func() bool { return w.lists[behind].restores > restores })
		if during := len(w.order) - before; during < 3*snapshotEntries {
			t.Fatalf("seed %d: got %d entries during the transfer, want three intervals", seed, during)
		}
		w.workUntil("the follower", func() bool { return len(w.lists[behind].words)+snapshotEntries > len(w.order) })
		w.work(3 * time.Second)

		if len(seen.offered) != 1 {
			t.Errorf("seed %d: got the offers %v, want one", seed, seen.offered)
		}
		leader := w.lists[w.leader()].log
		if kept := leader.applied + 1 - leader.storage.first(); kept > 2*snapshotEntries {
			t.Errorf("seed %d: the leader still keeps %d entries, want at most two intervals", seed, kept)
		}
	}
}

// A node of release 0.8.0 drops all messages of a transfer. The other node answers offers, and gets no piece.
func TestMemberThatTakesNoPiecesLeavesTheOthersWorking(t *testing.T) {
	for _, lost := range []string{"Offer", "Piece"} {
		w := newWorld(t, 1, options{nodes: 3, padding: padding})
		behind, _ := w.leaveBehind()
		leader, term := w.lists[w.leader()].log, w.newestTerm()
		w.crash(behind)
		w.sim.Drop = func(_ replica.ID, m replica.Message) bool { return strings.HasPrefix(fmt.Sprint(m.Value), lost) }
		w.restart(behind)

		for range 20 {
			before := len(w.order)
			w.work(time.Second)
			kept := int(leader.applied + 1 - leader.storage.first())
			keptMax := backlogFactor*leader.storage.stateBytes/entryCostBytes + 2*snapshotEntries
			if len(w.order) == before || w.newestTerm() != term || kept > keptMax {
				t.Fatalf("without %s: got %d words, term %d and %d kept entries; want some, %d and at most %d",
					lost, len(w.order)-before, w.newestTerm(), kept, term, keptMax)
			}
		}

		w.sim.Drop = nil
		w.converge(w.ids...)
	}
}

func TestOnlyTheDefaultIntervalGrowsWithTheSnapshot(t *testing.T) {
	const entryBytes = 1 << 20
	for _, c := range []struct {
		name       string
		config     Config
		stateBytes int
		want       int // entries between two snapshots
	}{
		{"a state just below 32 MiB", Config{}, 32<<20 - 1, 16},
		{"a state of 32 MiB", Config{}, 32 << 20, 32},
		{"a set size", Config{SnapshotBytes: 3 * entryBytes}, 32 << 20, 3},
		{"a set number", Config{SnapshotEntries: 4}, 32 << 20, 4},
	} {
		state, entry := make([]byte, c.stateBytes), make([]byte, entryBytes)
		applied := 0
		var taken []int
		c.config.Apply = func(uint64, []byte) { applied++ }
		c.config.Restore = func([]byte) {}
		c.config.Snapshot = func() []byte {
			taken = append(taken, applied)
			return state
		}
		system := replica.NewSystem(func(context *replica.Context, _ func(struct{})) *Log { return New(context, c.config) },
			func(l *Log, data []byte) { l.Propose(data) })
		w := sim.New(system, sim.Config{Nodes: 1, Seed: 1})
		w.Every(20*time.Millisecond, func() { w.Ask(1, entry) })

		if err := w.RunUntil(time.Minute, func() bool { return len(taken) == 2 }); err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}

		if got := taken[1] - taken[0]; got != c.want {
			t.Errorf("%s: got a snapshot after %d entries, want %d", c.name, got, c.want)
		}
	}
}
