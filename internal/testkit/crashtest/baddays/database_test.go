//go:build integration

package baddays_test

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// run runs a statement. It returns its tag, which has the number of rows.
func run(t *testing.T, url, sql string) string {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), url)
	must(t, err)
	defer conn.Close(t.Context())
	tag, err := conn.Exec(t.Context(), sql)
	must(t, err)
	return tag.String()
}

// awaitShares waits until two nodes have two log groups each.
func awaitShares(t *testing.T, url string) {
	t.Helper()
	awaitText(t, "SELECT 2", func() string {
		return run(t, url, `SELECT FROM holdfast.log_group WHERE owner IS NOT NULL GROUP BY owner HAVING count(*) = 2`)
	})
}

// addToAll adds 1 to tallies in all log groups.
func (n *node) addToAll(want int) {
	n.t.Helper()
	for key := range 12 {
		n.expect("POST", fmt.Sprintf("entities/tally/k%d/add", key), "1", fmt.Sprint("status 200 ", want))
	}
}

// TestNodesOutliveAnOutageOfTheDatabase waits for refusals, which begin after 30 s.
func TestNodesOutliveAnOutageOfTheDatabase(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	server := newDatabase(t)
	nodes := []*node{startNode(t, server.URL()), startNode(t, server.URL())}
	awaitShares(t, server.URL())
	nodes[0].addToAll(1)
	server.Kill()
	for _, n := range nodes {
		awaitText(t, "the database does not answer", n.log.String)
		n.await("GET", "/readyz", "", `status 503 {"error":{"code":"unavailable","message":"the database has not answered for`)
		n.expect("GET", "/healthz", "", "status 200")
		n.expect("GET", "cluster", "", "status 200")
		n.expect("POST", "entities/tally/waits/add", "1", `status 503 {"error":{"code":"unavailable"`)
		n.await("GET", "entities/tally/k0", "", "has had no database for 30 s: the request was not sent")
		n.expect("POST", "entities/tally/k0/add", "1", "status 503")
	}
	must(t, server.Start(t.Context()))
	for i, n := range nodes {
		n.await("GET", "entities/tally/k0", "", "status 200")
		n.addToAll(2 + i)
		n.await("GET", "/readyz", "", "status 200")
	}
}

// TestNodesForgetTheCommitsThatAFailoverHasLost promotes a standby that was stopped for a while.
func TestNodesForgetTheCommitsThatAFailoverHasLost(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	primary := newDatabase(t)
	standby, err := primary.NewStandby(t.Context())
	must(t, err)
	t.Cleanup(func() { standby.Remove() })
	_, second, _ := strings.Cut(standby.URL(), "@")
	url := strings.TrimSuffix(primary.URL(), "/postgres") + "," + second
	a, b := startNode(t, url), startNode(t, url)
	awaitShares(t, url)
	a.addToAll(1)
	run(t, url, `CREATE TABLE copied ()`)
	awaitText(t, "SELECT 1", func() string { return run(t, standby.URL(), `SELECT FROM pg_tables WHERE tablename = 'copied'`) })
	standby.Stop()
	a.addToAll(2)
	primary.Kill()
	must(t, errors.Join(standby.Start(t.Context()), standby.Promote()))
	for _, n := range []*node{a, b} {
		awaitText(t, "a copy has replaced the database", n.log.String)
		n.await("GET", "entities/tally/k0", "", `"N":1`)
	}
	a.addToAll(2)
	b.addToAll(3)
}

// TestFullDiskRefusesWorkWhileReadsGoOn lets a trigger raise the error of a full disk.
func TestFullDiskRefusesWorkWhileReadsGoOn(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	url := newDatabase(t).URL()
	n := startNode(t, url)
	n.addToAll(1)
	run(t, url, `CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END';
		CREATE TRIGGER refuse BEFORE INSERT ON holdfast.frame EXECUTE FUNCTION refuse()`)
	awaitText(t, "the disk of the database is full", func() string { return n.ask(200*time.Millisecond, "POST", "entities/tally/waits/add", "1") })
	for key := range 12 {
		n.expect("POST", fmt.Sprintf("entities/tally/k%d/add", key), "1", "resource_exhausted")
		n.expect("GET", fmt.Sprint("entities/tally/k", key), "", `"N":1`)
	}
	run(t, url, `DROP TRIGGER refuse ON holdfast.frame`)
	awaitText(t, "the database has space again", n.log.String)
	n.addToAll(2)
}

// TestUpgradeNodeByNode adds a handler, and calls it too early.
func TestUpgradeNodeByNode(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	url := newDatabase(t).URL()
	old := startNode(t, url)
	old.addToAll(1)
	awaitText(t, `the cluster belongs to application "baddays", not "other"`, startNode(t, url, nameVariable+"=other").log.String)
	newer := startNode(t, url, versionVariable+"=2")
	awaitShares(t, url)
	old.addToAll(2)
	newer.addToAll(3)
	key := 0
	awaitText(t, "has another version of the program, without double", func() string {
		key++
		return newer.ask(patience, "POST", fmt.Sprintf("entities/tally/early%d/double", key), "")
	})
	awaitText(t, "SELECT 2", func() string { return run(t, url, `SELECT FROM holdfast.log_group WHERE rank = 1`) })
	must(t, syscall.Kill(old.Pid(), syscall.SIGTERM))
	<-old.Exited()
	for key := range 12 {
		newer.expect("POST", fmt.Sprintf("entities/tally/k%d/double", key), "", "status 200 6")
	}
}
