//go:build integration

package postgres

import (
	"crypto/rand"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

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
			w.last = w.next(0)
			_, _ = rand.Read(w.last.Payload) // zeros would be compressed to nearly nothing
			must(t, w.log.Append(new(w.last)))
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

func TestTrimmingBesideAnOldSnapshotReadsFewIndexEntries(t *testing.T) {
	const earlier, later, entriesMax = 5000, 1000, 8
	d := newTenant(t)
	w := own(t, d.url)
	w.run(t, fmt.Sprintf(`INSERT INTO frame SELECT 0, n, 1, n, 1, '', '', '' FROM generate_series(2, %d) n`, earlier+later))
	_, err := connectTo(t, d.url+"user=holdfast").Exec(t.Context(), `BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM holdfast.cluster`)
	must(t, err)

	// trim returns the number of entries that all statements so far have read.
	trim := func(before int) int {
		w.run(t, fmt.Sprint(`UPDATE log_group SET oldest = `, before))
		must(t, w.group().deleteFrames(earlier+later)) // the first call stops below its argument
		w.cluster.pool.Reset()                         // a session reports its statistics when it ends
		livetest.Eventually(t, "the statistics have all deletions", func() bool {
			return d.text(t, `SELECT count(*) FROM pg_stat_activity WHERE usename = 'NAME' AND query LIKE '%gone%'`) == "0" &&
				d.text(t, `SELECT n_tup_del FROM pg_stat_user_tables WHERE relname = 'frame'`) == fmt.Sprint(before-1)
		})
		return w.number(t, `SELECT pg_stat_get_tuples_returned('frame_pkey'::regclass)`)
	}
	first := trim(earlier)
	entries := trim(earlier+later) - first

	t.Logf("%d index entries for %d frames", entries, later)
	if entries < later || entries > entriesMax*later {
		t.Errorf("want 1 to %d entries for each frame", entriesMax)
	}
}

// An earlier owner, or a statement that has timed out, may be deleting the same rows. An erasure must not take the few
// that are left to its own statement for the last ones.
func TestPurgeGoesOnAfterRowsThatAnotherSessionHasDeleted(t *testing.T) {
	const rows = 3 * deletedAtOnce
	for table, c := range map[string]struct{ fill, first string }{
		"frame": {`INSERT INTO frame SELECT 0, n, 1, n, 1, '', '', '' FROM generate_series(2, %d) n`, `number = 2`},
		"slice": {`INSERT INTO slice SELECT 0, 1, 7, n, '' FROM generate_series(1, %d) n`, `n = 1`},
	} {
		t.Run(table, func(t *testing.T) {
			d := newTenant(t)
			w := own(t, d.url)
			w.run(t, fmt.Sprintf(c.fill, rows))
			w.run(t, fmt.Sprint(`UPDATE log_group SET oldest = `, rows+1))
			w.group().oldest = rows + 1
			other := connectTo(t, d.url+"user=holdfast")
			_, err := other.Exec(t.Context(), `BEGIN; DELETE FROM holdfast.`+table+` WHERE `+c.first)
			must(t, err)

			purged := make(chan error, 1)
			go func() { purged <- w.group().Purge(t.Context(), rows+1) }()
			livetest.Eventually(t, "the purge waits for the other session", func() bool {
				return w.number(t, `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'`) > 0
			})
			_, err = other.Exec(t.Context(), `COMMIT`)
			must(t, errors.Join(err, <-purged))

			if left := w.number(t, `SELECT count(*) FROM `+table); left != 0 {
				t.Errorf("got %d rows after the purge, want none", left)
			}
		})
	}
}
