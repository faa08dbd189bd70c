package vr

import (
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
