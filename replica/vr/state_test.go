package vr

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/sim"
)

// The majority needs n3, which is behind. Most pieces are lost, so the transfer outlasts views.
func TestTransferOutlastsViewChanges(t *testing.T) {
	for seed := range fulltest.Count(3, 50) {
		w := sim.New(system(inPieces), sim.Config{Seed: uint64(seed)})
		load(w)
		w.Crash(3)
		var views []uint64 // of n3 while pieces travel
		pieces := 0
		w.Drop = func(_ replica.ID, m replica.Message) bool {
			if !strings.HasPrefix(fmt.Sprint(m.Value), "Piece") {
				return false
			}
			pieces++
			views = append(views, w.Root(3).(*Log).view)
			return pieces%97 != 0
		}

		const returned = 3 * time.Second
		w.After(returned, func() {
			w.Crash(replica.ID(1 + seed%2))
			w.Start(3)
		})
		err := w.RunUntil(5*time.Minute, func() bool { return current(w.History(), returned) })

		if views = slices.Compact(views); err != nil || len(views) < 3 {
			t.Fatalf("seed %d: got %v after a transfer in the views %v, want new entries, and at least three views", seed, err, views)
		}
	}
}

// The entries after the snapshot may be committed, and this node may be the only witness in a majority.
func TestSnapshotDuringAViewChangeKeepsLaterEntries(t *testing.T) {
	w := sim.New(system(inPieces), sim.Config{})
	if err := w.Run(0); err != nil {
		t.Fatal(err)
	}
	l := w.Root(3).(*Log)
	l.entries = [][]byte{{1}, {2}, {3}}

	l.receiveSnapshot(1, message{View: 2, Index: 2}, []byte{0})

	if l.view != 2 || l.Leader() != 0 || l.applied != 2 || l.last() != 3 || l.after(2)[0][0] != 3 {
		t.Errorf("got %+v, want a change to view 2, with the snapshot at 2 and entry 3", l.state)
	}
}

// The leader answers twice in one view: with its entries, and later with a snapshot, which arrives first.
func TestStateThatEndsBeforeTheSnapshotIsIgnored(t *testing.T) {
	w := sim.New(system(inPieces), sim.Config{})
	if err := w.Run(0); err != nil {
		t.Fatal(err)
	}
	l := w.Root(3).(*Log)
	l.entries = [][]byte{{1}, {2}, {3}}
	l.receiveSnapshot(2, message{View: 2, Index: 2}, []byte{0})

	l.receive(2, message{Kind: newState, View: 2, Entries: [][]byte{{1}}})

	if l.Leader() != 0 || l.commit != 2 || l.last() != 3 {
		t.Errorf("got %+v, want a view change that goes on, with the snapshot at 2 and entry 3", l.state)
	}
}

// crashLeaders restarts the leader again and again during the storm.
func crashLeaders(w *world, storm time.Duration) {
	w.Every(400*time.Millisecond, func() {
		for i := range w.History().Up {
			id := replica.ID(i + 1)
			if l, up := w.Root(id).(*Log); up && l.leading() && w.Now() < storm {
				w.Crash(id)
				w.After(time.Millisecond, func() { w.Start(id) })
			}
		}
	})
}

// A snapshot overtakes an answer only if the leader compacts, and a whole transfer ends, while the
// answer is late. So each entry causes a snapshot, most messages have a late copy, and views are short.
func TestLateMessagesAndPiecesKeepOneOrderAcrossViewChanges(t *testing.T) {
	const storm = 5 * time.Second
	for _, config := range []sim.Config{
		{Nodes: 3, Storm: storm, Faults: replica.Faults{Crashes: 15, Repetition: 0.7, Reordering: 0.6}},
		{Nodes: 5, Storm: storm, Faults: replica.Faults{Crashes: 4, Cuts: 2, Loss: 0.05, Repetition: 0.8, Reordering: 0.1}},
	} {
		s := sim.Scenario[time.Duration, applied]{Config: config, System: systemWith(inPieces, 1), Calm: 3 * time.Second}
		s.Prepare = func(w *world) {
			load(w)
			crashLeaders(w, storm)
			w.Check = func(h replica.History[applied]) error {
				if h.Quiet && !current(h, w.Now()-500*time.Millisecond) {
					return errors.New("a node is behind after the calm")
				}
				return nil
			}
		}

		if err := s.Search(fulltest.Count(20, 300)); err != nil {
			t.Errorf("%+v: %v", config, err)
		}
	}
}
