//go:build integration

package postgres

// Goal: a new process stays outside a dump of a running cluster, and outside nothing else. Method: pg_dump copies real
// servers. The tests with whole processes, pg_upgrade and a logical replica are in crashtest/baddays.

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// waiter is a new process that waits outside a cluster.
type waiter struct {
	looks  chan error
	joined chan *Cluster
}

func startWaiter(t *testing.T, url string) *waiter {
	t.Helper()
	w := &waiter{looks: make(chan error), joined: make(chan *Cluster, 1)}
	ctx, cancel := context.WithCancel(t.Context())
	opened := start(func() error {
		c, err := Open(ctx, Config{URL: url, Logger: quiet, Waits: func(reason error) {
			select {
			case w.looks <- reason:
			default:
			}
		}})
		w.joined <- c
		if err != nil {
			return err
		}
		<-ctx.Done()
		return c.Close()
	})
	t.Cleanup(func() {
		cancel()
		<-opened
	})
	w.wantWait(t)
	return w
}

// wantWait waits for a whole look at the database.
func (w *waiter) wantWait(t *testing.T) {
	t.Helper()
	for range 2 {
		select {
		case reason := <-w.looks:
			if text := reason.Error(); !strings.Contains(text, "cluster mark-restored") || !strings.Contains(text, "cluster mark-moved") {
				t.Fatalf("got the reason %q, want both commands", text)
			}
		case c := <-w.joined:
			t.Fatalf("the wait has ended, and the node has joined: %v", c != nil)
		}
	}
}

func (w *waiter) wantJoin(t *testing.T) *Cluster {
	t.Helper()
	c := <-w.joined
	if c == nil {
		t.Fatal("the node has failed to join")
	}
	return c
}

func siteAt(t *testing.T, url string) *Site {
	t.Helper()
	s, err := OpenSite(t.Context(), url)
	must(t, err)
	t.Cleanup(s.Close)
	return s
}

func dumpOf(t *testing.T, db *database.Server) string {
	t.Helper()
	text, err := db.Dump(schemaDefault)
	must(t, err)
	return string(text)
}

func TestNewProcessWaitsAtADumpOfARunningClusterUntilItIsMarked(t *testing.T) {
	old, copied := twoSystems(t, 1)
	beat(t, own(t, old.URL()).cluster)

	t.Run("as moved", func(t *testing.T) {
		must(t, old.CopyTo(copied))
		before := dumpOf(t, copied)
		w := startWaiter(t, copied.URL())
		if dumpOf(t, copied) != before {
			t.Error("the waiting process has changed the database")
		}

		must(t, siteAt(t, copied.URL()).MarkMoved(t.Context()))

		if at := w.wantJoin(t).RestoredAt(); !at.IsZero() {
			t.Errorf("got a restore at %v, want none", at)
		}
	})

	// The command removes the nodes of the dump before it can store its mark.
	t.Run("as restored", func(t *testing.T) {
		must(t, old.CopyTo(copied))
		w, site := startWaiter(t, copied.URL()), siteAt(t, copied.URL())
		hosts, err := site.Hosts(t.Context())
		must(t, errors.Join(err, hosts[0].Close()))
		w.wantWait(t)

		want, err := site.MarkRestored(t.Context())
		must(t, err)

		if got := w.wantJoin(t).RestoredAt(); !got.Equal(want) {
			t.Errorf("got a restore at %v, want %v", got, want)
		}
	})
}

func TestDumpOnTheSameServerIsACopyToo(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	db := database.ForTest(t)
	original := own(t, db.URL())
	beat(t, original.cluster)
	dump := dumpOf(t, db)

	execute(t, db.URL(), `CREATE DATABASE staging`)
	staging := strings.TrimSuffix(db.URL(), "postgres") + "staging"
	execute(t, staging, dump)
	wantRefusal(t, Config{URL: staging}, errOtherHome.Error())

	// Here the node of the original has a session in the same database.
	execute(t, db.URL(), strings.ReplaceAll(dump, " holdfast", " beside"))
	wantRefusal(t, Config{URL: db.URL() + "?schema=beside"}, errOtherHome.Error())

	beat(t, join(t, db.URL()).cluster)
	must(t, errors.Join(original.cluster.Close(), original.group().Close()))
	execute(t, db.URL(), `DROP SCHEMA holdfast CASCADE;`+dump)
	wantRefusal(t, Config{URL: db.URL()}, errOtherHome.Error())
}

func TestNewProcessWaitsOnlyOnEvidenceOfACopy(t *testing.T) {
	old, next := twoSystems(t, 1)
	original := own(t, old.URL())
	beat(t, original.cluster)
	execute(t, next.URL(), `CREATE ROLE plain LOGIN; REVOKE EXECUTE ON FUNCTION pg_control_system FROM PUBLIC`)

	for name, c := range map[string]struct {
		change, query string
		want          error
	}{
		"running cluster":    {want: errOtherHome},
		"unfinished restore": {change: `CREATE TABLE bare (LIKE program); DROP TABLE program; ALTER TABLE bare RENAME TO program`, want: errUnloaded},
		"stopped cluster":    {change: `DELETE FROM node`},
		"release 0.9.0":      {change: `DELETE FROM program WHERE starts_with(version, '\home ')`},
		"unreadable home":    {change: `GRANT ALL ON SCHEMA holdfast TO plain; GRANT ALL ON ALL TABLES IN SCHEMA holdfast TO plain`, query: "?user=plain"},
	} {
		t.Run(name, func(t *testing.T) {
			must(t, old.CopyTo(next))
			execute(t, next.URL(), c.change)

			node, err := Open(t.Context(), Config{URL: next.URL() + c.query, Logger: quiet})

			if !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
			if err == nil {
				beat(t, node)
				must(t, node.Close())
			}
		})
	}

	t.Run("a node of release 0.9.0 has followed", func(t *testing.T) {
		must(t, old.CopyTo(next))
		w := startWaiter(t, next.URL())

		_, err := connectTo(t, next.URL()).Exec(t.Context(), `SELECT pg_advisory_lock($1)`, lockKey(original.cluster.Self()))
		must(t, err)

		w.wantJoin(t)
	})
}

func TestNodeThatFollowsItsDatabaseBringsTheHome(t *testing.T) {
	old, next := twoSystems(t, 1)
	p, url := newProxy(t, old.URL())
	running := own(t, url)
	beat(t, running.cluster)
	must(t, old.CopyTo(next))
	wantRefusal(t, Config{URL: next.URL()}, errOtherHome.Error())

	leadTo(t, p, next)
	awaitBeat(t, running.cluster, isServed)
	execute(t, next.URL(), `UPDATE node SET lock = 0`) // as after a crash, no row has a session

	beat(t, join(t, next.URL()).cluster)
}

func TestNewProcessJoinsAPromotedStandbyWithoutARunningNode(t *testing.T) {
	fulltest.Slow(t, "starts a real database with a standby")
	t.Parallel()
	primary := database.ForTest(t)
	first := own(t, primary.URL())
	beat(t, first.cluster)
	standby := newStandby(t, primary)
	primary.Kill()
	must(t, standby.Promote())

	next := join(t, standby.URL())

	if d := beat(t, next.cluster); len(d.Nodes) != 2 || !next.cluster.RestoredAt().IsZero() {
		t.Errorf("got %+v and a restore at %v, want both rows and no restore", d, next.cluster.RestoredAt())
	}
	check(t, next.log, first)
}

func TestMarkMovedNeedsACluster(t *testing.T) {
	if err := siteAt(t, newURL(t)).MarkMoved(t.Context()); !errors.Is(err, host.ErrIncompatible) {
		t.Errorf("got %v, want ErrIncompatible", err)
	}
}

// The guide lists the catalogs that a role needs, and pg_index is not among them.
func TestRoleThatCannotReadTheCatalogOfIndexesJoinsAfterTablesAreRewritten(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	db := database.ForTest(t)
	execute(t, db.URL(), `CREATE ROLE plain LOGIN; CREATE SCHEMA holdfast AUTHORIZATION plain; REVOKE SELECT ON pg_index FROM PUBLIC`)
	url := db.URL() + "?user=plain"
	beat(t, join(t, url).cluster)

	for _, rewrite := range []string{`VACUUM FULL cluster, node, program`, `CLUSTER program USING program_pkey`, `REINDEX TABLE CONCURRENTLY node`} {
		execute(t, db.URL(), rewrite)
		execute(t, db.URL(), `UPDATE node SET lock = 0`) // as after a crash, no row has a session
		beat(t, join(t, url).cluster)
	}
}
