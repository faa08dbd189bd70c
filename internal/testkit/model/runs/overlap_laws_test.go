//go:build integration

package runs

import (
	"fmt"
	"slices"
	"time"
)

const lawOverlap = "20: a schedule that skips or waits begins a run on time exactly if none of its restarted runs is open"

// judgeOverlaps sees each restart as the beginning of a sleep.
func judgeOverlaps(t *trial) error {
	isBusy := func(at time.Duration) bool {
		return slices.ContainsFunc(t.all(asleep), func(r record) bool { return r.at < at && at < r.at+r.Takes })
	}
	begun := t.all(attempted)
	for _, r := range begun {
		if isBusy(r.at) {
			return fmt.Errorf("%s begins at %v, beside a restarted run", r.Key, r.at)
		}
	}

	for hour := time.Hour; hour < t.records[len(t.records)-1].at; hour += time.Hour {
		if !isBusy(hour) && !slices.ContainsFunc(begun, func(r record) bool { return (r.at - hour).Abs() < time.Second }) {
			return fmt.Errorf("no run begins at %v, although none is open", hour)
		}
	}
	return nil
}
