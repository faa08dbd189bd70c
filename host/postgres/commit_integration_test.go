//go:build integration

package postgres

import (
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestLockedLogGroupDelaysOnlyItsList(t *testing.T) {
	for end, want := range map[string]error{"COMMIT": host.ErrFenced, "ROLLBACK": nil} {
		all := ownThree(t, newURL(t))
		holder, err := all[0].cluster.connect(t.Context())
		must(t, err)
		defer holder.hangUp()
		_, err = holder.Exec(t.Context(), `BEGIN; SET idle_in_transaction_session_timeout = 0; UPDATE log_group SET epoch = 2 WHERE id = 1`)
		must(t, err)
		if all[0].group().TryAll(nextOf(all)) {
			t.Error("TryAll has reported true")
		}
		locked := start(func() error { return appendAll(all[:2]...) })
		awaitLock(t, all[2], 1)
		must(t, appendAll(all[2]))
		_, err = holder.Exec(t.Context(), end)
		must(t, err)
		if err := <-locked; !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", end, err, want)
		}
		wantThird(t, all[0], map[string]int{"COMMIT": 1, "ROLLBACK": 3}[end])
	}
}

func awaitLock(t *testing.T, w *writer, statements int) {
	t.Helper()
	livetest.Eventually(t, "statements wait for a lock", func() bool {
		return w.number(t, `SELECT count(*) FROM pg_locks WHERE NOT granted`) >= statements
	})
}

func TestEachListResolvesASharedCommitWithoutAnAnswer(t *testing.T) {
	p, address := newProxy(t, newURL(t))
	all := ownThree(t, address)
	for _, disturb := range []func(){p.loseAnswer, p.cut} {
		if disturb(); all[0].group().TryAll(nextOf(all)) {
			t.Fatal("TryAll has reported true")
		}
		must(t, appendAll(all[:2]...))
		p.cut()
		must(t, appendAll(all[2]))
	}
	for _, w := range all {
		check(t, w.log, w)
	}
}

// TestListWaitsForItsAttemptThatIsStillRunning stops TryAll before its commit, and cuts its connection.
func TestListWaitsForItsAttemptThatIsStillRunning(t *testing.T) {
	database := newURL(t)
	p, address := newProxy(t, database)
	all, other := ownThree(t, address), join(t, database, func(c *Config) { c.Partitions, c.Groups = 3, 3 })
	other.blockInserts(t)
	holder, err := other.cluster.connect(t.Context())
	must(t, err)
	defer holder.hangUp()
	_, err = holder.Exec(t.Context(), `SELECT pg_advisory_lock(1)`)
	must(t, err)
	appended := start(func() error {
		if all[0].group().TryAll(nextOf(all)) {
			return errors.New("TryAll has reported true")
		}
		return appendAll(all...)
	})
	awaitLock(t, other, 1)
	p.cut()
	awaitLock(t, other, 2)
	holder.hangUp()
	must(t, <-appended)
	wantThird(t, other, 3)
}

func TestClosedLogGroupStopsItsListButNoOther(t *testing.T) {
	for closed := range 2 {
		all := ownThree(t, newURL(t))
		free := all[2].onInsert(t, `RAISE disk_full`)
		appended := start(func() error { return appendAll(all[:2]...) })
		livetest.Eventually(t, "the list waits for space", func() bool { return all[2].log.Room() != nil })
		must(t, all[closed].group().Close())
		if err := <-appended; !errors.Is(err, host.ErrPoisoned) {
			t.Errorf("closed log group %d: got %v, want ErrPoisoned", closed, err)
		}
		free()
		must(t, appendAll(all[2]))
		check(t, all[2].log, all[2])
	}
}
