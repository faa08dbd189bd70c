//go:build integration

package baddays_test

// Goal: a node that starts after a move of the database waits only if no running node can vouch for it, and running nodes
// outlast an older dump. Method: as in database_upgrade_test.go, but all servers have timeline 1.

import (
	"strings"
	"syscall"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/server"
)

const waitsOutside = "this node waits outside the cluster"

// startFilled returns a server with one node. All tallies are 1.
func startFilled(t *testing.T) (*database.Server, *node) {
	fulltest.Slow(t, "runs pg_dump or pg_upgrade")
	t.Parallel()
	db := newDatabase(t)
	n := startNode(t, db.URL())
	n.addToAll(1)
	return db, n
}

// startWaitingNode starts a process that must wait outside its cluster.
func startWaitingNode(t *testing.T, url string) *node {
	t.Helper()
	n := &node{t: t, log: new(child.Log)}
	var err error
	n.Server, err = child.Start(child.Config{Command: launcher.Self(), Environment: []string{urlVariable + "=" + url}, Log: n.log})
	must(t, err)
	t.Cleanup(func() { n.Kill() })
	awaitText(t, waitsOutside, n.log.String)
	return n
}

// startWithoutWait starts a process that must join at once.
func startWithoutWait(t *testing.T, url string) *node {
	t.Helper()
	n := startNode(t, url)
	if log := n.log.String(); strings.Contains(log, waitsOutside) {
		t.Errorf("a new node has waited: %s", log)
	}
	return n
}

func TestNodeRefusesAnOlderDumpWithItsOwnTimeline(t *testing.T) {
	right, n := startFilled(t)
	rehearsal := newDatabase(t)
	must(t, right.CopyTo(rehearsal))
	n.addToAll(2)

	replaceServer(t, right, rehearsal)
	awaitRefusal([]*node{n}, "lacks commits that this node has seen")
	waiting := startWaitingNode(t, rehearsal.URL())

	replaceServer(t, rehearsal, right)
	must(t, waiting.Wait(t.Context()))
	addAtEach([]*node{n, waiting}, 2)
}

func TestNewNodeJoinsOnceARunningOneHasFollowedPgUpgrade(t *testing.T) {
	old, running := startFilled(t)
	upgraded := newDatabase(t)
	must(t, old.Upgrade(upgraded))
	must(t, syscall.Kill(running.Pid(), syscall.SIGSTOP))
	replaceServer(t, old, upgraded)
	t.Logf("upgraded to PostgreSQL %s", versionOf(t, upgraded))
	waiting := startWaitingNode(t, upgraded.URL())

	must(t, syscall.Kill(running.Pid(), syscall.SIGCONT))
	must(t, waiting.Wait(t.Context()))
	addAtEach([]*node{running, waiting}, 1)

	// The new home outlasts a crash of all nodes.
	running.Kill()
	waiting.Kill()
	addAtEach([]*node{startWithoutWait(t, upgraded.URL())}, 3)
}

func versionOf(t *testing.T, db *database.Server) []byte {
	t.Helper()
	column, err := db.Column(t.Context(), `SHOW server_version`)
	must(t, err)
	return column[0]
}

func TestClusterThatHasStoppedBeforePgUpgradeStartsWithoutAWait(t *testing.T) {
	old, n := startFilled(t)
	must(t, syscall.Kill(n.Pid(), syscall.SIGTERM))
	<-n.Exited()
	upgraded := newDatabase(t)

	must(t, old.Upgrade(upgraded))
	replaceServer(t, old, upgraded)

	addAtEach([]*node{startWithoutWait(t, upgraded.URL())}, 1)
}

func TestClusterThatWasKilledDuringPgUpgradeStartsOnceItIsMarkedAsMoved(t *testing.T) {
	old, n := startFilled(t)
	upgraded := newDatabase(t)
	must(t, old.Upgrade(upgraded))
	n.Kill()
	replaceServer(t, old, upgraded)
	waiting := startWaitingNode(t, upgraded.URL())

	must(t, (&server.MoveMark{Cluster: upgraded.URL()}).Run(t.Context()))

	must(t, waiting.Wait(t.Context()))
	addAtEach([]*node{waiting}, 1)
}
