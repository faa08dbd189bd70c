//go:build integration

package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// The owner has no feeds and no services, and its row gets the number of release 0.3.0. Package baddays has the real release.
func TestRequestsThatAnOlderNodeLacksGetOneErrorWithItsName(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	db := database.ForTest(t)
	touch := holdfast.NewUpdate[int, int](holdfast.NewEntity[int]("box"), "touch")
	parts := []holdfast.Part{touch.Handle(func(*holdfast.UpdateContext[int], int) (int, error) { return 0, nil })}
	c := Config{Cluster: db.URL(), Partitions: 1, Groups: 1, App: holdfast.NewApp("shop", parts...)}
	old := startServer(t, c).waitReady()
	oldID := old.clusterStatus().Node
	old.expect("POST", "/v1/cluster/groups/0/move?node="+oldID, "", 202, "")
	c.App = holdfast.NewApp("shop", append(parts, customerFeed.Options(holdfast.FeedOptions{}))...)
	c.Services.Listen = ListenOff
	newer := startServer(t, c).waitReady()
	releases := func() string {
		byID := map[string]string{}
		status := newer.clusterStatus()
		for _, n := range status.Nodes {
			byID[n.ID] = n.Release
		}
		return byID[oldID] + " " + byID[status.Node]
	}
	if got, want := releases(), Version()+" "+Version(); got != want {
		t.Errorf("got the releases %q, want %q", got, want)
	}
	feed := "/v1/feeds/" + customerFeed.Name() + "/k"
	if status, text := newer.ask("POST", feed, "1"); status != 404 {
		t.Errorf("while all nodes have this release: got %d %s, want the answer of the owner", status, text)
	}

	if !holdsIn(t, db, fmt.Sprintf(`WITH unnamed AS (DELETE FROM holdfast.program WHERE starts_with(version, '\release %s'))
		UPDATE holdfast.node SET format = 3 WHERE starts_with(encode(id, 'hex'), '%[1]s') RETURNING true`, oldID)) {
		t.Fatal("the row of the old node was not changed")
	}
	livetest.Eventually(t, "the status has the old release", func() bool { return releases() == "0.3.0 "+Version() })
	want := "not all nodes are upgraded: this feature is unknown to node " + oldID
	for _, request := range [][3]string{{"POST", feed, "1"}, {"DELETE", "/deployments/d?force=true", ""}, {"POST", "/v1/erase/box/a", ""}} {
		var status int
		var text string
		if !livetest.Wait(func() bool { // the last answer about the nodes counts for a second
			status, text = newer.ask(request[0], request[1], request[2])
			return status == 409
		}) || !strings.Contains(text, want) {
			t.Errorf("%v: got %d %s, want 409 with %q", request, status, text, want)
		}
	}
	endAll(t, newer, old)
}

func TestEachReplicaShowsTheReleasesOfAll(t *testing.T) {
	fulltest.Slow(t, "waits for elections in real time")
	t.Parallel()
	c := replicaConfigs(t)
	servers := startAll(t, c[:])
	for _, s := range servers {
		livetest.Eventually(t, "three releases", func() bool {
			_, text := s.ask("GET", "/v1/replicas", "")
			return strings.Count(text, `"release":"`+Version()+`"`) == 3
		})
	}
	servers[0].awaitAnswer("/ui/", `href="/ui/replicas"`)
	servers[0].awaitAnswer("/ui/replicas", `<td title="`+Version()+`">`)
	endAll(t, servers...)
}
