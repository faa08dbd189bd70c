package translate

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file finds a parent by the hash of its id, in the index of runs.

// parentMargins are the periods before and after the children's starts in which the search looks first. Most parents have
// started shortly before their children. The last search has no bounds, so it also finds a run whose start has moved meanwhile.
var parentMargins = []time.Duration{100 * time.Millisecond, 10 * time.Second, time.Hour, 0}

// parentSearch finds the runs for which some starters stand.
type parentSearch struct {
	wanted      map[msg.Starter]bool    // by the next search
	found       map[msg.Starter]msg.Ref // zero if it has no run
	first, last msg.Time                // of the starts of the children
}

// want adds the parent of a child to the next search.
func (s *parentSearch) want(child *msg.Workflow) {
	s.wanted[child.Starter] = true
	if s.first == 0 || child.StartedAt < s.first {
		s.first = child.StartedAt
	}
	s.last = max(s.last, child.StartedAt)
}

// find returns the id of a starter, which is zero if it has no run.
func (s *parentSearch) find(ctx context.Context, d Door, starter msg.Starter) (msg.Ref, *msg.Error) {
	if parent, searched := s.found[starter]; searched {
		return parent, nil
	}

	s.wanted[starter] = true
	for starters := range slices.Chunk(slices.Sorted(maps.Keys(s.wanted)), sendersMax) {
		if err := s.search(ctx, d, slices.Clone(starters)); err != nil {
			return msg.Ref{}, err
		}
		for _, one := range starters {
			if _, isFound := s.found[one]; !isFound {
				s.found[one] = msg.Ref{}
			}
			delete(s.wanted, one)
		}
	}
	return s.found[starter], nil
}

// search widens its period until it has found all of some sorted starters.
func (s *parentSearch) search(ctx context.Context, d Door, missing []msg.Starter) *msg.Error {
	for _, margin := range parentMargins {
		q := msg.Survey{Subject: msg.SubjectRuns, FromIndex: true, Uncounted: true, Limit: len(missing)}
		q.SetParents(missing)
		if margin > 0 {
			q.Since, q.Until = max(s.first.Add(-margin), 1), s.last.Add(margin)
		}

		hasVisitedAll, err := s.survey(ctx, d, q)
		missing = slices.DeleteFunc(missing, func(one msg.Starter) bool { return s.found[one].Kind != "" })
		if err != nil || len(missing) == 0 || hasVisitedAll {
			return err
		}
	}
	return nil
}

// survey notes the parents that a survey finds, and reports whether it has covered all times. It does so if a partition
// lacks its index, because each period would cost a scan there.
func (s *parentSearch) survey(ctx context.Context, d Door, q msg.Survey) (hasVisitedAll bool, _ *msg.Error) {
	for at, partitions := q, 1; int(at.Partition) < partitions; at.Partition++ {
		isScan := false
		err := SlicesOfPartition(ctx, d.Do, new(at), func(f *msg.Findings) bool {
			partitions = f.Partitions
			for n := range f.Rows {
				s.found[msg.StarterOf(f.Rows[n].Ref)] = f.Rows[n].Ref
			}
			isScan = q.Until != 0 && f.Next.Kind != ""
			return !isScan
		})
		if err != nil {
			return false, err
		}
		if isScan {
			q.Since, q.Until = 0, 0
			return s.survey(ctx, d, q)
		}
	}
	return q.Until == 0, nil
}
