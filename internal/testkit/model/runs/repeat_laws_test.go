//go:build integration

package runs

import "fmt"

// This file judges the effects that restarts repeat.

const (
	lawForce = "3: only a forced restart charges an item again, whether or not it was refunded"
	lawToken = "12: a repair without force charges no item under a second ID"
)

// forced is the event of a forced restart, which the operator notes before the request.
const forced event = "forced"

// judgeCharges sees a partner that honours idempotency keys, so only a charge with another ID is a repeat.
// It judges the charges under Attempt.ID. Those under a token have only judgeBooks.
func judgeCharges(t *trial) error {
	last := map[string]string{} // the ID of each item's latest charge since the last forced restart
	for _, r := range t.records {
		switch {
		case r.event == forced:
			clear(last)
		case r.event == charged && r.Token == "":
			if id, known := last[r.Key]; known && id != r.id {
				return fmt.Errorf("%s is charged again at %v, without a forced restart", r.Key, r.at)
			}
			last[r.Key] = r.id
		}
	}
	return nil
}
