package scan

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// causesMax bounds the tallies with a cause, in case each failure has a text of its own.
const causesMax = 10_000

// Sum collects the findings of a survey: those of one slice, or of all slices of all partitions.
// It holds at most twice Limit rows.
type Sum struct {
	msg.Survey
	msg.Findings
	Omitted int // failures that are in no tally, because there are too many causes

	tallies map[tallyKey]int
}

type tallyKey struct {
	kind      string
	condition msg.Condition
	cause     msg.Cause
	handler   string
}

// Add adds the findings of a slice.
func (s *Sum) Add(f *msg.Findings) {
	s.Examined += f.Examined
	s.Total += f.Total
	s.Waiting += f.Waiting
	s.WaitingHidden += f.WaitingHidden
	s.Turns += f.Turns
	s.Reads += f.Reads
	s.Activities += f.Activities
	s.Records += f.Records
	s.Unfit += f.Unfit
	s.Omitted += f.Untallied
	s.Heavy = append(s.Heavy, f.Heavy...)
	s.Checking, s.Short = s.Checking || f.Checking, s.Short || f.Short
	s.noteWaiting(&f.Oldest)
	for n := range f.Rows {
		if s.wants(&f.Rows[n].Place) {
			s.keep(&f.Rows[n])
		}
	}
	for n := range f.Tallies {
		s.tally(&f.Tallies[n])
	}
	for _, d := range f.Doubts {
		s.noteDoubt(d)
	}
}

// compare orders places as the survey wants.
func (s *Sum) compare(a, b *msg.Place) int {
	if s.Descending {
		return b.Compare(a)
	}
	return a.Compare(b)
}

// wants reports whether a row may belong to the page.
func (s *Sum) wants(p *msg.Place) bool {
	return (s.After.Ref.Kind == "" || s.compare(p, &s.After) > 0) && (s.Before.Ref.Kind == "" || s.compare(p, &s.Before) < 0)
}

func (s *Sum) keep(r *msg.Row) {
	if s.Rows = append(s.Rows, *r); len(s.Rows) == 2*s.Limit {
		s.Cut()
	}
}

// Cut sorts the doubts and the rows, and drops those after their limits. Rows without a limit stay as they are.
func (s *Sum) Cut() {
	s.cutDoubts()
	if s.Limit == 0 {
		return
	}
	slices.SortFunc(s.Rows, func(a, b msg.Row) int { return s.compare(&a.Place, &b.Place) })
	if len(s.Rows) >= s.Limit {
		s.Rows, s.Before = s.Rows[:s.Limit], s.Rows[s.Limit-1].Place
	}
}

func (s *Sum) noteWaiting(p *msg.Place) {
	if p.Time > 0 && (s.Oldest.Time == 0 || p.Compare(&s.Oldest) < 0) {
		s.Oldest = *p
	}
}

// tally adds a tally. The example of a cause is the one with the smallest key, so that it seldom
// changes.
func (s *Sum) tally(t *msg.Tally) {
	key := tallyKey{t.Kind, t.Condition, t.Cause, t.Handler}
	n, found := s.tallies[key]
	switch {
	case !found && t.Cause != 0 && len(s.Tallies) >= causesMax:
		s.Omitted += t.Count
		return
	case !found:
		if s.tallies == nil {
			s.tallies = map[tallyKey]int{}
		}
		s.tallies[key], s.Tallies = len(s.Tallies), append(s.Tallies, *t)
		return
	}
	sum := &s.Tallies[n]
	sum.Count += t.Count
	sum.Bytes += t.Bytes
	sum.Waiting += t.Waiting
	sum.Attempts += t.Attempts
	sum.Restored += t.Restored
	sum.Missed += t.Missed
	sum.Failing += t.Failing
	sum.Paused += t.Paused
	sum.First, sum.Last = min(sum.First, t.First), max(sum.Last, t.Last)
	if t.Due > 0 && (sum.Due == 0 || t.Due < sum.Due) {
		sum.Due = t.Due
	}
	if t.Key < sum.Key {
		sum.Key, sum.Err = t.Key, t.Err
	}
}
