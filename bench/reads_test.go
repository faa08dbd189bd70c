//go:build integration

package bench

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
)

// TestReadsHaveASampleForEveryRouteAndPage fails when a new route or page has a placeholder without a value.
func TestReadsHaveASampleForEveryRouteAndPage(t *testing.T) {
	stdout, stderr, err := runBench(t, t.Context(), "--workload", workloadReads, "--keys", "1000", "--duration", "1us", "--json")
	if err != nil {
		t.Fatalf("%v\n%s", err, stderr)
	}

	results := map[string]readResult{}
	for line := range strings.Lines(stdout) {
		var r readResult
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		results[r.Read] = r

		// The server is no cluster, is no replica, keeps no backups, and has nothing with the last two names.
		isAbsent := regexp.MustCompile("cluster|replicas|backups|none|unknown").MatchString(r.Read)
		if r.Refusal != "" && !isAbsent {
			t.Errorf("%s: got %s, want an answer", r.Read, r.Refusal)
		}
	}
	for _, read := range []string{"GET /v1/waiting", "GET /v1/timers", "GET /v1/workflows/ship/sample/steps", "GET /ui/stuck", "holdfast overview"} {
		if results[read].Size == 0 {
			t.Errorf("%s: got %+v, want an answer", read, results[read])
		}
	}
}
