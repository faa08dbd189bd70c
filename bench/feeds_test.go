//go:build integration

package bench

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestFeedsAreMeasuredBesideTheirComparisons(t *testing.T) {
	fulltest.Slow(t, "measures in real time")
	stdout, stderr, err := runBench(t, t.Context(), "--workload", "feed-idle,feed,feed-post", "--concurrency", "2", "--keys", "200", "--duration", "20ms", "--json")
	if err != nil || stderr != "" {
		t.Fatalf("got error %v, %q and\n%s", err, stderr, stdout)
	}
	idle, rest, _ := strings.Cut(stdout, "\n")
	if !strings.Contains(idle, `"keys":200,"kib_per_listener":`) {
		t.Errorf("got %s, want the memory of 200 listeners", idle)
	}
	var seen []string
	for line := range strings.Lines(rest) {
		var r viewResult
		if err := json.Unmarshal([]byte(line), &r); err != nil || r.OpsPerSecond <= 0 || r.P50 <= 0 {
			t.Errorf("a figure is missing (error %v): %s", err, line)
		}
		seen = append(seen, r.Case)
	}
	if got, want := strings.Join(seen, ", "), "update, append, append to listener, bare client, backlog of 500, append to receiver"; got != want {
		t.Errorf("the lines are %s, want %s", got, want)
	}
}
