package gossip

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/crdt"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/sim"
)

type set = Gossip[crdt.GSet, *crdt.GSet]

// inPieces returns a set whose whole value never fits in a message.
func inPieces() replica.System[string, struct{}] {
	return replica.NewSystem(func(c *replica.Context, _ func(struct{})) *set {
		g := New(c, 50*time.Millisecond, func(*crdt.GSet) {})
		g.pieces.MessageBytesMax, g.pieces.PieceBytes = 0, 4
		return g
	}, func(g *set, element string) {
		g.Update(func(s *crdt.GSet) *crdt.GSet { return s.Add(element) })
	})
}

// All deltas are lost, so only whole values can bring the nodes together.
func TestValuesInPiecesConvergeOverALossyLink(t *testing.T) {
	const nodes, elements = 3, 30
	faults := replica.Faults{Loss: 0.2, Repetition: 0.1, Reordering: 0.1}
	for seed := range fulltest.Count(10, 300) {
		w := sim.New(inPieces(), sim.Config{Seed: uint64(seed), Nodes: nodes, Faults: faults, Storm: time.Hour})
		pieces := 0
		w.Drop = func(_ replica.ID, m replica.Message) bool {
			if strings.HasPrefix(fmt.Sprint(m.Value), "Piece") {
				pieces++
			}
			plain, ok := m.Value.(message)
			return ok && plain.Value != nil
		}

		for i := range elements {
			w.Ask(replica.ID(i%nodes+1), fmt.Sprint("element ", i))
		}
		err := w.RunUntil(time.Minute, func() bool {
			for id := range replica.ID(nodes) {
				if g, up := w.Root(id + 1).(*set); !up || g.Value().Len() != elements {
					return false
				}
			}
			return true
		})

		if err != nil || pieces == 0 {
			t.Fatalf("seed %d: got %v after %d pieces, want all elements on each node, by pieces", seed, err, pieces)
		}
	}
}
