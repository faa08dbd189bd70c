//go:build integration

package cli

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// bucketed is a cluster of which only the bucket works.
type bucketed struct {
	httpapi.Cluster
	refusal *msg.Error // of each claim

	mu    sync.Mutex
	files *answer.ClusterFiles
}

func (b *bucketed) Status() answer.Cluster {
	b.mu.Lock()
	defer b.mu.Unlock()
	return answer.Cluster{Partitions: 1, Nodes: []answer.ClusterNode{{ID: "n1"}}, Groups: []answer.ClusterGroup{{State: answer.StateServing}}, Files: b.files}
}

func (b *bucketed) ClaimFiles(context.Context) *msg.Error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.refusal == nil {
		b.files = &answer.ClusterFiles{Address: b.files.Address, State: answer.FilesActive, InBucket: 9}
	}
	return b.refusal
}

func foreignFiles() *answer.ClusterFiles {
	return &answer.ClusterFiles{Address: "s3://state/shop", State: answer.FilesForeign, Problem: "another \x1b[2Jdatabase", InBucket: 7, InDatabase: 2, KeepMS: 3_600_000}
}

func TestClusterFilesShowsAndClaimsTheBucket(t *testing.T) {
	const foreign = "bucket s3://state/shop is foreign: 7 files are there, and 2 in the database; old ones stay for 1h0m0s\n"
	for _, c := range []struct {
		line    string
		cluster *bucketed
		code    int
		want    string
	}{
		{"files", &bucketed{files: foreignFiles()}, 0, foreign},
		{"status", &bucketed{files: foreignFiles()}, 0, foreign},
		{"files --json", &bucketed{files: foreignFiles()}, 0, `"in_database":2,"in_bucket":7`},
		{"files claim", &bucketed{files: foreignFiles()}, 0, "is active: 9 files"},
		{"files claim --json", &bucketed{files: foreignFiles()}, 0, `{"address":"s3://state/shop","state":"active",`},
		{"files claim", &bucketed{files: foreignFiles(), refusal: msg.Errorf(msg.CodeConflict, "an object is missing")}, 1, "an object is missing"},
		{"files", &bucketed{}, 1, "start the nodes with --files"},
		{"files clam", &bucketed{files: foreignFiles()}, 2, "clam"},
	} {
		server := httptest.NewServer(httpapi.New(httpapi.Config{Door: always(msg.Reply{}), Cluster: func() (httpapi.Cluster, *msg.Error) { return c.cluster, nil }}))
		got := runAt(t, strings.TrimPrefix(server.URL, "http://"), "", strings.Fields("cluster "+c.line)...)
		if server.Close(); got.code != c.code || !strings.Contains(got.stdout+got.stderr, c.want) || strings.Contains(got.stdout, "\x1b") {
			t.Errorf("%s: got %+v, want the code %d with %q, and no control character", c.line, got, c.code, c.want)
		}
	}
	if got := runCommand(t, always(msg.Reply{}), "", "cluster", "files", "claim"); got.code != 1 || !strings.Contains(got.stderr, "--cluster") {
		t.Errorf("at a single server: got %+v, want an error that names --cluster", got)
	}
}

func TestOverviewNamesOnlyABucketThatFails(t *testing.T) {
	for state, named := range map[string]bool{answer.FilesWaiting: false, answer.FilesActive: false, answer.FilesUnreachable: true, answer.FilesForeign: true} {
		overview := answer.Overview{Nodes: 1, Files: &answer.ClusterFiles{Address: "s3://state/shop", State: state}}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(overview) }))
		address := strings.TrimPrefix(server.URL, "http://")
		text, data := runAt(t, address, "", "overview"), runAt(t, address, "", "overview", "--json")
		if server.Close(); text.code != 0 || strings.Contains(text.stdout, "bucket s3://state/shop is "+state) != named || !json.Valid([]byte(data.stdout)) {
			t.Errorf("%s: got %+v and %+v, want the bucket in the text: %v, and one value of JSON", state, text, data, named)
		}
	}
}

func TestCompactSaysHowLongTheBucketKeepsErasedData(t *testing.T) {
	cluster := &bucketed{files: &answer.ClusterFiles{KeepMS: 7_200_000}}
	server := httptest.NewServer(httpapi.New(httpapi.Config{Door: always(msg.Reply{}), Cluster: func() (httpapi.Cluster, *msg.Error) { return cluster, nil }}))
	defer server.Close()
	if got := runAt(t, strings.TrimPrefix(server.URL, "http://"), "", "compact"); got.code != 0 || !strings.Contains(got.stdout, "with erased data, for 2h0m0s") {
		t.Errorf("got %+v, want the time for which the bucket keeps old files", got)
	}
}

func (b *bucketed) CheckFiles(_ context.Context, options answer.FilesCheckOptions) (answer.FilesCheck, *msg.Error) {
	result := answer.FilesCheck{Address: "s3://state/shop", Full: options.Full, Objects: 7}
	if options.Full {
		result.Faults = []answer.ObjectFault{{Name: "c-01", Group: 3, Problem: "is \x1b[2Jdamaged", Cached: true, Repaired: options.Repair}}
		result.Lost = 1
	}
	if options.Full && options.Repair {
		result.Lost, result.Repaired = 0, 1
	}
	return result, b.refusal
}

// troubled is a cluster with a lost object, an overdue one, and a node without the bucket.
type troubled struct{ *bucketed }

func (t troubled) Status() answer.Cluster {
	status := t.bucketed.Status()
	status.Files = &answer.ClusterFiles{State: answer.FilesActive, Lost: 1, Overdue: 2, OverdueMS: 7_200_000}
	status.Nodes = append(status.Nodes, answer.ClusterNode{ID: "n2", Files: answer.FilesUnreachable, FilesProblem: "AccessDenied"})
	return status
}

func TestClusterFilesShowsAndChecksFaultsOfTheBucket(t *testing.T) {
	cluster := troubled{new(bucketed)}
	server := httptest.NewServer(httpapi.New(httpapi.Config{Door: always(msg.Reply{}), Cluster: func() (httpapi.Cluster, *msg.Error) { return cluster, nil }}))
	defer server.Close()
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{"files", 0, "lost objects: 1;"},
		{"files", 0, "should have been deleted: 2, the oldest 2h0m0s ago"},
		{"files", 0, "at node n2, the bucket is unreachable: AccessDenied\n"},
		{"status", 0, "at node n2, the bucket is unreachable: AccessDenied\n"},
		{"files check", 0, "checked 7 objects"},
		{"files check --full", 1, "c-01    3      cached"},
		{"files check --full", 1, "1 of 7 objects are lost: add --repair"},
		{"files check --full --json", 1, `"lost":1,"repaired":0,"faults":[{"name":"c-01"`},
		{"files check --full --repair", 0, "0 lost, 1 repaired"},
	} {
		got := runAt(t, strings.TrimPrefix(server.URL, "http://"), "", strings.Fields("cluster "+c.line)...)
		if got.code != c.code || !strings.Contains(got.stdout+got.stderr, c.want) || strings.Contains(got.stdout, "\x1b") {
			t.Errorf("%s: got %+v, want the code %d with %q, and no control character", c.line, got, c.code, c.want)
		}
	}
}

func TestRelocateNeedsAnAddressAndADatabase(t *testing.T) {
	for line, want := range map[string]string{"": "ADDRESS", " s3://second/shop": "name the database with --cluster"} {
		if got := runCommand(t, always(msg.Reply{}), "", strings.Fields("cluster files relocate"+line)...); got.code != 2 || !strings.Contains(got.stderr, want) {
			t.Errorf("%q: got %+v, want a usage error with %q", line, got, want)
		}
	}
}
