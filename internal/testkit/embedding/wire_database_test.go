//go:build integration

package embedding

// Goal: no copy of a cluster's database repeats a payment, and a healthy failover parks no run. Method: a run waits before
// its payment while pg_dump or a standby copies a real database, and gets its signal on both sides.

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

func inCluster(url string, groups int) server.Option {
	return func(c *server.Config) { c.Cluster, c.Partitions, c.Groups = url, groups, groups }
}

// startWaiting starts a run, and returns when it waits for its signal.
func (r *rig) startWaiting(id string) {
	must(job.Submit(r.c, id, id))
	livetest.Eventually(r.t, "the run waits", func() bool { return strings.Contains(r.command("workflow steps job "+id), "awaited") })
}

func (r *rig) pay(id string) {
	is(r.t, next.Submit(r.c, id, ""), nil)
	equal(r.t, must(job.Result(r.c, id)), id)
}

func (r *rig) awaitLog(text string, count int) {
	livetest.Eventually(r.t, "the log has "+text, func() bool { return strings.Count(r.log.String(), text) >= count })
}

// startAtCopy starts a node that waits outside its cluster. The result waits until it serves.
func (r *rig) startAtCopy(b *bank, url string) (awaitReady func()) {
	running := livetest.Start(r.prepare(b.app(wiresOnSignal), inCluster(url, 1), onLoopback).Server)
	r.t.Cleanup(func() { is(r.t, running.Stop(), nil) })
	r.awaitLog("this node waits outside the cluster", 1)
	matches(r.t, r.send("GET /readyz", ""), "^503 .*cluster mark-restored or mark-moved")
	return func() { is(r.t, running.AwaitReady(), nil) }
}

func TestUnmarkedDumpOfAClusterRepeatsNoPayment(t *testing.T) {
	fulltest.Slow(t, "starts two real databases")
	t.Parallel()
	var b bank
	db, copied := database.ForTest(t), database.ForTest(t)
	original := newRig(t).start(b.app(wiresOnSignal), inCluster(db.URL(), 1), onLoopback)
	original.startWaiting("old")
	is(t, db.CopyTo(copied), nil)
	original.pay("old")

	r := newRig(t)
	awaitReady := r.startAtCopy(&b, copied.URL())
	_, problems := command(t, "cluster mark-restored --activate --cluster "+copied.URL())
	equal(t, problems, "")
	awaitReady()

	is(t, next.Submit(r.c, "old", ""), nil)
	r.awaitHeld("old")
	equal(t, b.calls.String(), "old;")
}

func TestClusterThatIsMarkedAsMovedParksNoRun(t *testing.T) {
	fulltest.Slow(t, "starts two real databases")
	t.Parallel()
	var b bank
	db, moved := database.ForTest(t), database.ForTest(t)
	original := newRig(t).start(b.app(wiresOnSignal), inCluster(db.URL(), 1), onLoopback)
	original.startWaiting("old")
	is(t, db.CopyTo(moved), nil)
	original.stop()

	r := newRig(t)
	awaitReady := r.startAtCopy(&b, moved.URL())
	matches(t, fmt.Sprint(command(t, "cluster mark-moved")), "name the database with --cluster")
	matches(t, fmt.Sprint(command(t, "cluster mark-moved --cluster "+moved.URL())), "marked as moved")
	awaitReady()

	r.pay("old")
	equal(t, b.calls.String(), "old;")
}

// failover is a node on a primary with a standby.
type failover struct {
	*rig
	bank
	primary, standby *database.Server
	option           server.Option
}

// newFailover starts runs that wait, and stops the standby when it has them.
func newFailover(t *testing.T, groups int, ids ...string) *failover {
	fulltest.Slow(t, "starts a real database with a standby")
	t.Parallel()
	f := &failover{rig: newRig(t), primary: database.ForTest(t)}
	f.standby = must(f.primary.NewStandby(t.Context()))
	t.Cleanup(func() { f.standby.Remove() })
	_, second, _ := strings.Cut(f.standby.URL(), "@")
	f.option = inCluster(strings.TrimSuffix(f.primary.URL(), "/postgres")+","+second, groups)

	f.start(f.app(wiresOnSignal), f.option, onLoopback)
	for _, id := range ids {
		f.startWaiting(id)
	}
	position := must(f.primary.Column(t.Context(), `SELECT pg_current_wal_flush_lsn()::text`))[0]
	livetest.Eventually(t, "the standby has the runs", func() bool {
		return len(must(f.standby.Column(t.Context(), fmt.Sprintf(`SELECT '' WHERE pg_last_wal_replay_lsn() >= '%s'`, position)))) > 0
	})
	f.standby.Stop()
	return f
}

func (f *failover) promote() {
	f.primary.Kill()
	is(f.t, errors.Join(f.standby.Start(f.t.Context()), f.standby.Promote()), nil)
	f.awaitLog("joined the cluster", 2)
}

func TestFailoverThatLosesAPaymentDoesNotRepeatIt(t *testing.T) {
	f := newFailover(t, 1, "paid", "unpaid")
	f.pay("paid")

	f.promote()

	is(t, next.Submit(f.c, "paid", ""), nil)
	f.awaitHeld("paid")
	matches(t, must(job.Status(f.c, "paid")).Parked, "the database has lost commits")
	f.startWaiting("new")

	// A restart neither forgets the loss, nor counts it again for the run that has begun since.
	f.stop()
	f.start(f.app(wiresOnSignal), f.option, onLoopback)
	f.pay("new")
	is(t, next.Submit(f.c, "unpaid", ""), nil)
	f.awaitHeld("unpaid")
	is(t, job.Resume(f.c, "unpaid"), nil)
	equal(t, must(job.Result(f.c, "unpaid")), "unpaid")
	equal(t, f.calls.String(), "paid;new;unpaid;")
}

func TestFailoverThatLosesOnlyHeartbeatsParksNoRun(t *testing.T) {
	f := newFailover(t, 1, "old")
	beat := must(f.primary.Column(t.Context(), `SELECT beat::text FROM holdfast.node`))[0]
	livetest.Eventually(t, "two more heartbeats", func() bool {
		return len(must(f.primary.Column(t.Context(), fmt.Sprintf(`SELECT '' FROM holdfast.node WHERE beat > %s + 1`, beat)))) > 0
	})

	f.promote()

	f.awaitLog("the database has lost acknowledged commits", 1)
	f.pay("old")
}

func TestFailoverParksRunsOnlyInTheLogGroupThatHasLostFrames(t *testing.T) {
	ids := strings.Split("abcdefgh", "")
	f := newFailover(t, 2, ids...)
	f.pay(ids[0])

	f.promote()

	parked := 0
	for _, id := range ids {
		is(t, next.Submit(f.c, id, ""), nil)
		livetest.Eventually(t, "the run is parked or has paid", func() bool {
			if must(job.Status(f.c, id)).Parked != "" {
				parked++
				return true
			}
			return id != ids[0] && strings.Contains(f.calls.String(), id)
		})
	}
	equal(t, strings.Count(f.calls.String(), ids[0]), 1)
	if parked == len(ids) {
		t.Error("the runs of both log groups are parked")
	}
}
