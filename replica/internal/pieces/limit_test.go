package pieces

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/sim"
)

func newLimitedNode(c *replica.Context, deliver func(struct{})) *node {
	n := newNode(c, deliver)
	n.config.Limited = true
	return n
}

// The liar rewinds at each offer, and confirms all pieces but the last without waiting for them.
func TestLiarGetsAWindowInATickAndABoundedTotal(t *testing.T) {
	const count = 10 * window
	const total = repeatsMax * (count + window)
	w := beginWith(t, newLimitedNode, sim.Config{}, count*testBytes)
	w.Cut(1)
	answer := func(r receipt) { w.inject(1, packet[string]{Name: Name{Index: 1}, Receipt: &r}) }

	for tick := 1; w.node(1).Sending(2); tick++ {
		answer(receipt{Sent: new(uint64(w.pieces))})
		for next := uint64(window); next < count; next += window {
			answer(receipt{Next: next})
		}
		if w.pieces > tick*window || w.pieces > total || tick > total {
			t.Fatalf("got %d pieces and no end in tick %d, want at most %d in each, and %d in all", w.pieces, tick, window, total)
		}
		w.run(heartbeat)
	}

	if w.pieces < count {
		t.Errorf("got the end after %d pieces, want at least %d", w.pieces, count)
	}
}

func TestReceiptsWithoutNewsDoNotKeepATransfer(t *testing.T) {
	w := begin(t, sim.Config{}, 10*window*testBytes)
	w.await(func() bool { return w.pieces > 0 })
	w.Cut(1)

	for range silentTicks + 1 {
		w.inject(1, packet[string]{Name: Name{Index: 1}, Receipt: &receipt{}})
		w.run(heartbeat)
	}

	if w.node(1).Sending(2) {
		t.Error("got a transfer that goes on, want its end")
	}
}

func TestLimitedTransferKeepsItsFullRate(t *testing.T) {
	const windows = 20
	w := beginWith(t, newLimitedNode, sim.Config{}, windows*window*testBytes)

	w.wantState()

	if w.pieces != windows*window || w.Now() > (windows+1)*heartbeat {
		t.Errorf("got %d pieces in %v, want each once, and a window in each tick", w.pieces, w.Now())
	}
}

func TestLimitedTransferSurvivesLossAndARestart(t *testing.T) {
	faults := replica.Faults{Loss: 0.33, Repetition: 0.2, Reordering: 0.2}
	for seed := range fulltest.Count(20, 500) {
		count := 2*window + seed%20*window/4
		w := beginWith(t, newLimitedNode, sim.Config{Seed: uint64(seed), Faults: faults, Storm: time.Hour}, count*testBytes)
		w.await(func() bool {
			in := w.node(2).incoming[1]
			return in != nil && in.next >= uint64(count-window)
		})

		w.Crash(2)
		w.After(heartbeat, func() { w.Start(2) })

		w.wantState()
	}
}
