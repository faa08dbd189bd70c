//go:build integration

package bench

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/bench/internal/overload"
)

func TestWorkloadsOfOverloadReportTheirFigures(t *testing.T) {
	for _, arguments := range []string{"rush-mixed", "bulk-worker", "bulk-import --replicas 3"} {
		printed, _, err := runBench(t, t.Context(), strings.Fields("--json --keys 5 --duration 100ms --workload "+arguments)...)
		if err != nil {
			t.Fatalf("%s: %v", arguments, err)
		}
		var r overload.Result
		if err := json.Unmarshal([]byte(printed), &r); err != nil || r.IdleMS == 0 || (r.RushResult == nil) == (r.BulkResult == nil) {
			t.Errorf("%s prints %s (error %v), want the figures of a rush or of bulk work", arguments, printed, err)
		}
	}
}
