//go:build integration

package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// printedFor returns the output of a command at a server that always has one answer.
func printedFor(t *testing.T, value any, arguments ...string) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(value) }))
	defer server.Close()
	got := runAt(t, strings.TrimPrefix(server.URL, "http://"), "", arguments...)
	if got.code != 0 {
		t.Fatalf("%v: got %+v, want the code 0", arguments, got)
	}
	return got.stdout
}

func TestListsOfMembersShowTheirReleases(t *testing.T) {
	cluster := answer.Cluster{Nodes: []answer.ClusterNode{{ID: "n1", Release: "0.3.0"}, {ID: "n2"}}, Groups: []answer.ClusterGroup{{}}}
	if got := printedFor(t, cluster, "cluster", "status"); !regexp.MustCompile(`HOLDFAST\nn1 .* 0\.3\.0\nn2 .* -\n`).MatchString(got) {
		t.Errorf("got %s, want the release of each node", got)
	}
	replicas := answer.Replicas{Replica: 1, Members: []answer.Replica{{ID: 1, Release: "0.3.0", Problem: "is slow"}}}
	if got := printedFor(t, replicas, "replicas"); !regexp.MustCompile(`HOLDFAST +PROBLEM\n1 .* 0\.3\.0 +is slow\n`).MatchString(got) {
		t.Errorf("got %s, want the release of the replica", got)
	}
}

func TestClusterStatusSaysWhichCommitsAreLost(t *testing.T) {
	since := time.Date(2030, 1, 31, 9, 0, 0, 0, time.UTC)
	for want, loss := range map[string]*answer.LostCommits{
		"between " + clock(since) + " and " + clock(since.Add(time.Hour)): {Since: since, NoticedAt: since.Add(time.Hour)},

		"between an unknown time and " + clock(since): {NoticedAt: since},
	} {
		if got := printedFor(t, answer.Cluster{Groups: []answer.ClusterGroup{{}}, LostCommits: loss}, "cluster"); !strings.Contains(got, want) {
			t.Errorf("got %s, want %q", got, want)
		}
	}
}

func TestMarkRestoredNeedsTheDatabase(t *testing.T) {
	if got := runAt(t, "127.0.0.1:1", "", "cluster", "mark-restored"); got.code == 0 || !strings.Contains(got.stderr, "name the database with --cluster") {
		t.Errorf("got %+v, want an error that names the flag", got)
	}
}

func TestOverviewNamesLostCommitsAndLostOrOverdueObjects(t *testing.T) {
	for want, overview := range map[string]answer.Overview{
		"lost objects: 2;":            {Files: &answer.ClusterFiles{State: answer.FilesActive, Lost: 2}},
		"should have been deleted: 3": {Files: &answer.ClusterFiles{State: answer.FilesActive, Overdue: 3}},
		"has lost the commits":        {LostCommits: &answer.LostCommits{NoticedAt: time.Now()}},
	} {
		if got := printedFor(t, overview, "overview"); !strings.Contains(got, want) {
			t.Errorf("got %s, want %q", got, want)
		}
	}
}
