//go:build integration

package bench

import (
	"encoding/json"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestTokensOfStreamsAreMeasuredBesideEntriesOfAFeed(t *testing.T) {
	fulltest.Slow(t, "measures in real time")
	stdout, stderr, err := runBench(t, t.Context(), "--workload", "stream", "--concurrency", "3", "--duration", "200ms", "--json")
	if err != nil || stderr != "" {
		t.Fatalf("got error %v, %q and\n%s", err, stderr, stdout)
	}
	var r streamResult
	if err := json.Unmarshal([]byte(stdout), &r); err != nil || r.Streams != 3 || min(r.TokensPerSecond, r.EntriesPerSecond, r.Ratio) <= 0 {
		t.Errorf("a figure is missing (error %v): %s", err, stdout)
	}
}
