//go:build linux || darwin || windows

package object

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/replica/raft"
)

type onlyPoints struct{ Points int32 }

func wantLossReports(t *testing.T, log *errorLog, losses, returns int) {
	t.Helper()
	text := fmt.Sprint(log.all())
	if strings.Count(text, "without the dropped field value.Balance") != losses ||
		strings.Count(text, "value.Balance has returned") != returns {
		t.Fatalf("got %s, want %d losses and %d returns", text, losses, returns)
	}
}

func TestLossAndReturnOfAFieldAreLogged(t *testing.T) {
	t.Parallel()
	for name, hasSnapshot := range map[string]bool{"from a snapshot": true, "from entries": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var log errorLog
			network := networks(t, 1)[0]
			network.Logger = log.logger()
			if n := storeAccount(t, network); hasSnapshot {
				closeAfterSnapshot(t, n)
			} else {
				noError(t, n.Close())
			}

			noError(t, opensAs[onlyPoints](t, network, "{7}").Close())
			noError(t, opensAs[pointsAndBalance](t, network, "{7 5000}").Close())
			wantLossReports(t, &log, 0, 0)

			for range 2 {
				n := opensAs[onlyPoints](t, network, "{7}")
				wantResult(t, n.Do, `{}`, "<nil>")
				closeAfterSnapshot(t, n)
				wantLossReports(t, &log, 1, 0)
			}

			n := opensAs[pointsAndBalance](t, network, "{7 0}")
			wantLossReports(t, &log, 1, 1)

			wantResult(t, n.Do, `{"Balance": 1}`, "<nil>")
			closeAfterSnapshot(t, n)
			opensAs[pointsAndBalance](t, network, "{7 1}")
			wantLossReports(t, &log, 1, 1)
		})
	}
}

func TestMemberLogsAFieldThatTheLeadersSnapshotHasLost(t *testing.T) {
	t.Parallel()
	var log errorLog
	group := networks(t, 2)
	group[1].Logger = log.logger()
	closeAfterSnapshot(t, storeAccount(t, alone(group[0])))
	leader := opensAs[onlyPoints](t, alone(group[0]), "{7}")
	member, err := startWithValue[pointsAndBalance](t, group[1])
	noError(t, err)

	noError(t, leader.Change(t.Context(), raft.Member{ID: 2, Role: raft.Learner, Address: group[1].Peers[2]}))

	wantResult(t, member.Read, "", "{7 0}")
	wantLossReports(t, &log, 0, 1)
}
