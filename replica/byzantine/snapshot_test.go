package byzantine

// Most of these tests lower the size of a message, so that each snapshot travels in pieces.

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/sim"
)

func (r rig) inPieces() rig {
	r.plant = func(l *Log) { l.pieces.MessageBytesMax, l.pieces.PieceBytes = 0, 4 }
	return r
}

// leaveBehind returns a world in which n4 has missed several checkpoints, and is still cut off.
func (r rig) leaveBehind(t *testing.T) (w *world, heal func()) {
	t.Helper()
	w = sim.New(r.system(), sim.Config{Seed: 1, Nodes: r.nodes})
	heal = w.Cut(4)
	for i := range 10 {
		w.After(time.Duration(i)*100*time.Millisecond, func() { w.Ask(2, fmt.Sprint("m", i)) })
	}
	if err := w.Run(2 * time.Second); err != nil || logOf(w, 2).stable.Checkpoint.slot() == 0 {
		t.Fatalf("got %v, want a checkpoint", err)
	}
	return w, heal
}

func TestMembersAreReplacedWithSnapshotsInPieces(t *testing.T) {
	for _, build := range []lie{nil, forger} {
		for _, r := range rigs[:2] {
			for seed := range fulltest.Count(1, 10) {
				if err := r.inPieces().runReplacements(seed, build); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
}

// At first only the liar reaches n4.
func TestWrongPiecesExposeTheirSender(t *testing.T) {
	r := four.inPieces()
	w, heal := r.leaveBehind(t)
	liar := logOf(w, 1)
	liar.stable.Image.State = []byte("m0 m1 forged ")
	w.Drop = func(from replica.ID, m replica.Message) bool { return m.To == 4 && from != 1 }

	heal()
	if err := w.RunUntil(time.Second, func() bool { return len(w.History().Accusations) > 0 }); err != nil {
		t.Fatal(err)
	}
	if got := logOf(w, 4).index; got != 0 {
		t.Fatalf("n4 has got %d entries from the liar, want none", got)
	}

	w.Drop = nil
	w.Fail(w.RunUntil(time.Second, func() bool { return logOf(w, 4).index == logOf(w, 2).index }))
	if err := r.verdict(w); err != nil {
		t.Fatal(err)
	}
}

func TestNodeTakesPiecesOnlyIfSignaturesShowThatItIsBehind(t *testing.T) {
	w, _ := four.leaveBehind(t)
	stable := logOf(w, 2).stable
	forged := clone(stable)
	forged.Checkpoint.Statement.At.Slot++
	paddedCommits := clone(stable)
	paddedCommits.Commits.Signatures[9] = []byte("padding")
	paddedNumbers := clone(stable)
	paddedNumbers.Image.Numbers[9] = 1

	for _, c := range []struct {
		name     string
		from, to replica.ID
		head     snapshotHead
		size     uint64
		want     bool
	}{
		{"a node that is behind", 1, 4, stable.head(0, nil), stateBytesMax, true},
		{"a node that is up to date", 1, 3, stable.head(0, nil), 1, false},
		{"too many bytes", 1, 4, stable.head(0, nil), stateBytesMax + 1, false},
		{"a sender that is no member", 9, 4, stable.head(0, nil), 1, false},
		{"a forged checkpoint", 1, 4, forged.head(0, nil), 1, false},
		{"a forged seal", 1, 4, stable.head(0, []Seal{{Next: Epoch{Number: 1}}}), 1, false},
		{"a seal of a past epoch", 1, 4, stable.head(0, []Seal{{}}), 1, false},
		{"padded commits", 1, 4, paddedCommits.head(0, nil), 1, false},
		{"padded numbers", 1, 4, paddedNumbers.head(0, nil), 1, false},
		{"no snapshot", 1, 4, snapshotHead{}, 1, false},
	} {
		if got := logOf(w, c.to).wantsSnapshot(c.from, c.head, c.size); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}

// n4 asks at each heartbeat, and gets no answer.
func TestLargeSnapshotIsNotRepeatedAtEachHeartbeat(t *testing.T) {
	const pause, duration = 100 * time.Millisecond, 450 * time.Millisecond
	w, heal := four.leaveBehind(t)
	logOf(w, 1).stable.Image.State = make([]byte, pausedBytesPerSecond*pause/time.Second)
	snapshots := 0
	w.Drop = func(from replica.ID, m replica.Message) bool {
		if from == 1 && m.Value.(message).Snapshot != nil {
			snapshots++
		}
		return m.To == 4
	}

	heal()
	err := w.Run(duration)

	// The pause is a time, so it does not depend on the length of a heartbeat.
	if want := int(duration / pause); err != nil || snapshots < want || snapshots > want+1 {
		t.Errorf("got %d snapshots and %v, want %d or one more", snapshots, err, want)
	}
}

// The pause after a snapshot ends while its pieces still travel, so it cannot bound their rate.
func TestPiecesLeaveAtABoundedRate(t *testing.T) {
	const heartbeats, piecesPerHeartbeat = 10, 16
	w, heal := four.inPieces().leaveBehind(t)
	sender := logOf(w, 1)
	sender.stable.Image.State = make([]byte, 1<<16)
	pieces := 0
	w.Drop = func(from replica.ID, m replica.Message) bool {
		if from == 1 && strings.HasPrefix(fmt.Sprint(m.Value), "Piece") {
			pieces++
		}
		return m.To == 4 && from != 1
	}

	heal()
	err := w.Run(heartbeats * sender.config.Heartbeat)

	if err != nil || pieces == 0 || pieces > heartbeats*piecesPerHeartbeat {
		t.Errorf("got %d pieces and %v, want some, and at most %d", pieces, err, heartbeats*piecesPerHeartbeat)
	}
}
