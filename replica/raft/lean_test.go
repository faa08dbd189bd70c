package raft

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

// wantLean checks that nodes keep no snapshot and few entries.
func (w *world) wantLean(ids ...replica.ID) {
	w.Helper()
	for _, id := range ids {
		l := w.lists[id].log
		kept := l.applied + 1 - l.storage.first()
		if kept > 6 || l.storage.snapshot.State != nil || l.lean.offer != nil {
			w.Errorf("%v keeps %d entries, %d bytes of its snapshot, and an offer: %t; want at most 6 entries", id, kept, len(l.storage.snapshot.State), l.lean.offer != nil)
		}
	}
}

func TestLeanLogFreesItsMemoryAfterATransferAndAStart(t *testing.T) {
	for seed := range seeds(3, 30) {
		w := newWorld(t, seed, options{nodes: 3, padding: padding, lean: true})
		w.leaveBehind()
		w.work(3 * time.Second)
		w.converge(w.ids...)
		w.wantLean(w.ids...)

		w.crash(w.ids...)
		w.restart(w.ids...)
		w.work(2 * time.Second)
		w.converge(w.ids...)
		w.wantLean(w.ids...)
	}
}

func TestIdleLeaderFreesItsOffer(t *testing.T) {
	w := newWorld(t, 1, options{nodes: 3, padding: padding, lean: true})
	behind, _ := w.leaveBehind()

	w.run(5 * time.Second)

	if offer := w.lists[w.leader()].log.lean.offer; offer != nil || len(w.lists[behind].words) != len(w.order) {
		t.Errorf("got %d of %d words, and an offer: %t", len(w.lists[behind].words), len(w.order), offer != nil)
	}
}

// The receiver keeps its pieces for longer than the leader would keep its offer. list.unpad checks the bytes.
func TestInterruptedTransferOfAnIdleLeaderGoesOnWithTheSameBytes(t *testing.T) {
	w := newWorld(t, 1, options{nodes: 3, padding: padding, lean: true})
	behind, _ := w.leaveBehind()
	leader, taken := w.lists[w.leader()].log, w.snapshots
	w.isolate(behind)
	leader.pieces.Cancel(behind)
	w.run(3 * time.Second)

	w.heal()
	w.await("the follower", func() bool { return len(w.lists[behind].words) == len(w.order) })

	if w.snapshots != taken {
		t.Errorf("got %d more snapshots, want none", w.snapshots-taken)
	}
}

func TestLeanLeaderKeepsWhatAMemberLacksOnlyForAWhile(t *testing.T) {
	w := newWorld(t, 1, options{nodes: 3, lean: true})
	w.converge(w.ids...)
	leader := w.leader()
	away := leader%3 + 1

	w.isolate(away)
	before := len(w.order)
	w.workUntil("more than the recent entries", func() bool { return len(w.order) >= before+10 })
	w.heal()
	w.converge(w.ids...)
	if restores := w.lists[away].restores; restores > 0 {
		t.Errorf("got %d snapshots after a short absence, want none", restores)
	}

	w.crash(away)
	w.work(3 * time.Second)
	w.wantLean(leader)
}

// A step takes no time in a simulation, so a leader that encodes an offer loses its messages for a while instead.
func TestLeaderKeepsItsTermWhileItEncodesALargeOffer(t *testing.T) {
	const stateBytes, pause = 30 << 20, 800 * time.Millisecond
	for seed := range seeds(4, 40) {
		w := newWorld(t, seed, options{nodes: 3 + 2*int(seed%2), lean: true})
		behind := w.leader()%3 + 1
		w.crash(behind)
		w.workUntil("three snapshots", func() bool { return len(w.order) > 3*snapshotEntries })
		w.run(time.Second)

		pausedUntil := map[replica.ID]time.Duration{}
		w.sim.Drop = func(from replica.ID, _ replica.Message) bool { return w.sim.Now() < pausedUntil[from] }
		for id, l := range w.lists {
			encode := l.log.config.Snapshot
			l.log.storage.stateBytes = stateBytes
			l.log.config.Snapshot = func() []byte {
				pausedUntil[id] = w.sim.Now() + pause
				return encode()
			}
		}
		term := w.newestTerm()
		w.restart(behind)
		w.await("the follower", func() bool { return len(w.lists[behind].words) == len(w.order) })

		if elections := w.newestTerm() - term; elections > 0 {
			t.Errorf("seed %d: got %d elections, want none", seed, elections)
		}

		// The followers wait longer only for that pause.
		w.run(time.Second)
		w.crash(w.leader())
		w.run(time.Second)
		if w.newestTerm() == term {
			t.Errorf("seed %d: got no election after the crash of the leader", seed)
		}
	}
}
