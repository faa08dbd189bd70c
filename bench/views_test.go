//go:build integration

package bench

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestViewsAreMeasuredBesideTheirComparisons(t *testing.T) {
	fulltest.Slow(t, "measures in real time")
	stdout, stderr, err := runBench(t, t.Context(), "--workload", "view,view-page", "--concurrency", "2", "--keys", "200", "--duration", "20ms", "--json")
	if err != nil || stderr != "" {
		t.Fatalf("got error %v, %q and\n%s", err, stderr, stdout)
	}
	var seen []string
	for line := range strings.Lines(stdout) {
		var r viewResult
		if err := json.Unmarshal([]byte(line), &r); err != nil || r.OpsPerSecond <= 0 || r.Share <= 0 || r.P50 <= 0 {
			t.Errorf("a figure is missing (error %v): %s", err, line)
		}
		seen = append(seen, fmt.Sprint(r.Case, " ", r.Keys))
	}
	if got, want := strings.Join(seen, ", "), "update 200, one view 200, rebuild 200, few 100, many 200"; got != want {
		t.Errorf("the lines are %s, want %s", got, want)
	}
}
