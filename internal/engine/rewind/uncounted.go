package rewind

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// UncountedSignals judges the signals in a journal whose last turn has not recorded how many wait. It counts those that
// the code has certainly not received, and those of which the journal cannot tell. It reads the whole journal.
func UncountedSignals(stored [][]byte) (waiting, doubtful msg.SignalCounts) {
	journal, _ := Decode(stored) // without it, nothing is certain
	received := map[string]bool{}
	isIdle := true
	for n, entry := range slices.Backward(journal) {
		// The code waits for a signal only when it has received all with that name.
		for _, name := range entry.AwaitsSignals {
			received[name] = true
		}

		isIdle = isIdle && runsNoCode(journal[:n], &entry)
		for _, d := range entry.Deliveries {
			switch {
			case !d.IsSignal():
			case isIdle:
				waiting.Add(d.Name, 1)
			case !received[d.Name]:
				doubtful.Add(d.Name, 1)
			}
		}
	}
	return waiting, doubtful
}

// runsNoCode reports whether an entry only brings signals to a run that waits for none.
func runsNoCode(before []msg.Entry, e *msg.Entry) bool {
	if len(before) == 0 || e.Cut != 0 || slices.ContainsFunc(e.Deliveries, func(d msg.Delivery) bool { return d.Kind != msg.DeliverySignal }) {
		return false
	}

	// After local steps, a turn may put off a wait that is over, and the next turn then continues without a cause.
	last := &before[len(before)-1]
	mayContinue := last.Unfinished || last.Cut != 0 || (len(before) > 1 && before[len(before)-2].Unfinished)
	return last.Rules.Unified() && len(last.AwaitsSignals) == 0 && !mayContinue && len(e.Steps) == 0
}
