package answers

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/limits"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a table with rows finds the entries that a table without them finds. Method: the same random answers for
// both, while batches are made and written, entries are evicted and pruned, and rows are swept.

// twinTables has a table without rows, and one with them.
type twinTables struct {
	plain, cached *Table
	random        *rand.Rand
	stored, batch map[Key][]byte // batch is nil once it is written
	written       uint64
	index         msg.Index
	used          []Key
}

// differenceOfRows returns the first entry that differs in the history of a seed, or nil.
func differenceOfRows(seed uint64) error {
	l := limits.Limits{Retention: 200 * time.Second}
	w := &twinTables{plain: newTable(l), cached: newTable(l), random: rand.New(rand.NewPCG(seed, 1)), stored: map[Key][]byte{}}
	w.cached.UseRows(true, func(k Key) ([]byte, bool) { return w.stored[k], w.stored[k] != nil }, func(err error) { panic(err) })
	show := func(t *Table, k Key) string {
		if a := t.Lookup(k); a != nil {
			return fmt.Sprintf("%x of record %d", msg.AppendAnswer(nil, &a.Answer), a.Index)
		}
		return "nothing"
	}
	for range 1000 {
		w.put()
		w.tend()
		k := w.used[len(w.used)-1-w.random.IntN(1+w.random.IntN(len(w.used)))>>w.random.IntN(8)]
		if got, want := show(w.cached, k), show(w.plain, k); got != want || w.cached.Len() != w.plain.Len() {
			return fmt.Errorf("seed %d, record %d, key %q: got %s among %d, want %s among %d", seed, w.index, k, got, w.cached.Len(), want, w.plain.Len())
		}
	}
	return nil
}

// put folds a record that completes a pending answer, or has a new one.
func (w *twinTables) put() {
	w.index++
	now, r := msg.Time(w.index)*msg.Time(time.Second), new(msg.Record)
	a := msg.Answer{Invocation: msg.InvocationID{byte(w.index), byte(w.index >> 8)}, Status: msg.StatusCompleted, Submitted: w.random.IntN(3) == 0}
	if a.Submitted || w.random.IntN(3) == 0 {
		a.Status = msg.StatusPending
	}
	switch pending := w.plain.Pending.Front(); {
	case pending != nil && w.random.IntN(3) == 0:
		w.plain.Complete(r, msg.Answer{Invocation: pending.Invocation, Status: msg.StatusCompleted})
	case w.random.IntN(2) == 0:
		w.plain.Remember(r, a, Identity{ID: [16]byte{1 + byte(w.random.IntN(6))}, Number: uint64(w.index)})
	default:
		w.plain.Remember(r, a, Identity{ID: a.Invocation})
	}
	upTo := w.cached.Prunable(now, nil)
	for _, t := range []*Table{w.plain, w.cached} {
		t.Put(r.Answers[0], w.index, now)
		t.Prune(upTo)
		t.Check(w.index)
	}
	w.used = append(w.used, KeyOfDisplaced(&r.Answers[0]), InvocationKey(r.Answers[0].Invocation))
}

// tend evicts entries, and sometimes makes or writes a batch.
func (w *twinTables) tend() {
	for range w.random.IntN(8) {
		w.cached.Evict(w.written)
	}
	switch {
	case w.random.IntN(3) > 0:
	case w.batch == nil:
		w.batch = map[Key][]byte{}
		w.cached.SaveRows(func(k Key, value []byte) { w.batch[k] = value })
	default:
		if isExpired := w.cached.Sweeper(); w.cached.BeginSweep() {
			maps.DeleteFunc(w.stored, func(_ Key, row []byte) bool { return isExpired(row) })
		}
		maps.Copy(w.stored, w.batch)
		w.batch, w.written = nil, w.written+1
		w.cached.Written()
	}
}

func TestTableWithRowsFindsTheSameEntries(t *testing.T) {
	for seed := range uint64(5) {
		if err := differenceOfRows(seed); err != nil {
			t.Fatal(err)
		}
	}
}

// Goal: a repeat is never taken for new because a server has restarted with another retention. Method: replay the records
// of a retention of one second, whose last one prunes the first answer, under several retentions.
func TestReplayUnderAnyRetentionNotesTheDroppedAnswer(t *testing.T) {
	first, second := msg.Time(time.Hour), msg.Time(time.Hour+2*time.Second)
	answerOf := func(key string) []msg.Answer {
		return []msg.Answer{{Idempotency: msg.FingerprintOf(key), Status: msg.StatusCompleted}}
	}

	for retention, want := range map[time.Duration]msg.Time{time.Millisecond: first, time.Second: first, time.Hour: second} {
		table := New(&limits.Limits{Retention: retention})
		table.UseRows(true, func(Key) ([]byte, bool) { return nil, false }, func(err error) { t.Fatal(err) })

		table.Fold(&msg.Record{Index: 1, Time: first, Answers: answerOf("dropped")})
		table.Fold(&msg.Record{Index: 2, Time: second, Answers: answerOf("kept"), Pruned: 1})

		if table.Dropped != want {
			t.Errorf("retention %v: got the time %d of the newest dropped answer, want %d", retention, table.Dropped, want)
		}
	}
}
