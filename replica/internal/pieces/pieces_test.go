package pieces

// Node 1 sends a state to node 2 in the simulator. The logs' own tests add leaders and load.

import (
	"bytes"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/codec"
	"github.com/holdfast-io/holdfast/replica/live"
	"github.com/holdfast-io/holdfast/replica/sim"
)

const (
	heartbeat = 50 * time.Millisecond
	testBytes = 8 // of a piece
)

type node struct {
	*Link[string]
	unwilling bool
	received  [][]byte
}

func newNode(c *replica.Context, _ func(struct{})) *node {
	n := &node{}
	n.Link = New(c, Config[string]{
		Wants:   func(replica.ID, string, uint64) bool { return !n.unwilling && len(n.received) == 0 },
		Receive: func(_ replica.ID, _ string, state []byte) { n.received = append(n.received, state) },
	})
	n.PieceBytes = testBytes

	var ticker *replica.Timer
	ticker = replica.NewTimer(c, func() {
		ticker.Set(heartbeat)
		n.Tick()
	})
	ticker.Set(heartbeat)
	return n
}

type world struct {
	*sim.World[func(*node), struct{}]
	t      *testing.T
	state  []byte
	pieces int // that were sent
}

// begin starts the transfer of a random state.
func begin(t *testing.T, config sim.Config, size int) *world {
	return beginWith(t, newNode, config, size)
}

func beginWith(t *testing.T, build func(*replica.Context, func(struct{})) *node, config sim.Config, size int) *world {
	config.Nodes = 2
	w := &world{t: t, state: make([]byte, size)}
	w.World = sim.New(replica.NewSystem(build, func(n *node, do func(*node)) { do(n) }), config)
	_, _ = rand.NewChaCha8([32]byte{byte(config.Seed)}).Read(w.state) // never fails
	w.Drop = func(_ replica.ID, m replica.Message) bool {
		if m.Value.(packet[string]).Piece != nil {
			w.pieces++
		}
		return false
	}
	w.Ask(1, func(n *node) { n.Send(2, Name{Index: 1}, "head", w.state) })
	w.run(0)
	return w
}

func (w *world) node(id replica.ID) *node { return w.Root(id).(*node) }

func (w *world) run(d time.Duration) {
	w.t.Helper()
	if err := w.Run(d); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) await(holds func() bool) {
	w.t.Helper()
	if err := w.RunUntil(time.Minute, holds); err != nil {
		w.t.Fatal(err)
	}
}

// inject passes a packet to a node, as if the other one had sent it.
func (w *world) inject(to replica.ID, p packet[string]) {
	w.t.Helper()
	w.Ask(to, func(n *node) { n.receive(3-to, p) })
	w.run(0)
}

func (w *world) wantState() {
	w.t.Helper()
	w.await(func() bool { return !w.node(1).Sending(2) })
	if got := w.node(2).received; len(got) != 1 || !bytes.Equal(got[0], w.state) {
		w.t.Fatalf("got %x, want %x once", got, w.state)
	}
}

func TestStateOfAnySizeArrivesOverALossyLink(t *testing.T) {
	faults := replica.Faults{Loss: 0.2, Repetition: 0.2, Reordering: 0.2}
	for seed := range fulltest.Count(40, 1000) {
		size := seed/3*testBytes + seed%3
		begin(t, sim.Config{Seed: uint64(seed), Faults: faults, Storm: time.Hour}, size).wantState()
	}
}

// A round trip takes several ticks, so the sender repeats its offer although nothing is lost.
func TestSlowLinkGetsFewPiecesTwice(t *testing.T) {
	const count = 20 * window
	w := begin(t, sim.Config{Delay: 6 * heartbeat}, count*testBytes)

	w.wantState()

	if w.pieces > count*5/4 { // the simulator lets offers overtake pieces, unlike TCP
		t.Errorf("got %d pieces, want about %d", w.pieces, count)
	}
}

func TestBothEndsForgetATransferAfterACut(t *testing.T) {
	w := begin(t, sim.Config{}, 10*window*testBytes)
	w.await(func() bool { return w.pieces > 2*window })

	w.Cut(1)
	w.run((silentTicks + 1) * heartbeat)

	if out, in := len(w.node(1).outgoing), len(w.node(2).incoming); out+in > 0 {
		t.Errorf("got %d outgoing and %d incoming transfers, want none", out, in)
	}
}

func TestReceiverEndsATransferThatItNoLongerWants(t *testing.T) {
	w := begin(t, sim.Config{}, 100*window*testBytes)
	w.await(func() bool { return w.pieces > 2*window })

	w.node(2).unwilling = true
	w.run(4 * heartbeat)

	if n := w.node(2); w.node(1).Sending(2) || len(n.incoming)+len(n.received) > 0 {
		t.Errorf("got %d incoming transfers and %d states, want none, and a sender that has stopped", len(n.incoming), len(n.received))
	}
}

func TestReceiverKeepsOnlyPiecesThatBelongToTheOffer(t *testing.T) {
	w := begin(t, sim.Config{}, 0)
	w.Cut(1)
	name, data := Name{Index: 7}, make([]byte, testBytes)
	w.inject(2, packet[string]{Name: name, Offer: &offer[string]{Size: math.MaxUint64}})

	for _, p := range []piece{{window, data}, {math.MaxUint64, data}, {0, data[1:]}, {0, append(data, 0)}, {0, nil}} {
		w.inject(2, packet[string]{Name: name, Piece: &p})
	}
	w.inject(2, packet[string]{Name: Name{Index: 8}, Piece: &piece{0, data}})
	w.inject(2, packet[string]{})

	if got := w.node(2).incoming[1].pieces; len(got) > 0 {
		t.Errorf("got the pieces %v, want none", got)
	}
}

func TestReceiptBeyondTheStateEndsTheTransfer(t *testing.T) {
	for _, next := range []uint64{3, 4, math.MaxUint64/testBytes + 1, math.MaxUint64} {
		w := begin(t, sim.Config{}, 3*testBytes)

		w.inject(1, packet[string]{Name: Name{Index: 1}, Receipt: &receipt{Next: next}})

		if w.node(1).Sending(2) || w.pieces > 0 {
			t.Errorf("after a receipt for %d: got %d pieces, want the end of the transfer", next, w.pieces)
		}
	}
}

func TestRepeatedReceiptsCauseOneWindowInATick(t *testing.T) {
	w := begin(t, sim.Config{}, 10*window*testBytes)

	for sent := range uint64(10 * window) {
		w.inject(1, packet[string]{Name: Name{Index: 1}, Receipt: &receipt{Sent: &sent}})
	}

	if w.pieces != window {
		t.Errorf("got %d pieces, want %d", w.pieces, window)
	}
}

func TestMessageFitsUpToTheLastByteThatALiveNodeSends(t *testing.T) {
	link := begin(t, sim.Config{}, 0).node(1)
	state := make([]byte, live.MessageBytesMax)
	encoded, err := codec.Append(nil, state[:1<<22]) // its length has as many bytes
	if err != nil {
		t.Fatal(err)
	}
	largest := live.MessageBytesMax - (len(encoded) - 1<<22)

	for size, want := range map[int]bool{largest: true, largest + 1: false} {
		if got := link.Fits(state[:size], state[:size]); got != want {
			t.Errorf("%d bytes: got %t, want %t", size, got, want)
		}
	}
}
