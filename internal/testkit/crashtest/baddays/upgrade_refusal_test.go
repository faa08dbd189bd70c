//go:build integration

package baddays_test

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: each request that release 0.3.0 does not know gets one error, which names the members to upgrade. Method: that
// release serves all data, and an upgraded member gets the requests.

func wantOneRefusal(ours *node, member string) {
	ours.t.Helper()
	for _, request := range [][3]string{{"POST", "erase/teller/a", ""}, {"POST", "feeds/news/a", "1"}, {"DELETE", "/deployments/d?force=true", ""}} {
		got := ours.ask(patience, request[0], request[1], request[2])
		if !strings.HasPrefix(got, "status 409") || !strings.Contains(got, "not all nodes are upgraded: this feature is unknown to "+member) {
			ours.t.Errorf("%v: got %s, want a conflict that names the %s", request, got, member)
		}
	}
}

func (u upgrade) testRefusalsOfACluster(t *testing.T) {
	t.Setenv(feedVariable, "1")
	serve := []string{"serve", "--cluster", newDatabase(t).URL(), "--partitions", "1", "--groups", "1"}
	old := startCommand(t, append([]string{u.old}, serve...)).serving()
	_, id, _ := strings.Cut(old.ask(patience, "GET", "cluster", ""), `"node":"`)
	id, _, _ = strings.Cut(id, `"`)
	old.expect("POST", "cluster/groups/0/move?node="+id, "", "status 202")
	ours := startCommand(t, append(append(launcher.Self(), serve...), "--services", "off")).serving()
	ours.await("GET", "cluster", "", `"release":"0.3.0"`)
	wantOneRefusal(ours, "node "+id)
}

func (u upgrade) testRefusalsOfReplicas(t *testing.T) {
	t.Setenv(feedVariable, "1")
	addresses := []string{livetest.FreeAddress(t), livetest.FreeAddress(t), livetest.FreeAddress(t)}
	start := func(i int, program []string, flags ...string) *node {
		program = append(program, "serve", "--data", t.TempDir(), "--partitions", "1", "--replicas", strings.Join(addresses, ","), "--advertise", addresses[i])
		return startCommand(t, append(program, flags...)).serving()
	}
	start(0, []string{u.old})
	openBooks(start(1, []string{u.old}))
	ours := start(2, launcher.Self(), "--services", "off")
	ours.await("GET", "/readyz", "", "status 200")
	ours.await("GET", "replicas", "", `"release":"0.3.0"`)
	wantOneRefusal(ours, "replica 1")
}
