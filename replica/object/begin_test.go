//go:build linux || darwin || windows

package object

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/live"
	"github.com/holdfast-io/holdfast/replica/raft"
)

// alone returns the configuration of a node that knows no other.
func alone(network live.Config) live.Config {
	network.Peers = map[replica.ID]string{network.Self: network.Peers[network.Self]}
	return network
}

func awaitWaiting(t *testing.T, n *counterNode, reason string) {
	t.Helper()
	livetest.Eventually(t, fmt.Sprintf("a wait with %q", reason), func() bool {
		status, err := n.Status(t.Context())
		noError(t, err)
		return status.Leader == 0 && strings.Contains(status.Waiting, reason)
	})
}

func TestNodesOfAGrowingGroupWaitUntilTheyAreAdded(t *testing.T) {
	t.Parallel()
	for name, restarts := range map[string]bool{"the first one restarts with all addresses": true, "the first one goes on": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			group := networks(t, 3)
			first := start(t, alone(group[0]), quick, add, total)
			wantResult(t, first.Do, 7, 7)

			later := startCounters(t, group[1:])
			reason := "are new; n1 has not agreed"
			if restarts {
				noError(t, first.Close())
				first = start(t, group[0], quick, add, total)
				reason = "are new; n1 has data"
			}
			for _, n := range later {
				awaitWaiting(t, n, reason)
			}

			for _, network := range group[1:] {
				noError(t, changeAtLeader(t, []*counterNode{first}, raft.Member{ID: network.Self, Role: raft.Voter, Address: network.Peers[network.Self]}))
			}
			for _, n := range later {
				wantResult(t, n.Read, 0, 7)
			}
			noError(t, first.Close())
			wantResult(t, later[0].Do, 1, 8)
		})
	}
}

func TestNodeThatHasRunInAnotherGroupIsNotAdded(t *testing.T) {
	t.Parallel()
	group := networks(t, 3)
	first, other := start(t, alone(group[0]), quick, add, total), start(t, alone(group[1]), quick, add, total)
	wantResult(t, first.Do, 7, 7)
	wantResult(t, other.Do, 100, 100)
	noError(t, other.Close())
	other = start(t, group[1], quick, add, total)

	err := first.Change(t.Context(), raft.Member{ID: 2, Role: raft.Voter, Address: group[1].Peers[2]})
	if err == nil || !strings.Contains(err.Error(), "n2 has run in another group") {
		t.Fatalf("got %v, want an error that names the other group", err)
	}
	wantResult(t, first.Do, 1, 8)
	wantResult(t, other.Read, 0, 100)

	noError(t, first.Change(t.Context(), raft.Member{ID: 2, Role: raft.Removed}))
	empty := start(t, group[2], quick, add, total)
	noError(t, first.Change(t.Context(), raft.Member{ID: 3, Role: raft.Voter, Address: group[2].Peers[3]}))
	wantResult(t, empty.Read, 0, 8)
}

func TestNodesWithDifferentListsBeginNoGroup(t *testing.T) {
	t.Parallel()
	group := networks(t, 3)
	group[0].Nodes = []replica.ID{1, 2}
	nodes := startCounters(t, group)
	awaitWaiting(t, nodes[0], "n2 begins with the nodes [n1 n2 n3]")
	awaitWaiting(t, nodes[1], "n1 begins with the nodes [n1 n2]")
}

func TestEmptiedMajorityBeginsNoGroup(t *testing.T) {
	t.Parallel()
	group := networks(t, 3)
	nodes := startCounters(t, group)
	wantResult(t, nodes[2].Do, 10, 10)
	for i := range 2 {
		noError(t, nodes[i].Close())
		group[i].Dir = t.TempDir()
	}

	// Each has got the other's consent, which would be a majority.
	for _, n := range startCounters(t, group[:2]) {
		awaitWaiting(t, n, "are new; n3 has not agreed")
	}
}

func TestNodesWithDifferentTypesBeginNoGroupUntilTheyAreCorrected(t *testing.T) {
	t.Parallel()
	group := networks(t, 3)
	nodes := startCounters(t, group[:2])
	unsigned := func(*int, uint) int { return 0 }
	other := start(t, group[2], quick, unsigned, unsigned)
	for _, n := range nodes {
		awaitWaiting(t, n, "n3 begins with other types")
	}

	noError(t, other.Close())
	wantResult(t, start(t, group[2], quick, add, total).Do, 7, 7)
}
