package retry

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestRepeatEndsWithTheFirstResultThatCannotChange(t *testing.T) {
	passes, lost := Result{Retryable: true}, Result{Retryable: true, Unknown: true}
	for name, c := range map[string]struct {
		results []Result
		known   bool
	}{
		"an answer":                              {[]Result{{}}, true},
		"an answer after a lost one":             {[]Result{lost, {}}, true},
		"an answer after errors that pass":       {[]Result{passes, passes, passes, {}}, true},
		"a timeout":                              {[]Result{{Unknown: true}}, false},
		"a refusal":                              {[]Result{{Refused: true}}, true},
		"a refusal after a lost answer":          {[]Result{lost, {Refused: true}}, false},
		"a timeout after an error that passes":   {[]Result{passes, {Unknown: true}}, false},
		"a refusal after an error that can pass": {[]Result{passes, {Refused: true}}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			policy, attempts := Policy{}.WithDefaults(), 0
			known := policy.Repeat(t.Context(), func() Result {
				attempts++
				return c.results[attempts-1]
			})
			if known != c.known || attempts != len(c.results) {
				t.Errorf("%s: got known %v after %d attempts, want %v after %d", name, known, attempts, c.known, len(c.results))
			}
		})
	}
}

func TestRepeatEndsWithTheLimitOrTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		policy := Policy{Limit: 3 * time.Second}.WithDefaults()
		busy := func() Result { return Result{Retryable: true} }
		began := time.Now()
		policy.Repeat(t.Context(), busy)
		if took := time.Since(began); took < 3*time.Second || took > 3*time.Second+pauseMax {
			t.Errorf("without a deadline, Repeat ended after %v, want 3s and one pause at most", took)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		began = time.Now()
		policy.Repeat(ctx, busy)
		if took := time.Since(began); took != 5*time.Second {
			t.Errorf("with a deadline, Repeat ended after %v, want 5s", took)
		}
	})
}

func TestLongWaitAtAServerOutlastsManyDeployments(t *testing.T) {
	for name, c := range map[string]struct {
		left     bool
		each     time.Duration
		attempts int
	}{
		"a call behind a lock":         {true, time.Hour, 20},
		"a server that keeps crashing": {true, 9 * time.Second, 8},
		"a handler that hangs":         {false, time.Hour, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			policy := Policy{}.WithDefaults()
			attempts := 0
			policy.Repeat(t.Context(), func() Result {
				Sleep(t.Context(), c.each)
				attempts++
				return Result{Retryable: attempts < 20, Left: c.left}
			})
			if attempts != c.attempts {
				t.Errorf("%s: got %d attempts, want %d", name, attempts, c.attempts)
			}
		})
	}
}
