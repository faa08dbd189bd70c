package postgres

// Goal: log groups share a commit, and the trouble of one does not harm the others. Method: the
// test plays a running commit until all frames wait for it.

import (
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// ownThree returns the writers of the three log groups of a node. They have shared one commit.
func ownThree(t *testing.T, address string) []*writer {
	t.Helper()
	first := own(t, address, func(c *Config) {
		c.Partitions, c.Groups, c.gatherTime, c.answerTimeout = 3, 3, time.Hour, time.Hour
	})
	all := []*writer{first}
	for number := uint16(1); number < 3; number++ {
		h, err := first.cluster.Host(t.Context(), number, 0)
		must(t, err)
		t.Cleanup(func() { h.Close() })
		w := &writer{cluster: first.cluster, log: h.Log(), confirmed: map[msg.FrameNumber]uint64{}}
		must(t, errors.Join(w.acquire(), w.append(0)))
		all = append(all, w)
	}
	for _, result := range appendTogether(t, all, func() {}) {
		must(t, <-result)
	}
	return all
}

// appendTogether puts a frame of each writer into one commit, which the first one leads.
func appendTogether(t *testing.T, all []*writer, beforeSending func()) (results []<-chan error) {
	t.Helper()
	q, running := &all[0].cluster.commits, make(chan struct{})
	defer close(running)
	q.sent = running
	for i, w := range all {
		results = append(results, start(func() error { return w.append(uint64(i)) }))
		livetest.Eventually(t, "the frame waits for the commit", func() bool {
			q.mu.Lock()
			defer q.mu.Unlock()
			return q.open != nil && len(q.open.frames.groups) == i+1
		})
	}
	beforeSending()
	return results
}

func TestLogGroupsOfANodeShareACommit(t *testing.T) {
	all := ownThree(t, newURLInEachRun(t))
	if got := all[0].number(t, `SELECT count(DISTINCT xmin::text) FROM frame WHERE number = 2`); got != 1 {
		t.Errorf("got %d transactions for three frames, want 1", got)
	}
	for _, w := range all {
		check(t, w.log, w)
	}
}

func TestRefusedFrameDoesNotHarmTheOthersOfItsCommit(t *testing.T) {
	for _, c := range []struct {
		name, sql string
		want      error
	}{
		{"newer epoch", `UPDATE log_group SET epoch = epoch + 1 WHERE id = 1`, host.ErrFenced},
		{"no owner", `UPDATE log_group SET owner = NULL WHERE id = 1`, host.ErrFenced},
		{"lost frame", `DELETE FROM frame WHERE grp = 1 AND number = 2`, host.ErrRewound},
		{"other frame before", `UPDATE frame SET hash = '' WHERE grp = 1 AND number = 2`, host.ErrConflict},
		{"taken number", `INSERT INTO frame VALUES (1, 3, 1, 0, 0, '', '', '')`, host.ErrConflict},
	} {
		t.Run(c.name, func(t *testing.T) {
			all := ownThree(t, newURL(t))
			results := appendTogether(t, all, func() { all[0].run(t, c.sql) })
			if err := <-results[1]; !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
			for _, i := range []int{0, 2} {
				must(t, <-results[i])
				check(t, all[i].log, all[i])
			}
		})
	}
}

func TestLockedLogGroupDoesNotDelayTheOthersOfItsCommit(t *testing.T) {
	for end, want := range map[string]error{"COMMIT": host.ErrFenced, "ROLLBACK": nil} {
		all := ownThree(t, newURL(t))
		holder, err := all[0].cluster.connect(t.Context())
		must(t, err)
		defer holder.hangUp()
		_, err = holder.Exec(t.Context(), `BEGIN; SET idle_in_transaction_session_timeout = 0; UPDATE log_group SET epoch = 2 WHERE id = 0`)
		must(t, err)
		results := appendTogether(t, all, func() {})
		livetest.Eventually(t, "the other frames are stored", func() bool { return len(results[1])+len(results[2]) == 2 })
		_, err = holder.Exec(t.Context(), end)
		must(t, errors.Join(err, <-results[1], <-results[2]))
		if err := <-results[0]; !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", end, err, want)
		}
	}
}

func TestEachLogGroupResolvesASharedCommitWithoutAnAnswer(t *testing.T) {
	p, address := newProxy(t, newURL(t))
	all := ownThree(t, address)
	for _, disturb := range []func(){p.loseAnswer, p.cut} {
		for _, result := range appendTogether(t, all, disturb) {
			must(t, <-result)
		}
	}
	for _, w := range all {
		check(t, w.log, w)
	}
}

func TestClosedLogGroupDoesNotHarmTheOthersOfItsCommit(t *testing.T) {
	for closed := range 2 {
		all := ownThree(t, newURL(t))
		for i, result := range appendTogether(t, all, func() { all[closed].group().Close() }) {
			if err := <-result; i != closed {
				must(t, err)
				check(t, all[i].log, all[i])
			} else if !errors.Is(err, host.ErrPoisoned) {
				t.Errorf("closed log group %d: got %v, want ErrPoisoned", i, err)
			}
		}
	}
}

func TestCommitThatHangsDoesNotStopTheNext(t *testing.T) {
	w := own(t, newURLInEachRun(t))
	w.cluster.commits.sent = make(chan struct{})
	appended := start(func() error { return w.append(1) })
	livetest.Eventually(t, "the frame is stored", func() bool { return len(appended) > 0 })
	must(t, <-appended)
}
