package workflow_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
	"github.com/holdfast-io/holdfast/internal/program/workflow/workflowtest"
)

// Goal: the cost of a run grows with its steps and not with their square, while distant sleepers and erased runs
// leave memory. Method: counts of replays, of runs in the cache, and of the entries that a query reads.

// longJournal is the number of entries from which a sleeper may stay in memory.
const longJournal = 32

// serveSleeper serves a workflow that sleeps again and again, and receives no signal.
func serveSleeper(t *testing.T, sleep time.Duration) *served {
	return serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
		for {
			get(x, in(x, sleep))
		}
	})
}

// startSleeper starts a run, and gives it signals until its journal has some entries.
func startSleeper(e *workflowtest.Engine, key string, entries int) *workflowtest.Instance {
	i := e.Start("w", key, "")
	e.Deliver(i, 1)
	for len(i.Journal) < entries {
		signalOnce(e, i, "")
	}
	return i
}

// signalOnce runs the turn of one signal, and fires no timer.
func signalOnce(e *workflowtest.Engine, i *workflowtest.Instance, body string) {
	e.Signal(i, "note", body)
	e.Deliver(i, 1)
}

func TestSignalsToALongSleeperCostNoReplay(t *testing.T) {
	for _, sleep := range []time.Duration{time.Hour, 30 * 24 * time.Hour} {
		s := serveSleeper(t, sleep)
		e := s.engine()
		i := startSleeper(e, "digest", longJournal)

		before := s.runtime.Stats().Executed
		for range 2000 {
			signalOnce(e, i, "")
		}
		if replays := s.runtime.Stats().Executed - before; replays != 0 || len(i.Journal) != longJournal+2000 {
			t.Errorf("a sleep of %v: got %d replays and %v, want none for 2,000 signals", sleep, replays, i)
		}
	}
}

func TestFewLargeSignalsKeepASleeper(t *testing.T) {
	s := serveSleeper(t, time.Hour)
	e := s.engine()
	i := startSleeper(e, "digest", 1)
	for range 8 {
		signalOnce(e, i, strings.Repeat("x", 64<<10))
	}
	if kept := s.runtime.Stats().Hot; kept != 1 {
		t.Errorf("got %d runs in memory after signals of 512 KiB, want 1", kept)
	}
}

func TestLongLoopStaysInMemoryOnlyThroughShortSleeps(t *testing.T) {
	const rounds = 50
	for sleep, want := range map[time.Duration]uint64{time.Minute: 0, time.Hour: 0, time.Hour + time.Second: rounds, 24 * time.Hour: rounds} {
		s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
			for {
				get(x, activity(x, "poll"))
				get(x, in(x, sleep))
			}
		})
		e := s.engine()
		i := e.Start("w", "poller", "")
		advance := func(entries int) { // a round has two, and ends with the sleep
			for len(i.Journal) < entries && e.Do() {
			}
		}

		advance(longJournal)
		before := s.runtime.Stats().Executed
		advance(longJournal + 2*rounds)

		stats := s.runtime.Stats()
		if replays := stats.Executed - before; replays != want || (stats.Hot == 0) != (want > 0) {
			t.Errorf("sleeps of %v: got %d replays and %d runs in memory, want %d replays", sleep, replays, stats.Hot, want)
		}
	}
}

func TestShortSleeperLeavesMemoryEvenAfterASignal(t *testing.T) {
	s := serveSleeper(t, time.Minute)
	startSleeper(s.engine(), "short", longJournal-1)
	if kept := s.runtime.Stats().Hot; kept != 0 {
		t.Errorf("got %d runs in memory, want none", kept)
	}
}

func TestErasedSleeperLeavesMemoryAndItsNeighbourStays(t *testing.T) {
	s := serveSleeper(t, time.Hour)
	e := s.engine()
	erased := startSleeper(e, "erased", longJournal)
	neighbour := startSleeper(e, "neighbour", longJournal)

	s.runtime.EvictErased(erased.Ref, neighbour.Header.Run)
	before := s.runtime.Stats()
	signalOnce(e, neighbour, "")
	if after := s.runtime.Stats(); before.Hot != 1 || after.Hot != 1 || after.Executed != before.Executed {
		t.Errorf("got %+v and then %+v, want only the neighbour in memory", before, after)
	}
}

func TestTurnThatEndsAfterAnErasureKeepsNoRun(t *testing.T) {
	erase := func() {}
	s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
		for {
			get(x, x.Receive("note"))
			erase()
		}
	})
	e := s.engine()
	i := startSleeper(e, "late", 2)

	// The first turn is under way at the erasure, and the second one begins after it.
	last := i.Header.Run
	erase = func() { s.runtime.EvictErased(i.Ref, last) }
	for turn := range 2 {
		signalOnce(e, i, "")
		erase = func() {}
		if kept := s.runtime.Stats().Hot; kept != 0 {
			t.Errorf("turn %d: got %d runs in memory, want none", turn, kept)
		}
	}

	// The ID can be used again after its retention.
	i.Header = msg.Workflow{}
	startSleeper(e, "late", 2)
	if kept := s.runtime.Stats().Hot; kept != 1 {
		t.Errorf("got %d runs in memory, want the new run of the ID", kept)
	}
}

func TestTurnThatEndsAfterTheStopOfItsServerKeepsNoRun(t *testing.T) {
	stop := func() {}
	s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
		for {
			get(x, x.Receive("note"))
			stop()
		}
	})
	s.runtime.Bound(1 << 20)
	e := s.engine()
	i := startSleeper(e, "late", 2)

	// The first turn is under way at the stop, and the second one begins after it.
	stop = s.runtime.Evict
	for turn := range 2 {
		signalOnce(e, i, "")
		stop = func() {}
		if kept := s.runtime.Stats().Hot; kept != 0 {
			t.Errorf("turn %d: got %d runs in memory, want none", turn, kept)
		}
	}

	s.runtime.Bound(1 << 20)
	signalOnce(e, i, "")
	if kept := s.runtime.Stats().Hot; kept != 1 {
		t.Errorf("got %d runs in memory, want the run under the next server", kept)
	}
}

func TestErasureIsRememberedDuringThousandsOfOthers(t *testing.T) {
	s := serveSleeper(t, time.Hour)
	e := s.engine()
	i := startSleeper(e, "erased", longJournal)
	eraseOthers := func(kind string, count int) {
		for n := range count {
			s.runtime.EvictErased(msg.Ref{Kind: kind, Key: fmt.Sprint(n)}, 1)
		}
	}

	eraseOthers("earlier", 4095)
	s.runtime.EvictErased(i.Ref, i.Header.Run)
	eraseOthers("later", 4096)
	signalOnce(e, i, "")
	if kept := s.runtime.Stats().Hot; kept != 0 {
		t.Errorf("got %d runs in memory, want none", kept)
	}
}

func TestRunsLeaveMemoryWithTheirPartition(t *testing.T) {
	s := serveSleeper(t, time.Second)
	e := s.engine()
	for partition := range msg.Partition(3) {
		turn := e.Next(e.Start("w", fmt.Sprint(partition), ""))
		turn.Partition = partition
		s.Turn(t.Context(), turn)
	}

	for _, c := range []struct {
		partitions []msg.Partition
		left       int
	}{{[]msg.Partition{3}, 3}, {[]msg.Partition{0, 2}, 1}, {[]msg.Partition{1}, 0}} {
		s.runtime.EvictPartitions(c.partitions)
		if kept := s.runtime.Stats().Hot; kept != c.left {
			t.Errorf("after the partitions %v: got %d runs in memory, want %d", c.partitions, kept, c.left)
		}
	}
}

func TestRunIsKeptAgainIfItsErasureWasLostWithThePartition(t *testing.T) {
	s := serveSleeper(t, time.Hour)
	e := s.engine()
	i := startSleeper(e, "spared", longJournal)

	s.runtime.EvictErased(i.Ref, i.Header.Run)
	s.runtime.EvictPartitions([]msg.Partition{0})
	signalOnce(e, i, "")
	if kept := s.runtime.Stats().Hot; kept != 1 {
		t.Errorf("got %d runs in memory, want 1", kept)
	}
}

// countedJournal is a journal that can seek, as that of the engine, and counts the entries that are read.
type countedJournal struct {
	msg.Journal
	read int
}

func (j *countedJournal) Items(field string, yield func(int, []byte) bool) {
	j.ItemsFrom(field, 0, yield)
}

func (j *countedJournal) ItemsFrom(_ string, from int, yield func(int, []byte) bool) {
	for n := from; n < len(j.Journal); n++ {
		j.read++
		if !yield(n, j.Journal[n]) {
			return
		}
	}
}

func TestQueryOfAReplayedRunReadsOneEntry(t *testing.T) {
	s := serveSleeper(t, time.Hour)
	e := s.engine()
	i := startSleeper(e, "digest", 500)
	s.forget(workflow.Config{})

	journal := &countedJournal{Journal: msg.Journal(i.Journal)}
	for range 2 { // the first query replays the run
		journal.read = 0
		query := e.Next(i)
		query.Mode = msg.ModeQuery
		query.State.Fields = journal
		s.Turn(t.Context(), query)
	}
	if replays := s.runtime.Stats().Executed; replays != 1 || journal.read != 1 {
		t.Errorf("got %d replays, and %d entries read by the second query; want 1 of each", replays, journal.read)
	}
}
