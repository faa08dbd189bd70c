package scan

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/openrows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file has what a survey needs to use the index of open work.

// WantsOnlyDeferred reports whether a survey selects just the items with msg.ObstacleDeferred. Each is an unreceived
// request, whose run has an uncounted row, or an input of a live instance.
func WantsOnlyDeferred(q *msg.Survey) bool {
	return q.Subject == msg.SubjectWaiting && q.Conditions == 1<<msg.ObstacleDeferred
}

// OpenClasses returns the classes of the index that name all instances of a survey, or none. The overview and a survey
// of deferred items also need the live instances, and a survey of activities those of the hidden kinds.
func OpenClasses(q *msg.Survey) openrows.Classes {
	switch {
	case WantsOnlyDeferred(q):
		return 1 << openrows.UncountedItems
	case q.Subject == msg.SubjectWaiting, q.Subject == msg.SubjectActivities && !(&msg.Kind{Name: q.Kind}).Hidden():
		return 1<<openrows.Item | 1<<openrows.UncountedItems
	case q.Subject == msg.SubjectOverview && q.Kind == "" && q.FromIndex:
		return 1 << openrows.Trouble
	case q.Subject != msg.SubjectTimers:
		return 0
	}

	classes := openrows.Classes(1 << openrows.UncountedTimers)
	include := func(c msg.Condition, more openrows.Classes) {
		if q.Conditions == 0 || q.Conditions&(1<<c) != 0 {
			classes |= more
		}
	}
	include(msg.ConditionReminder, 1<<openrows.Reminder)
	include(msg.ConditionTimer, 1<<openrows.Timer)
	include(msg.ConditionMessage, 1<<openrows.Start|1<<openrows.Delayed)
	return classes
}

// UnwantedDelays returns the classes of timers that are also items, and whose items a survey cannot select. The class
// Delayed holds only for entities, because a workflow may queue a delayed start early.
func UnwantedDelays(q *msg.Survey) openrows.Classes {
	const ofScheduledRuns = 1<<msg.ObstacleTime | 1<<msg.ObstaclePaused | 1<<msg.ObstacleParked
	switch {
	case q.Subject == msg.SubjectActivities:
	case q.Subject != msg.SubjectWaiting, q.Conditions == 0, q.Conditions&(1<<msg.ObstacleTime) != 0, WantsOnlyDeferred(q):
		return 0
	case q.Conditions&ofScheduledRuns != 0:
		return 1 << openrows.Delayed
	}
	return 1<<openrows.Delayed | 1<<openrows.Start
}

// IsPlainPage reports whether a survey begins a page of timers or items, and the index has all that it selects by.
// The obstacle of an item is not stored.
func IsPlainPage(q *msg.Survey) bool {
	plain := msg.Survey{
		Partition: q.Partition, Subject: q.Subject, Depth: q.Depth, Kind: q.Kind,
		Limit: q.Limit, Descending: q.Descending, After: q.After, Before: q.Before,
	}
	if q.Subject == msg.SubjectTimers {
		plain.Conditions = q.Conditions
	}
	return *q == plain && q.Subject != msg.SubjectActivities && q.Limit > 0 && q.Limit <= sliceWork
}

// BeginAgain ends a slice before the first instance. The next one is no plain page.
func (s *Scan) BeginAgain() { s.Next = msg.Ref{Kind: lettersKind} }

// AddEntities adds a number of entities and their bytes to an overview with Survey.FromCounts. Both may be negative.
func (s *Scan) AddEntities(kind string, count, bytes int) {
	s.tally(&msg.Tally{Kind: kind, Count: count, Bytes: bytes})
}

// DropEmptyKinds removes the tallies of kinds whose last entities have been deleted.
func (s *Scan) DropEmptyKinds() {
	tallies := slices.DeleteFunc(s.Tallies, func(t msg.Tally) bool { return t.Count == 0 })
	s.Tallies, s.tallies = nil, nil
	for n := range tallies {
		s.tally(&tallies[n])
	}
}
