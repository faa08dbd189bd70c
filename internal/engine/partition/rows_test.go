package partition

import (
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// frailRows is a store whose reads fail once err is set.
type frailRows struct {
	rows.Memory
	err error
}

func (s *frailRows) Get(key string) ([]byte, bool, error) {
	value, found, _ := s.Memory.Get(key)
	return value, found, s.err
}

// newRowsBench returns a bench with one partition that evicts at every chance.
func newRowsBench(t *testing.T) (*bench, *frailRows) {
	b, store := newBench(t, 1), new(frailRows)
	p := engine.New(engine.Config{Partitions: 1, Kinds: worldKinds, Rows: engine.Rows{Source: store, Budget: rows.Keep(0)}})
	if err := p.Open(); err != nil {
		t.Fatal(err)
	}
	b.loop = New(Config{Buffer: benchBuffer{b}, CheckpointBytes: 1 << 40}, 1, []Recovered{{Engine: p}})
	b.take(b.loop.Recover(b.now, 1, nil))
	return b, store
}

// batchesAroundSync runs an update, and returns the batches before and after its record is durable.
func (b *bench) batchesAroundSync() (before, after []Batch) {
	before = append(before, b.update("one", "[1]").Batches...)
	before = append(before, b.turn(Input{Kind: InputBatches}).Batches...)
	b.sync()
	return before, append(after, b.loop.out.Batches...)
}

func TestBatchIsHeldUntilItsRecordsAreDurable(t *testing.T) {
	b, _ := newRowsBench(t)
	if before, after := b.batchesAroundSync(); len(before) != 0 || len(after) != 1 || after[0].Checkpoint.Start != 1 {
		t.Errorf("got %+v before the sync and %+v after it, want only one of record 1 after it", before, after)
	}
}

// TestFailedReadWithinAStepStopsTheLoop delivers a message early, so that no load is at hand when its turn comes.
func TestFailedReadWithinAStepStopsTheLoop(t *testing.T) {
	b, store := newRowsBench(t)
	_, batches := b.batchesAroundSync()
	batches[0].Write(store, store.Write)
	b.turn(Input{Kind: InputWritten})
	var loads []Load
	for _, n := range []msg.Number{2, 1} {
		m := &msg.Message{ID: msg.MessageID{Number: n}, Kind: msg.MessageSend, Target: msg.Ref{Kind: "ledger", Key: string(rune('0' + n))}, Handler: "append"}
		loads = append(loads, b.turn(b.input(msg.Command{Kind: msg.CommandDeliver, Message: m})).Loads...)
	}
	if len(loads) != 2 {
		t.Fatalf("got %d loads, want one for each message", len(loads))
	}
	for _, l := range loads {
		l.Run()
		b.loop.Push(Input{Kind: InputLoaded, Load: l.Load})
	}
	store.err = host.ErrCorrupt
	if err := b.turn().Failed; !errors.Is(err, host.ErrCorrupt) {
		t.Fatalf("got the failure %v, want that of the store", err)
	}
	if b.turn(b.request("late", "append", "x")); b.waits("late") || b.answers["late"].Err == nil {
		t.Errorf("got %+v, want a refusal", b.answers["late"])
	}
}
