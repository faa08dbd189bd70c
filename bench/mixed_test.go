//go:build integration

package bench

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// One caller is held up for half a second, so all requests that are due meanwhile are late.
func TestStallCountsForTheRequestsBehindIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTimetable(100, 4*time.Second)
		a.run(t.Context(), 1, func(_ context.Context, number int64) (requestKind, error) {
			if number == 200 {
				time.Sleep(500 * time.Millisecond)
			}
			if number == 7 {
				return mixedUpdate, errors.New("refused")
			}
			return mixedRead, nil
		})
		var r mixedResult
		a.report(&r)
		if r.Operations != 399 || r.Errors != 1 || r.P50 != 0 || r.P99 < 450e3 || r.Max != 500e3 || r.WorstSecond != 3 || r.WorstSecondP50 == 0 {
			t.Errorf("got %+v, want one error, and 50 late requests in second 3", r)
		}
	})
}

func TestRequestsThatAreNeverSentAreErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTimetable(10, time.Second)
		a.run(t.Context(), 2, func(ctx context.Context, _ int64) (requestKind, error) {
			<-ctx.Done()
			return mixedRead, ctx.Err()
		})
		var r mixedResult
		if a.report(&r); r.Operations != 0 || r.Errors != 10 {
			t.Errorf("got %d answers and %d errors, want 10 errors", r.Operations, r.Errors)
		}
	})
}

func TestMixedWorkloadAnswersEachKindOfRequest(t *testing.T) {
	stdout, stderr, err := runBench(t, t.Context(), "--workload", workloadMixed, "--keys", "50", "--rate", "500", "--duration", "200ms", "--concurrency", "8", "--json")
	var r mixedResult
	if err := errors.Join(err, json.Unmarshal([]byte(stdout), &r)); err != nil {
		t.Fatalf("%v\n%s", err, stderr)
	}
	if r.Operations != 100 || r.Errors != 0 || r.ReadP50 <= 0 || r.UpdateP50 <= 0 || r.WorkflowP50 <= 0 {
		t.Errorf("got %s%s, want 100 answers of three kinds", stdout, stderr)
	}
}
