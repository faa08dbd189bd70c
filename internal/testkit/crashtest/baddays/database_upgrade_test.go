//go:build integration

package baddays_test

// Goal: running nodes follow a major upgrade, and nothing that only resembles one. Method: three processes use one
// address, at which real servers take turns. The first has had a switchover, so pg_upgrade lowers the timeline.

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// startAfterSwitchover returns a server with timeline 2 and its nodes, each of which has written frames. All tallies are 1.
func startAfterSwitchover(t *testing.T) (*database.Server, []*node) {
	fulltest.Slow(t, "runs pg_upgrade")
	t.Parallel()
	server := newDatabase(t)
	must(t, server.SwitchTimeline(t.Context()))

	nodes := []*node{startNode(t, server.URL()), startNode(t, server.URL()), startNode(t, server.URL())}
	awaitText(t, "SELECT 3", func() string {
		return run(t, server.URL(), `SELECT DISTINCT owner FROM holdfast.log_group WHERE owner IS NOT NULL`)
	})
	nodes[0].addToAll(1)
	return server, nodes
}

// replaceServer stops a server, and starts another one at its address.
func replaceServer(t *testing.T, old, next *database.Server) {
	t.Helper()
	old.Stop()
	next.Stop()
	old.SwapAddresses(next)
	must(t, next.Start(t.Context()))
}

// awaitRefusal waits until each node has logged a reason, and is not ready.
func awaitRefusal(nodes []*node, reason string) {
	for _, n := range nodes {
		awaitText(n.t, reason, n.log.String)
		n.await("GET", "/readyz", "", "status 503")
	}
}

// addAtEach waits until all nodes serve, and lets each one add to all tallies.
func addAtEach(nodes []*node, before int) {
	for _, n := range nodes {
		n.await("GET", "/readyz", "", "status 200")

		// After an outage of 30 seconds, even a ready node refuses the requests for a partition until that has an owner.
		for key := range 12 {
			n.await("GET", fmt.Sprint("entities/tally/k", key), "", "status 200")
		}
	}
	for i, n := range nodes {
		n.addToAll(before + 1 + i)
		if strings.Contains(n.log.String(), "has lost") {
			n.t.Error("a node has reported lost commits")
		}
	}
}

func TestNodesRefuseAnOlderDumpAndThenFollowPgUpgrade(t *testing.T) {
	old, nodes := startAfterSwitchover(t)
	rehearsal, upgraded := newDatabase(t), newDatabase(t)
	must(t, old.CopyTo(rehearsal))
	nodes[0].addToAll(2)

	replaceServer(t, old, rehearsal)
	awaitRefusal(nodes, "it is a replaced primary")

	must(t, old.Upgrade(upgraded))
	replaceServer(t, rehearsal, upgraded)
	addAtEach(nodes, 2)
}

func TestNodesRefuseTheOldServerAfterPgUpgrade(t *testing.T) {
	old, nodes := startAfterSwitchover(t)
	upgraded := newDatabase(t)
	must(t, old.Upgrade(upgraded))

	// One node is so slow that the others remove its row.
	must(t, syscall.Kill(nodes[2].Pid(), syscall.SIGSTOP))
	replaceServer(t, old, upgraded)
	addAtEach(nodes[:2], 1)
	awaitText(t, "SELECT 2", func() string { return run(t, upgraded.URL(), `SELECT FROM holdfast.node`) })
	must(t, syscall.Kill(nodes[2].Pid(), syscall.SIGCONT))
	addAtEach(nodes, 3)

	replaceServer(t, upgraded, old)
	awaitRefusal(nodes, "has left this database system")

	replaceServer(t, old, upgraded)
	addAtEach(nodes, 6)
}

// The steps are those of the guide, except that the old sessions stay open.
func TestNodesFollowALogicalReplica(t *testing.T) {
	fulltest.Slow(t, "starts two real databases")
	for name, hasSwitched := range map[string]bool{"equal timeline": false, "lower timeline": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			blue, green := database.ForTest(t, "wal_level=logical"), newDatabase(t)
			if hasSwitched {
				must(t, blue.SwitchTimeline(t.Context()))
			}
			run(t, blue.URL(), `CREATE ROLE shop LOGIN; CREATE SCHEMA holdfast AUTHORIZATION shop`)
			run(t, green.URL(), `CREATE ROLE shop NOLOGIN`)
			_, second, _ := strings.Cut(green.URL(), "@")
			url := strings.TrimSuffix(blue.URL(), "/postgres") + "," + second + "?user=shop"
			nodes := []*node{startNode(t, url), startNode(t, url)}
			awaitShares(t, blue.URL())
			subscribe(t, blue, green)
			nodes[0].addToAll(1)

			run(t, blue.URL(), `ALTER SYSTEM SET default_transaction_read_only = on`)
			run(t, blue.URL(), `SELECT pg_reload_conf()`)
			awaitRefusal(nodes, "read-only")
			awaitText(t, "SELECT 1", func() string {
				return run(t, blue.URL(), `SELECT FROM pg_replication_slots WHERE confirmed_flush_lsn >= pg_current_wal_lsn()`)
			})
			run(t, green.URL(), `DROP SUBSCRIPTION green`)
			run(t, green.URL(), `ALTER ROLE shop LOGIN`)

			addAtEach(nodes, 1)
			nodes[1].Kill()
			addAtEach(nodes[:1], 3)
			nodes[0].Kill()
			addAtEach([]*node{startWithoutWait(t, url)}, 4)
		})
	}
}

// subscribe makes green a logical replica of blue, and waits for the first copy of the rows.
func subscribe(t *testing.T, blue, green *database.Server) {
	t.Helper()
	must(t, blue.CopyTo(green, "--schema-only"))
	run(t, blue.URL(), `CREATE PUBLICATION blue FOR ALL TABLES`)
	run(t, green.URL(), `CREATE SUBSCRIPTION green CONNECTION '`+blue.URL()+`' PUBLICATION blue`)
	awaitText(t, "SELECT 0", func() string { return run(t, green.URL(), `SELECT FROM pg_subscription_rel WHERE srsubstate <> 'r'`) })
}

func TestNodesFollowAFreshDumpBackToTheOldServer(t *testing.T) {
	old, nodes := startAfterSwitchover(t)
	upgraded := newDatabase(t)
	must(t, old.Upgrade(upgraded))
	replaceServer(t, old, upgraded)
	addAtEach(nodes, 1)

	// Both servers move to other addresses, so that the dump has the last beats.
	spare := newDatabase(t)
	spare.Stop()
	upgraded.Stop()
	upgraded.SwapAddresses(spare)
	must(t, errors.Join(upgraded.Start(t.Context()), old.Start(t.Context()), upgraded.CopyTo(old)))
	replaceServer(t, spare, old)

	addAtEach(nodes, 4)
	addAtEach([]*node{startWithoutWait(t, old.URL())}, 7)
}
