package postgres

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// TestOldOwnerDeletesNoFrames lets an old owner trim, and waits until its garbage is old enough
// to be deleted. The frames belong to the next owner.
func TestOldOwnerDeletesNoFrames(t *testing.T) {
	address := newURLInEachRun(t)
	var clock clock
	old := join(t, address, clock.set)
	if err := old.acquire(); err != nil {
		t.Fatal(err)
	}
	for n := range uint64(5) {
		if err := old.append(n); err != nil {
			t.Fatal(err)
		}
	}
	next := join(t, address, clock.set)
	if err := next.acquire(); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := old.log.Trim(4); !errors.Is(err, host.ErrFenced) {
			t.Errorf("trim of an old owner: got %v, want ErrFenced", err)
		}
		clock.pass()
	}
	check(t, next.log, old)
	if err := next.log.Trim(4); err != nil {
		t.Fatal(err)
	}
	clock.pass()
	if err := next.log.Trim(4); err != nil {
		t.Fatal(err)
	}
	for f, err := range next.log.Frames(1) {
		if err != nil || f.Number < 4 {
			t.Fatalf("after the owner trimmed: got frame %d, %v, want frames 4 and 5", f.Number, err)
		}
	}
}

// clock is the clock of nodes, which a test advances.
type clock struct{ ahead atomic.Int64 }

func (c *clock) set(config *Config) {
	config.sweepEvery = time.Hour
	config.Now = func() time.Time { return time.Now().Add(time.Duration(c.ahead.Load())) }
}

// pass makes all garbage old enough.
func (c *clock) pass() { c.ahead.Add(int64(garbageAge)) }

// checkpoint writes two slices.
func (w *writer) checkpoint(t *testing.T) []host.Published {
	t.Helper()
	s, err := w.group().Create(0)
	must(t, err)
	must(t, errors.Join(s.Write(make([]byte, w.padding)), s.Write(nil), s.Sync()))
	index := msg.Index(w.last.Number)
	return []host.Published{{Checkpoint: host.Checkpoint{Start: index, End: index, Frame: w.last.Number}, Writer: s}}
}

func (w *writer) load(c host.Checkpoint) error {
	for _, err := range w.group().Slices(c) {
		if err != nil {
			return err
		}
	}
	return nil
}

// TestTablesDoNotGrowWithTheAgeOfALog runs VACUUM where autovacuum would. The server is its own,
// because the transactions of other tests would keep deleted rows.
func TestTablesDoNotGrowWithTheAgeOfALog(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	var clock clock
	w := own(t, database.ForTest(t, "autovacuum=off").URL(), clock.set)
	w.padding = 8 << 10
	const rounds, frames = 6, deletedAtOnce + 10
	for range rounds {
		for range frames {
			must(t, w.append(0))
		}
		must(t, w.group().Publish(w.checkpoint(t)))
		must(t, w.log.Trim(w.last.Number))
		clock.pass()
		must(t, w.group().sweep())
		if frames, slices := w.number(t, `SELECT count(*) FROM frame`), w.number(t, `SELECT count(*) FROM slice`); frames != 1 || slices != 2 {
			t.Fatalf("got %d frames and %d slices, want 1 and 2", frames, slices)
		}
		w.run(t, `VACUUM frame`)
	}
	if got, round := w.number(t, `SELECT pg_total_relation_size('frame')`), frames*w.padding; got > 2*round {
		t.Errorf("the frames take %d bytes after %d rounds of %d, want at most two rounds", got, rounds, round)
	}
}

func TestIdleOwnerDeletesTheGarbageOfEarlierOwnersButNotItsOwnWork(t *testing.T) {
	address := newURL(t)
	old := own(t, address)
	must(t, old.append(1))
	must(t, old.group().Publish(old.checkpoint(t)))
	old.checkpoint(t)
	must(t, errors.Join(old.log.Trim(2), old.group().Close()))
	var clock clock
	next := own(t, address, clock.set, func(c *Config) { c.sweepEvery = 10 * time.Millisecond })
	unfinished := next.checkpoint(t)
	clock.pass()
	livetest.Eventually(t, "only the garbage is deleted", func() bool {
		return next.number(t, `SELECT min(number) FROM frame`) == 2 && next.number(t, `SELECT count(*) FROM slice`) == 4
	})
	must(t, next.group().Publish(unfinished))
}

func TestFollowerLoadsAReplacedCheckpointUntilItIsDeleted(t *testing.T) {
	address := newURLInEachRun(t)
	var clock clock
	owner := own(t, address, clock.set)
	must(t, owner.group().Publish(owner.checkpoint(t)))
	follower := join(t, address)
	listed, err := follower.group().Current()
	must(t, errors.Join(err, owner.append(1)))
	must(t, owner.group().Publish(owner.checkpoint(t)))
	must(t, owner.group().sweep())
	must(t, follower.load(listed[0]))
	clock.pass()
	must(t, owner.group().sweep())
	if err := follower.load(listed[0]); !errors.Is(err, host.ErrTrimmed) {
		t.Errorf("got %v, want ErrTrimmed", err)
	}
}

func TestCheckpointWithoutItsLastSliceIsNeitherLoadedNorPublished(t *testing.T) {
	w := own(t, newURLInEachRun(t))
	first, second := w.checkpoint(t), w.checkpoint(t)
	must(t, w.group().Publish(first))
	w.run(t, `DELETE FROM slice WHERE n = 1`)
	if err := w.load(first[0].Checkpoint); !errors.Is(err, host.ErrCorrupt) {
		t.Errorf("load: got %v, want ErrCorrupt", err)
	}
	if err := w.group().Publish(second); err == nil {
		t.Error("publish: got no error")
	}
}
