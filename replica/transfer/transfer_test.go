package transfer

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/sim"
)

// shelf is the storage of a source. A liar has other bytes on it.
type shelf struct {
	Storage
	data []byte
}

func (s shelf) Size(Blob) int64                         { return int64(len(s.data)) }
func (s shelf) Read(_ Blob, offset int64, n int) []byte { return s.data[offset:][:n] }

// system returns nodes of which n1 fetches so many chunks after each start. Node n2 has them, n3
// has wrong ones, and n4 has none.
func system(chunks int, sources ...replica.ID) replica.System[func(*Transfer), Blob] {
	data := make([]byte, chunks*chunkBytes-100)
	rand.NewChaCha8([32]byte{}).Read(data)
	blob, shelves := Of(data), map[replica.ID][]byte{2: data, 3: make([]byte, len(data))}
	return replica.NewSystem(func(c *replica.Context, deliver func(Blob)) *Transfer {
		if c.Self() != 1 {
			return New(c, shelf{data: shelves[c.Self()]}, deliver)
		}
		stored := NewStored(c.In("blobs"))
		own := stored.Put([]byte("own"))
		t := New(c, stored, func(b Blob) {
			c.Check(bytes.Equal(stored.Bytes(b), data) && string(stored.Bytes(own)) == "own", "the storage has wrong bytes")
			deliver(b)
		})
		t.Fetch(blob, sources...)
		return t
	}, func(t *Transfer, f func(*Transfer)) { f(t) })
}

func TestBlobArrivesDespiteFaultsAndLiars(t *testing.T) {
	s := sim.Scenario[func(*Transfer), Blob]{
		Config: sim.Config{Nodes: 4, Faults: replica.Faults{Crashes: 8, Cuts: 2, Loss: 0.3, Repetition: 0.2, Reordering: 0.2}},
		System: system(credits+2, 3, 4, 2),
		Check: func(h replica.History[Blob]) error {
			if done := len(h.Delivered[0]) - slices.Max(append([]int{0}, h.Restarts[0]...)); done > 1 || h.Quiet && done == 0 {
				return fmt.Errorf("done %d times since the last start, want once", done)
			}
			return nil
		},
	}
	if err := s.Search(fulltest.Count(5, 60)); err != nil {
		t.Error(err)
	}
}

func TestCrashInTheMiddleCostsAtMostTheCredits(t *testing.T) {
	const chunks = 5 * credits
	w, sent := sim.New(system(chunks, 2), sim.Config{}), 0
	w.Drop = func(from replica.ID, _ replica.Message) bool {
		if from == 2 {
			if sent++; sent == 3*credits {
				w.Crash(1)
				w.After(time.Second, func() { w.Start(1) })
			}
		}
		return false
	}
	if err := w.RunUntil(2*time.Second, func() bool { return len(w.History().Delivered[0]) > 0 }); err != nil || sent <= chunks || sent > chunks+credits {
		t.Errorf("sent %d chunks, %v, want %d and 1 to %d again", sent, err, chunks, credits)
	}
}

func TestMissingBlobsDoNotBlockOthers(t *testing.T) {
	w := sim.New(system(1, 4, 2), sim.Config{Nodes: 4})
	w.Ask(1, func(transfer *Transfer) {
		for i := 1; i <= fetchesMax; i++ {
			if got := transfer.Fetch(Blob{Bytes: int64(i)}, 2); got != (i < fetchesMax) {
				t.Errorf("fetch %d: got %t", i, got)
			}
		}
		for i := 2; i < fetchesMax; i++ {
			transfer.Cancel(Blob{Bytes: int64(i)})
		}
	})
	if err := w.RunUntil(3*time.Second, func() bool { return len(w.History().Delivered[0]) > 0 }); err != nil {
		t.Error(err)
	}
}
