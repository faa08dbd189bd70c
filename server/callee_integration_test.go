//go:build integration

package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestAwaitFollowsTheLogGroupsOfACluster(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	c := Config{Cluster: database.ForTest(t).URL(), Partitions: 8, Groups: 2}
	door, other := serveCallee(t, c), serveCallee(t, c)
	moveAllTo := func(s *runningServer) {
		id := s.clusterStatus().Node
		for group := range c.Groups {
			door.expect("POST", fmt.Sprintf("/v1/cluster/groups/%d/move?node=%s", group, id), "", 202, "")
		}
		livetest.Eventually(t, "the log groups have moved", func() bool {
			return !slices.ContainsFunc(door.clusterStatus().Groups, func(g answer.ClusterGroup) bool { return g.Owner != id })
		})
	}

	// All requests are forwarded at first.
	moveAllTo(other)
	p := partner{t, door.conn, "a"}
	p.checkEntities()
	p.checkWorkflows()

	result := p.beginWait(door)
	moveAllTo(door)
	moveAllTo(other)
	p.finishWait(result)
	endAll(t, door, other)
}

func TestEachReplicaServesAnotherApplication(t *testing.T) {
	fulltest.Slow(t, "waits for elections in real time")
	t.Parallel()
	configs := replicaConfigs(t)
	for i := range configs {
		configs[i].App = calleeApp()
	}
	servers := startAll(t, configs[:])
	for i, s := range servers {
		p := partner{t, s.dialed(t).Conn(), fmt.Sprint("replica", i, "-")}
		p.checkEntities()
		p.checkWorkflows()
	}

	// A wait at a follower ends with its leader, and the next one finds the same starts.
	leader := slices.IndexFunc(servers, func(s *runningServer) bool { return s.replica().term.Load() != nil })
	follower, last := servers[(leader+1)%3], servers[(leader+2)%3]
	p := partner{t, follower.conn, "wait"}
	result := p.beginWait(follower)
	endAll(t, servers[leader])
	if got := <-result; !strings.HasPrefix(got, "in transit unavailable") {
		t.Errorf("got %s, want an outage", got)
	}
	p.want(p.signal("7", "seven"), "answer")
	p.want(p.await(true, "many", "6", "7"), p.report("7", "many", `"status":"completed","own":true,"result":"seven"}]`))
	endAll(t, follower, last)
}
