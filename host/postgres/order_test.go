package postgres

// Goal: each order of an append, the loss of its answer, and an acquire keeps the log whole.
// Method: a trigger stops the append before its commit, while the test holds a lock.

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// onInsert runs a statement after each new frame, until the result is called.
func (w *writer) onInsert(t *testing.T, statement string) (remove func()) {
	t.Helper()
	const function = `CREATE OR REPLACE FUNCTION disturb() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN %s; RETURN NULL; END';`
	w.run(t, fmt.Sprintf(function, statement)+`CREATE TRIGGER disturb AFTER INSERT ON frame FOR EACH ROW EXECUTE FUNCTION disturb()`)
	return func() { w.run(t, fmt.Sprintf(function, "NULL")) }
}

// blockInserts makes each insert of a frame wait for the advisory lock 1.
func (w *writer) blockInserts(t *testing.T) {
	t.Helper()
	// The cancel request of a broken connection must not end the append: it may come too late.
	// It arrives as two signals, and the second may interrupt the handler of the first.
	const ignoringCancels = `LOOP BEGIN %s; EXIT; EXCEPTION WHEN query_canceled THEN END; END LOOP`
	w.onInsert(t, fmt.Sprintf(ignoringCancels, fmt.Sprintf(ignoringCancels, `PERFORM pg_advisory_xact_lock(1)`)))
}

func TestEachOrderOfCommitLostAnswerAndAcquireKeepsTheLogWhole(t *testing.T) {
	for _, order := range []string{
		"acquire commit", "acquire abort", "cut commit acquire", "cut abort acquire",
		"cut acquire commit", "cut acquire abort", "acquire cut commit", "acquire cut abort", "commit cut acquire", "abort cut acquire",
	} {
		t.Run(order, func(t *testing.T) { runOrder(t, strings.Fields(order)) })
	}
}

func runOrder(t *testing.T, steps []string) {
	patient := func(c *Config) { c.answerTimeout = time.Minute }
	database := newURL(t)
	p, address := newProxy(t, database)
	old := own(t, address, patient)
	next := join(t, database, patient)
	next.blockInserts(t)
	holder, err := next.cluster.connect(t.Context())
	must(t, err)
	defer holder.hangUp()
	_, err = holder.Exec(t.Context(), `SELECT pg_advisory_lock(1)`)
	must(t, err)
	waiting, process := 0, old.cluster.writers.idle[0].PgConn().PID()
	oneMoreWaits := func() {
		waiting++
		livetest.Eventually(t, "one more statement waits for a lock", func() bool {
			return holder.IsClosed() || next.number(t, `SELECT count(*) FROM pg_locks WHERE NOT granted`) >= waiting
		})
	}
	appended := start(func() error { return old.append(1) })
	oneMoreWaits()
	var acquired <-chan error
	for _, step := range steps {
		switch step {
		case "acquire":
			acquired = start(next.acquire)
		case "cut":
			p.cut()
		case "abort":
			next.run(t, fmt.Sprintf(`SELECT pg_terminate_backend(%d)`, process))
			fallthrough
		case "commit":
			holder.hangUp()
		}
		oneMoreWaits()
	}
	must(t, <-acquired)
	err = <-appended
	if stored := next.last.Number == 2; stored && err != nil || !stored && !errors.Is(err, host.ErrFenced) {
		t.Errorf("append returned %v, and the next owner begins after frame %d", err, next.last.Number)
	}
	must(t, next.append(2))
	check(t, next.log, old, next)
}

func TestAcquireSucceedsAfterALostAnswer(t *testing.T) {
	p, address := newProxy(t, newURLInEachRun(t))
	w := own(t, address) // the statement is prepared now
	p.loseAnswer()
	must(t, w.acquire())
	must(t, w.append(1))
	check(t, w.log, w)
}

func TestAppendNoticesThatTheFrameBeforeItIsGone(t *testing.T) {
	w := own(t, newURLInEachRun(t))
	must(t, w.append(1))
	w.run(t, `DELETE FROM frame WHERE number = 2`)
	if err := w.append(2); !errors.Is(err, host.ErrRewound) {
		t.Errorf("got %v, want ErrRewound", err)
	}
}
