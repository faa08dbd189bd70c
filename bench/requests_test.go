//go:build integration

package bench

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestRequestsAreMeasuredBesideUpdates(t *testing.T) {
	fulltest.Slow(t, "measures in real time")
	stdout, stderr, err := runBench(t, t.Context(), "--workload", "request", "--concurrency", "2", "--keys", "20", "--duration", "20ms", "--json")
	if err != nil || stderr != "" {
		t.Fatalf("got error %v, %q and\n%s", err, stderr, stdout)
	}
	var seen []string
	for line := range strings.Lines(stdout) {
		var r viewResult
		if err := json.Unmarshal([]byte(line), &r); err != nil || r.OpsPerSecond <= 0 || r.P50 <= 0 {
			t.Errorf("a figure is missing (error %v): %s", err, line)
		}
		seen = append(seen, r.Case)
	}
	if got, want := strings.Join(seen, ", "), "update, request"; got != want {
		t.Errorf("the lines are %s, want %s", got, want)
	}
}
