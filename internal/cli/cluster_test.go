//go:build integration

package cli

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: operators see a cluster and move its log groups. Method: two nodes on a real database.

func startNodes(t *testing.T, count int) (nodes []*server.Server) {
	t.Helper()
	db := database.ForTest(t)
	for range count {
		s, err := server.New(server.Config{App: newNotes(), Cluster: db.URL(), Groups: 4, Listen: "127.0.0.1:0", Logger: slog.New(slog.NewTextHandler(t.Output(), nil))})
		if err != nil {
			t.Fatal(err)
		}
		stop := livetest.Serve(t, s)
		t.Cleanup(func() {
			if err := stop(); err != nil {
				t.Error(err)
			}
		})
		nodes = append(nodes, s)
	}
	return nodes
}

func TestOperatorMovesLogGroupsAndDrainsNodes(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2)
	a, b := nodes[0].Addr(), nodes[1].Addr()
	wantAtFirst := func(want int, arguments ...string) {
		t.Helper()
		var status answer.Cluster
		if err := json.Unmarshal([]byte(mustRun(t, nodes[1], append([]string{"cluster", "--json", "--timeout=2m"}, arguments...)...)), &status); err != nil {
			t.Fatal(err)
		}
		got := 0
		for _, g := range status.Groups {
			if g.Owner == nodeID(&status, a) {
				got++
			}
		}
		if got != want {
			t.Fatalf("%v: the first node has %d log groups, want %d: %+v", arguments, got, want, status)
		}
	}
	wantAtFirst(0, "drain", a)
	for line, want := range map[string]string{
		"drain " + b: "start one first", "move 0 " + a: "drained", "move 4 " + b: "want 0 to 3", "drain x": "unknown node", "unpin x": "GROUP is",
	} {
		if got := runAt(t, b, "", strings.Fields("cluster "+line)...); got.code == 0 || !strings.Contains(got.stderr, want) {
			t.Errorf("%s: got %+v, want an error with %q", line, got, want)
		}
	}
	wantAtFirst(2, "undrain", a)
	wantAtFirst(2, "move", "0", a)
	wantAtFirst(2, "move", "1", a)
	wantAtFirst(3, "move", "2", a)
	wantAtFirst(2, "unpin", "0")
	if got := runAt(t, "127.0.0.1:1,"+b, "", "cluster", "status"); !strings.Contains(got.stdout, a) || !strings.Contains(got.stdout, "all log groups are served") {
		t.Errorf("status from the second address: got %+v", got)
	}
}

func TestMoveFailsIfTheNodeEndsBeforeItHasTheLogGroup(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(answer.Cluster{Groups: []answer.ClusterGroup{{State: answer.StateServing, Owner: "n1"}}})
	}))
	defer server.Close()
	if got := runAt(t, strings.TrimPrefix(server.URL, "http://"), "", "cluster", "move", "0", "n2"); got.code != 1 || !strings.Contains(got.stderr, "is at node n1") {
		t.Errorf("got %+v, want an error that names the owner", got)
	}
}

func TestSingleServerHasNoClusterStatus(t *testing.T) {
	if got := runCommand(t, always(msg.Reply{}), "", "cluster", "status"); got.code != 1 || !strings.Contains(got.stderr, "--cluster") {
		t.Errorf("got %+v, want an error that names --cluster", got)
	}
}
