//go:build integration

package server

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a failover that has lost commits is reported at each node, and one that has not is not. Method: two nodes run on
// a real primary with a standby.

type failoverRig struct {
	t                *testing.T
	primary, standby *database.Server
	config           Config
	nodes            []*runningServer
	log              livetest.Buffer
}

func newFailoverRig(t *testing.T) *failoverRig {
	fulltest.Slow(t, "starts a real database with a standby")
	t.Parallel()
	r := &failoverRig{t: t, primary: database.ForTest(t)}
	var err error
	r.standby, err = r.primary.NewStandby(t.Context())
	r.must(err)
	t.Cleanup(func() { _ = r.standby.Remove() })
	both := "postgres://holdfast@" + hostOf(t, r.primary) + "," + hostOf(t, r.standby) + "/postgres"
	r.config = Config{Cluster: both, Partitions: 4, Groups: 2, Logger: slog.New(slog.NewTextHandler(&r.log, nil))}
	return r
}

// startNodeOf starts a node of a cluster, and waits for as long as a busy machine may need.
func startNodeOf(t *testing.T, c Config) *runningServer {
	t.Helper()
	n := startServer(t, c)
	livetest.Eventually(t, "the node serves or has ended", func() bool { return phase(n.gate.phase.Load()) != phaseStarting })
	return n.waitReady()
}

func hostOf(t *testing.T, db *database.Server) string {
	t.Helper()
	u, err := url.Parse(db.URL())
	if err != nil {
		t.Fatal(err)
	}
	return u.Host
}

// holdsIn reports whether a query returns true.
func holdsIn(t *testing.T, db *database.Server, sql string) (holds bool) {
	conn, err := pgx.Connect(t.Context(), db.URL())
	if err != nil {
		return false
	}
	err = conn.QueryRow(t.Context(), sql).Scan(&holds)
	return errors.Join(err, conn.Close(t.Context())) == nil && holds
}

func (r *failoverRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *failoverRig) join() *runningServer {
	n := startNodeOf(r.t, r.config)
	r.nodes = append(r.nodes, n)
	return n
}

// awaitFailover waits until each node serves on the new timeline.
func (r *failoverRig) awaitFailover() {
	for _, n := range r.nodes {
		livetest.Eventually(r.t, "the node has joined again", func() bool {
			return n.backend.(*clusterBackend).joined.Load().Directory().Timeline == 2 && n.gate.Ready() == nil
		})
	}
}

func (r *runningServer) clusterStatus() (status answer.Cluster) {
	r.t.Helper()
	if _, text := r.ask("GET", "/v1/cluster", ""); json.Unmarshal([]byte(text), &status) != nil {
		r.t.Fatalf("got %s, want the status of a cluster", text)
	}
	return status
}

// loseWork lets the standby take over without the commits of a function. It returns the time before those.
func (r *failoverRig) loseWork(work func()) time.Time {
	r.standby.Kill()
	stopped := time.Now()
	work()
	r.primary.Kill()
	r.must(errors.Join(r.standby.Start(r.t.Context()), r.standby.Promote()))
	r.awaitFailover()
	return stopped
}

func TestFailoverThatLosesCommitsIsReportedAtEachNode(t *testing.T) {
	r := newFailoverRig(t)
	began := time.Now()
	first := r.join()
	first.count("a", 1)
	livetest.Eventually(t, "the standby has a beat", func() bool { return holdsIn(t, r.standby, `SELECT beat > 0 FROM holdfast.node`) })
	stopped := r.loseWork(func() {
		first.count("lost", 1)
		beat := first.backend.(*clusterBackend).joined.Load().Directory().Nodes[0].Beat
		livetest.Eventually(t, "another beat", func() bool {
			return first.backend.(*clusterBackend).joined.Load().Directory().Nodes[0].Beat > beat+1
		})
	})
	first.count("lost", 1)
	if text := r.log.String(); strings.Count(text, "level=ERROR msg=\"the database has lost acknowledged commits") != 1 {
		t.Errorf("got the log %s, want one error about the loss", text)
	}
	r.join() // it has seen nothing itself
	for _, n := range r.nodes {
		loss := n.clusterStatus().LostCommits
		if loss == nil || loss.Since.Before(began) || loss.Since.After(stopped) || loss.NoticedAt.Before(stopped) {
			t.Fatalf("got %+v, want a loss since a time between %v and %v", loss, began, stopped)
		}
		n.shows("/metrics", "\nholdfast_cluster_commits_lost 1\n")
		n.awaitAnswer("/v1/overview", `"lost_commits":{"since":`)
	}
	endAll(t, r.nodes...)
}

func TestNodeThatTheStandbyNeverKnewReportsItsLostFrames(t *testing.T) {
	r := newFailoverRig(t)
	earlier := startNodeOf(t, r.config)
	earlier.count("a", 1)
	endAll(t, earlier)
	livetest.Eventually(t, "the standby has the cluster", func() bool {
		return holdsIn(t, r.standby, `SELECT EXISTS (SELECT FROM holdfast.frame) AND NOT EXISTS (SELECT FROM holdfast.node)`)
	})
	r.loseWork(func() { r.join().count("a", 2) })
	if loss := r.nodes[0].clusterStatus().LostCommits; loss == nil || !loss.Since.IsZero() {
		t.Errorf("got %+v, want a loss since an unknown time", loss)
	}
	endAll(t, r.nodes...)
}

func TestFailoverToASynchronousStandbyReportsNoLoss(t *testing.T) {
	r := newFailoverRig(t)
	r.must(r.primary.WaitForStandby(t.Context()))
	livetest.Eventually(t, "the standby is synchronous", func() bool {
		return holdsIn(t, r.primary, `SELECT sync_state = 'sync' FROM pg_stat_replication`)
	})
	holdsIn(t, r.primary, `CHECKPOINT`) // the process that makes commits wait has read the setting then
	r.join()
	r.join().count("a", 1)
	r.primary.Kill()
	r.must(r.standby.Promote())
	r.awaitFailover()
	r.nodes[0].count("a", 2)
	for _, n := range r.nodes {
		if loss := n.clusterStatus().LostCommits; loss != nil {
			t.Errorf("got the loss %+v, want none", loss)
		}
		n.shows("/metrics", "\nholdfast_cluster_commits_lost 0\n")
	}
	if text := r.log.String(); strings.Contains(text, "has lost") {
		t.Errorf("got the log %s, want no loss", text)
	}
	endAll(t, r.nodes...)
}
