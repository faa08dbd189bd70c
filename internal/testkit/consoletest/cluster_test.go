//go:build integration

package consoletest

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func TestClusterScreenShowsLoadsAndWhyLogGroupsMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, o := serveOutage(t)
		o.shown = &answer.Cluster{
			Partitions: 2,
			Nodes:      []answer.ClusterNode{{ID: "n1", State: answer.StateServing, Groups: 2}, {ID: "n2", State: answer.StateServing, URL: "<b>"}},
			Groups: []answer.ClusterGroup{
				{State: answer.StateServing, Owner: "n1", CPUMS: 1200, Reason: "load", MovedAt: time.Now().Add(-time.Minute)},
				{Group: 1, State: answer.StateServing, Owner: "n1", CPUMS: 34},
			},
			Moves: []answer.ClusterMove{{Group: 1, From: "n1", To: "n2", Reason: "pin"}},
		}
		s.open("/ui/").has("2 nodes").has("log groups and their load")
		s.open("/ui/cluster").has("1 234 ms of CPU").has("1 200 ms of CPU").has("to relieve a busy node").has("not reported").has("<b>").
			has("Log group 1 moves from n1 to n2").has("an operator has pinned it")
	})
}

func TestConsoleSaysWhyANodeIsUnfit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, o := serveOutage(t)
		shown := o.Status()
		shown.Nodes, o.shown = []answer.ClusterNode{{ID: "n1", Unfit: "peers", Unreached: []string{"n2"}}, {ID: "n2"}}, &shown
		s.open("/ui/").has("1 node gets no work").lacks("All is well")
		s.open("/ui/cluster").has("it is cut off from other nodes").has("It does not reach n2")
	})
}

func TestConsoleShowsTheBucketAndNamesOneThatFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, o := serveOutage(t)
		shown := o.Status()
		shown.Nodes, o.shown = []answer.ClusterNode{{ID: "n1"}}, &shown
		s.open("/ui/cluster").lacks("Bucket")
		for state, headline := range map[string]string{
			answer.FilesWaiting: "All is well", answer.FilesActive: "All is well",
			answer.FilesUnreachable: "is unreachable", answer.FilesForeign: "belongs to another database",
		} {
			shown.Files = &answer.ClusterFiles{Address: "s3://state/shop", State: state, Problem: "a <b> reason", InBucket: 1200, InDatabase: 1, CacheMisses: 7}
			s.open("/ui/").has(headline)
			s.open("/ui/cluster").has(state).has("s3://state/shop").has("a <b> reason").has("1 200 files").has("1 file").has("7 missed")
		}
	})
}

func TestFirstScreenNamesLostCommitsAndLostOrOverdueObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, o := serveOutage(t)
		shown := o.Status()
		shown.Nodes, o.shown = []answer.ClusterNode{{ID: "n1", Release: "0.3.0"}}, &shown
		shown.Files = &answer.ClusterFiles{State: answer.FilesActive, Lost: 2}
		s.open("/ui/").has("has lost 2 objects").lacks("All is well")
		shown.Files = &answer.ClusterFiles{State: answer.FilesActive, Overdue: 3}
		s.open("/ui/").has("3 objects should have been deleted").lacks("All is well")
		shown.Files = nil
		shown.LostCommits = &answer.LostCommits{NoticedAt: time.Now().Add(-time.Hour)}
		s.open("/ui/").has("The database has lost commits")
		shown.LostCommits = &answer.LostCommits{NoticedAt: time.Now().Add(-answer.LossShownFor - time.Hour)}
		s.open("/ui/").has("All is well")
		s.open("/ui/cluster").has("Lost commits").has("0.3.0")
	})
}
