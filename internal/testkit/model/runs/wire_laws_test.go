//go:build integration

package runs

import (
	"fmt"
	"slices"
)

// This file judges the activities that run at most once.

// The outcomes that say something about the function of an activity.
const (
	succeeded event = "success"
	failed    event = "failure"
	expired   event = "deadline"
	unknown   event = "unknown"
)

func judgeBeginnings(t *trial) error {
	begun := map[string]bool{}
	for _, r := range t.all(attempted) {
		if begun[r.Key] {
			return fmt.Errorf("%s begins again at %v", r.Key, r.at)
		}
		begun[r.Key] = !r.Inline
	}
	if t.endedAt.IsZero() {
		return fmt.Errorf("the run is still %s", t.status)
	}
	return nil
}

func judgeOutcomes(t *trial) error {
	for n, r := range t.records {
		_, begun := t.first(attempted, r.Key)
		_, effective := t.first(done, r.Key)
		wasEnded := slices.ContainsFunc(t.records[:n], func(action record) bool { return action.Key == "crash" || action.Key == "stop" })
		interrupted := wasEnded || (r.Deadline != 0 && r.at >= r.Deadline)

		isPlain := r.Manner != "" && r.Manner != refuses
		isTrue := map[event]bool{succeeded: effective, failed: begun && !effective && !isPlain, expired: !begun, unknown: interrupted || isPlain}
		if t.root.Has("single") { // its errors and timeouts are those of an ordinary activity
			isTrue[failed] = begun && !effective
			isTrue[expired] = r.Deadline != 0 && r.at+precision >= r.Deadline
			isTrue[unknown] = wasEnded
		}
		if holds, isOutcome := isTrue[r.event]; isOutcome && !holds {
			return fmt.Errorf("%s has the outcome %s at %v; begun: %v, effect: %v", r.Key, r.event, r.at, begun, effective)
		}
	}
	return nil
}

func judgeRepairs(t *trial) error {
	successes := map[string]bool{}
	for _, r := range t.all(succeeded) {
		successes[r.id] = true
	}
	paid := map[string]bool{}
	for _, r := range t.records {
		switch {
		case r.event == attempted && r.Effect == charged && paid[r.Key]:
			return fmt.Errorf("%s is wired again at %v", r.Key, r.at)
		case r.event == charged:
			paid[r.Key] = successes[r.id]
		case r.event == refunded:
			paid[r.Key] = false
		}
	}
	if t.endedAt.IsZero() {
		return fmt.Errorf("the run is still %s", t.status)
	}
	return nil
}
