//go:build integration

package bench

import (
	"encoding/json"
	"fmt"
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

func TestWorkloadsBesideComputingReportEachKindOfCall(t *testing.T) {
	for arguments, want := range map[string]string{
		"beside-batch --replicas 3": "4 orders, 1 updates",
		"beside-fanout":             "1 first, 1 later, 1 within",
		"beside-step":               "1 steps, 1 updates",
	} {
		printed, _, err := runBench(t, t.Context(), strings.Fields("--json --keys 2 --duration 100ms --workload "+arguments)...)
		if err != nil {
			t.Fatalf("%s: %v", arguments, err)
		}
		var r overload.BesideResult
		if err := json.Unmarshal([]byte(printed), &r); err != nil {
			t.Fatalf("%s prints %s: %v", arguments, printed, err)
		}
		var got []string
		for _, c := range r.Calls {
			got = append(got, fmt.Sprint(c.Count, " ", c.Name))
		}
		if strings.Join(got, ", ") != want || r.Calls[0].P95 < 1000 {
			t.Errorf("%s prints %s, want %s, with the partner's second", arguments, printed, want)
		}
	}
}
