//go:build integration

package bench

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestFinishedPrintsMemoryAfterEachTenth(t *testing.T) {
	stdout, stderr, err := runBench(t, t.Context(), "--workload", "finished", "--keys", "50", "--json")
	lines := strings.Split(strings.TrimSpace(stdout), "\n")
	if err != nil || len(lines) != 10 {
		t.Fatalf("got %d lines and %v, want 10\n%s", len(lines), err, stderr)
	}
	for n, line := range lines {
		var r finishedResult
		if err := json.Unmarshal([]byte(line), &r); err != nil || r.Keys != 5*(n+1) || r.ResidentMiB <= 0 || r.LiveMiB <= 0 {
			t.Errorf("a figure is missing or wrong: %s: %v", line, err)
		}
	}
}
