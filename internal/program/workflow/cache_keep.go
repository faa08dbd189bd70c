package workflow

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file decides which runs stay in memory after a turn. The cache then bounds their number and size. The file also has the
// cache's record of the latest erased runs.

const (
	// farAway is the delay from which a run that waits only for a timer is not kept: it
	// takes 10 KiB, and executing a short journal again takes about 100 µs.
	farAway = time.Minute

	// costlyEntries is the length of a journal from which a replay costs clearly more than a turn.
	costlyEntries = 32
	// costlySleepMax is the longest sleep for which a run with such a journal is kept. Without this bound,
	// monthly subscriptions would push busy runs out of the cache, and hold variables that it does not count.
	costlySleepMax = time.Hour

	// backlogDeliveries in one turn suggest that more of them wait.
	backlogDeliveries = 64
)

// isWorthKeeping reports whether the run should stay in memory after a turn.
func (r *run) isWorthKeeping(t *msg.Turn) bool {
	// An ended run gets no further turn, so its data would stay in memory beyond its retention.
	if r.end.phase == phaseEnded || t.Checks() {
		return false
	}
	if t.Mode == msg.ModeQuery {
		return true
	}
	if !r.hasCostlyReplay() {
		return r.resumesBefore(r.now.Add(farAway))
	}

	// If each signal or timer replayed such a journal, the cost of the run would grow with the square of its length.
	// A signal suggests that others will follow, however long the run sleeps.
	isSignal := func(d msg.Delivery) bool { return d.Kind == msg.DeliverySignal }
	return r.resumesBefore(r.now.Add(costlySleepMax)+1) || slices.ContainsFunc(t.Deliveries, isSignal)
}

// hasCostlyReplay reports whether the journal has many entries, or a few large ones.
func (r *run) hasCostlyReplay() bool {
	entries := r.cursor.Entries()
	return entries >= costlyEntries || (entries >= longEntries && r.delivered >= longBytes)
}

// resumesBefore reports whether the run may continue before some time. It is false only for a run that waits for
// nothing but later timers.
func (r *run) resumesBefore(limit msg.Time) bool {
	if last := r.work.open[r.cursor.Steps()]; r.cursor.Continues() || r.pace.rests || last != nil && last.kind != msg.StepTimer {
		return true
	}
	for _, f := range r.work.open {
		if f.kind != msg.StepTimer || f.due < limit {
			return true
		}
	}
	for _, c := range r.strands.coroutines {
		if slices.ContainsFunc(c.waits, func(f *Future) bool { return f.signal != nil }) {
			return true
		}
	}
	return false
}

// erasuresMin is the number of erasures that a cache remembers at least, and half of the most. An erasure matters
// only until the turn that it has abandoned ends, and a node needs far longer for so many than for a turn.
const erasuresMin = 4096

// erasures has the latest erased IDs, each with the highest number of an erased run. The zero value is empty.
type erasures struct {
	newer, older map[msg.Ref]msg.Index
}

func (e *erasures) add(target msg.Ref, last msg.Index) {
	if e.newer == nil || len(e.newer) == erasuresMin {
		e.older = e.newer
		e.newer = map[msg.Ref]msg.Index{}
	}
	e.newer[target] = last
}

// has reports whether a run was erased.
func (e *erasures) has(r *run) bool {
	if e.newer == nil {
		return false
	}
	last := max(e.newer[r.target], e.older[r.target])
	return last != 0 && r.number <= last
}
