//go:build integration

package bench

import (
	"bytes"
	"encoding/json"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestClusterLinesHaveComparisonsAndLeaveNoSchema(t *testing.T) {
	fulltest.Drill(t)
	directory := diskDirectory(t)
	db := database.ForTest(t)
	cases := [][]string{
		{"forward", "ops_per_second", "syncs_per_second", "commit_p50_us", "share_of_embedded", "update_p50_us"},
		{"move", "moves", "pause_p99_ms"},
		{"takeover", "moves", "pause_max_ms"},
	}
	for _, c := range cases[:fulltest.Count(2, 3)] {
		var out bytes.Buffer
		arguments := strings.Fields("--groups 4 --concurrency 4 --keys 200 --duration 400ms --json --workload " + c[0])
		if err := command(t.Context(), append(arguments, "--cluster", db.URL(), "--data", directory), &out, os.Stderr); err != nil {
			t.Fatal(err)
		}
		var fields map[string]any
		if err := json.NewDecoder(&out).Decode(&fields); err != nil {
			t.Fatal(err)
		}
		for _, name := range c[1:] {
			if got, _ := fields[name].(float64); got <= 0 {
				t.Errorf("%s: %s is %v, want above zero", c[0], name, fields[name])
			}
		}
	}
	conn, err := pgx.Connect(t.Context(), db.URL())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	var left int
	if err := conn.QueryRow(t.Context(), `SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'holdfast%'`).Scan(&left); err != nil || left != 0 {
		t.Errorf("got %d schemas and error %v, want none", left, err)
	}
}

// TestChainThroughTenLogGroupsSharesCommits counts the transactions that store the records of a call. A
// slow call has one more for each 5 ms, so the best call counts.
func TestChainThroughTenLogGroupsSharesCommits(t *testing.T) {
	fulltest.Drill(t)
	ctx, b := t.Context(), &bench{stderr: io.Discard}
	b.options.Cluster, b.options.Groups = database.ForTest(t).URL(), 16
	c, err := b.newCluster(ctx, 1, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	if err := c.start(ctx, 1); err != nil {
		t.Fatal(err)
	}
	conn, err := c.schema.Connect(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(ctx)
	call := newChainCaller(ctx, c.nodes[0], rand.New(rand.NewPCG(1, 1)))
	var before, commits, groups int64
	for range 500 {
		if err := conn.QueryRow(ctx, `SELECT coalesce(max(xmin::text::bigint), 0) FROM frame`).Scan(&before); err != nil {
			t.Fatal(err)
		}
		if err := call(); err != nil {
			t.Fatal(err)
		}
		const count = `SELECT count(DISTINCT xmin::text), count(DISTINCT grp) FROM frame WHERE xmin::text::bigint > $1`
		if err := conn.QueryRow(ctx, count, before).Scan(&commits, &groups); err != nil {
			t.Fatal(err)
		}
		if commits <= 2 && groups >= chainLinks {
			t.Logf("%d commits for %d log groups", commits, groups)
			return
		}
	}
	t.Errorf("got %d commits for %d log groups, want at most 2 for %d", commits, groups, chainLinks)
}
