package schedule

import (
	"cmp"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps the times that are due and have not started.

const (
	// spansMax bounds the ranges that wait. Times that follow each other are one range, so only
	// backfills, manual runs, pauses and new rules add to them.
	spansMax = 100
	// BackfillMax limits the times of one backfill: ten weeks by the minute. More are a mistake in a date.
	BackfillMax = 100_000
	// countMax bounds the times of a cron expression that a turn counts: two years by the minute,
	// in about a second.
	countMax = 1 << 20
)

// reason is why a time runs. It is stored.
type reason string

// The reasons.
const (
	onTime   reason = ""       // the overlap policy applies
	caughtUp reason = "missed" // it is never skipped or cancelled
	asked    reason = "asked"  // by a backfill or an operator: likewise, and it starts during a pause
)

// span is successive times of a rule. It has its own rule, because that of the schedule may change.
type span struct {
	Rule   string   `json:"rule,omitempty"` // empty for a single time
	First  msg.Time `json:"first"`
	Last   msg.Time `json:"last"`
	Count  int64    `json:"count"` // at least 1
	Reason reason   `json:"reason,omitempty"`
}

// count returns the number of times of a rule from one of them up to a time. It counts at most
// limit times of a cron expression.
func count(repeat msg.Schedule, first, last msg.Time, limit int64) (n int64) {
	switch {
	case first > last:
		return 0
	case first == last:
		return 1
	case repeat.Every > 0:
		return int64(last-first)/int64(repeat.Every) + 1
	}
	for t := range repeat.Times(first) {
		if t > last || n == limit {
			break
		}
		n++
	}
	return n
}

// add lets times wait. It reports false if there is no room.
func (s *State) add(more span) bool {
	for n := range s.Waiting {
		if w := &s.Waiting[n]; w.Rule == more.Rule && w.Reason == more.Reason && repeatOf(w.Rule).Next(w.Last, w.Last) == more.First {
			w.Last, w.Count = more.Last, w.Count+more.Count
			return true
		}
	}
	if len(s.Waiting) == spansMax {
		return false
	}
	s.Waiting = append(s.Waiting, more)
	return true
}

// oldest returns the range with the oldest time that may start, or nil.
func (s *State) oldest() (oldest *span) {
	for n := range s.Waiting {
		if w := &s.Waiting[n]; (!s.Paused || w.Reason == asked) && (oldest == nil || w.First < oldest.First) {
			oldest = w
		}
	}
	return oldest
}

// take removes the oldest time from all ranges that begin with it, and returns a reason for it.
func (s *State) take(oldest msg.Time) (why reason) {
	for n := range s.Waiting {
		if w := &s.Waiting[n]; w.First == oldest {
			why = cmp.Or(why, w.Reason)
			w.Count = max(w.Count-1, 1) // new zone data may change the number
			if w.First = repeatOf(w.Rule).Next(oldest, oldest); w.First == 0 || w.First > w.Last {
				w.Count = 0
			}
		}
	}
	s.Waiting = slices.DeleteFunc(s.Waiting, func(w span) bool { return w.Count == 0 })
	return why
}

// dropOnTime skips the waiting times to which the overlap policy applies.
func (s *State) dropOnTime() {
	s.Waiting = slices.DeleteFunc(s.Waiting, func(w span) bool {
		if w.Reason == onTime {
			s.Skipped += w.Count
		}
		return w.Reason == onTime
	})
}
