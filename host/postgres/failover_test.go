//go:build integration

package postgres

import (
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// TestAppendIsConfirmedOnlyIfTheStandbyHasTheFrame stops the synchronous standby of a server,
// which then stores a frame that its standby lacks. PostgreSQL confirms the frame after the
// request is cancelled, and shows it after a restart. Then the standby takes over.
func TestAppendIsConfirmedOnlyIfTheStandbyHasTheFrame(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	w, both, err := appendWithoutStandby(t)
	if !errors.Is(err, host.ErrDead) {
		t.Fatalf("append: got %v, want ErrDead", err)
	}
	next := own(t, both)
	check(t, next.log, w, next)
}

// TestFailoverEndsEveryNode has a node whose own frames are all at the standby. It may still have
// got a message from a lost frame of another log group.
func TestFailoverEndsEveryNode(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	primary := database.ForTest(t)
	w := own(t, primary.URL())
	standby := newStandby(t, primary)
	both := urlOf(address(t, primary), address(t, standby))
	w.cluster.target, _ = parse(both)
	primary.Kill()
	must(t, standby.Promote())
	if err := w.append(1); !errors.Is(err, host.ErrDead) {
		t.Fatalf("append: got %v, want ErrDead", err)
	}
	if _, err := w.cluster.Beat(t.Context()); !errors.Is(err, host.ErrDead) {
		t.Errorf("beat: got %v, want ErrDead", err)
	}
	if err := w.group().repeat(w.cluster.Leave); !errors.Is(err, host.ErrDead) {
		t.Errorf("statement of the pool: got %v, want ErrDead", err)
	}
	must(t, w.cluster.Close())

	must(t, primary.Start(t.Context())) // by mistake
	next := join(t, both, func(c *Config) { c.Lineage = w.cluster.Lineage() })
	if d := beat(t, next.cluster); d.Timeline != 2 || len(d.Nodes) != 1 || d.Groups[0] != (host.Ownership{Epoch: 1}) {
		t.Errorf("got %+v, want timeline 2, one node, and a free group without a crash", d)
	}
	standby.Kill()
	livetest.Eventually(t, "the node refuses the old primary", func() bool {
		_, err := next.cluster.Beat(t.Context())
		return err != nil && strings.Contains(err.Error(), "replaced primary")
	})
	wantRefusal(t, Config{URL: both, Lineage: next.cluster.Lineage()}, "replaced primary")
}

// TestControlFileHasTheTimelineOfAPromotedServer asks before and after its first checkpoint, which
// takes long because a table is not written yet.
func TestControlFileHasTheTimelineOfAPromotedServer(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	primary := database.ForTest(t, "fsync=off")
	admin := connectTo(t, primary.URL())
	standby := newStandby(t, primary)
	_, err := admin.Exec(t.Context(), `CREATE ROLE plain LOGIN; REVOKE EXECUTE ON FUNCTION pg_walfile_name FROM PUBLIC;
		CREATE TABLE dirty AS SELECT generate_series(1, 20000)`)
	must(t, err)
	wantTimeline := func(s *database.Server, want int64) {
		t.Helper()
		if got, err := (postgreSQL{}).origin(t.Context(), connectTo(t, s.URL()+"?user=plain")); got.timeline != want || err != nil {
			t.Errorf("got timeline %d and %v, want %d", got.timeline, err, want)
		}
	}
	wantTimeline(primary, 1)
	admin = connectTo(t, standby.URL())
	livetest.Eventually(t, "the standby has the table", func() bool {
		_, err := admin.Exec(t.Context(), `SELECT FROM dirty LIMIT 1`)
		return err == nil
	})
	must(t, standby.Promote())
	wantTimeline(standby, 2)
	_, err = admin.Exec(t.Context(), `CHECKPOINT`)
	must(t, err)
	wantTimeline(standby, 2)
}

func TestOlderCopyWithTheSameTimelineEndsANode(t *testing.T) {
	w := own(t, newURL(t))
	beat(t, w.cluster)
	w.run(t, `UPDATE node SET beat = 0`)
	w.cluster.writers.closeIdle()
	if err := w.append(1); !errors.Is(err, host.ErrDead) {
		t.Errorf("got %v, want ErrDead", err)
	}
}

// TestSilentServersDoNotHideThePrimary lists more of them than could be asked one after the
// other in the time for an answer.
func TestSilentServersDoNotHideThePrimary(t *testing.T) {
	t.Parallel()
	_, query, _ := strings.Cut(newURL(t), "?")
	var servers []string
	for range 3 {
		l := livetest.Listen(t)
		servers = append(servers, l.Addr().String())
	}
	beat(t, join(t, urlOf(append(servers, address(t, server))...)+"?"+query).cluster)
}
