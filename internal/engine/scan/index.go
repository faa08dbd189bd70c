package scan

import (
	"math"

	"github.com/holdfast-io/holdfast/internal/engine/runrows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file answers surveys from the index of runs, with the same findings as a visit of each run.

// IndexedRowsMax bounds the rows of a reply from the index. With the longest ids, it still fits into a frame between nodes.
const IndexedRowsMax = 16_384

// RowOf returns the row of a run in the index. A run is parked only in memory, so the row ignores that.
func RowOf(i *Instance) (runrows.Listing, runrows.Value) {
	s := Scan{Sum: Sum{Survey: msg.Survey{Subject: msg.SubjectOverview}}}
	i.Parked = nil
	t := s.trouble(i)
	class := runrows.Class(s.condition(i, t.Condition))
	if t.Cause != 0 {
		class |= runrows.Troubled
	}
	if hasUnreceived(i.Workflow) {
		class |= runrows.Unreceived
	}
	if i.Workflow.Scheduled() {
		class |= runrows.Scheduled
	}
	return ListingOf(class, i.Workflow, i.Bytes),
		runrows.Value{Since: max(t.First, i.Workflow.EndedAt), Cause: t.Cause, Activity: t.Handler, Attempts: t.Attempts, Due: t.Due}
}

// ListingOf returns the listing of a run with a class.
func ListingOf(class runrows.Class, w *msg.Workflow, bytes int) runrows.Listing {
	return runrows.Listing{Started: w.StartedAt, Bytes: uint32(min(uint64(bytes), math.MaxUint32)), Class: class}
}

// FitsIndex reports whether a survey asks for the index, and the index has all that it selects by.
func FitsIndex(q *msg.Survey) bool {
	switch {
	case !q.FromIndex || q.View != 0 || q.Depth != msg.DepthPlace || q.Edition != 0 || q.Key+q.KeyMin+q.KeyMax+q.Prefix+q.Schedule+q.Find+q.Attribute != "":
		return false
	case q.Subject == msg.SubjectOverview:
		return q.Kind == "" && q.Cause == 0
	}
	return q.Subject == msg.SubjectRuns && q.From.Kind == "" && q.Limit > 0 && q.Limit <= IndexedRowsMax
}

// Add examines an instance in place of its row in the index.
func (s *Scan) Add(i *Instance) {
	s.Examined++
	s.examine(i)
}

// ReadIndex adds the rows of the index to the findings. ErrorOf returns the error of the trouble in the row of an
// instance. ReadIndex waits for storage, and panics with a rows.Failure if a read fails.
func (s *Scan) ReadIndex(r *runrows.Reader, errorOf func(instance [][]byte) *msg.Error) {
	for n := range r.Groups {
		switch g := &r.Groups[n]; {
		case g.Count == 0:
		case s.Subject == msg.SubjectOverview:
			s.tallyGroup(r, g, errorOf)
		case s.Cause != 0:
			s.listCause(r, g, errorOf)
		default:
			s.listGroup(r, g)
		}
	}
	s.Examined += r.Examined
	s.Untallied = s.Omitted
	s.Cut()
}

// oldest returns the first start in a span of a group, and reports whether there is one.
func oldest(r *runrows.Reader, g *runrows.Group, span runrows.Span) (started msg.Time, found bool) {
	r.Each(g, span, func(row runrows.Row) bool {
		started, found = row.Started, true
		return false
	})
	return started, found
}

// tallyGroup adds a group to the overview. It reads all its rows only if they have troubles or unreceived signals.
func (s *Scan) tallyGroup(r *runrows.Reader, g *runrows.Group, errorOf func([][]byte) *msg.Error) {
	first, _ := oldest(r, g, runrows.Span{})
	s.tally(&msg.Tally{Kind: g.Kind, Condition: g.Class.Condition(), Count: g.Count, Bytes: g.Bytes, First: first})
	if g.Class&runrows.Unreceived != 0 {
		s.tallyUnreceivedGroup(r, g)
	}
	if g.Class&runrows.Troubled == 0 {
		return
	}

	var troubles Sum
	t := msg.Tally{Kind: g.Kind, Condition: msg.ConditionRetrying, Count: 1}
	if g.Class.Condition() == msg.ConditionFailed {
		t.Condition = msg.ConditionFailed
	}
	r.Each(g, runrows.Span{}, func(row runrows.Row) bool {
		v := row.Value()
		t.Key = row.Ref().Key
		t.Cause = v.Cause
		t.Handler = v.Activity
		t.First = v.Since
		t.Last = v.Since
		t.Attempts = v.Attempts
		t.Due = v.Due
		if v.Due <= s.now { // the attempt runs, which no row says
			t.Due = 0
		}
		troubles.tally(&t)
		return true
	})

	// The index has no errors. Read one run of each cause to get its error.
	s.Omitted += troubles.Omitted
	for n := range troubles.Tallies {
		cause := &troubles.Tallies[n]
		cause.Err = errorOf(r.Instance(msg.Ref{Kind: g.Kind, Key: cause.Key}))
		s.tally(cause)
	}
}

// listGroup adds a group to a list of runs.
func (s *Scan) listGroup(r *runrows.Reader, g *runrows.Group) {
	conditions := uint32(1) << g.Class.Condition()
	if g.Class&runrows.Scheduled != 0 {
		conditions |= Scheduled
	}
	selected := s.selects(conditions)
	if !selected && !s.Counted {
		return
	}

	span := runrows.Span{Since: s.Since, Until: max(s.Until, 0)}
	first, found := oldest(r, g, span)
	if !found || s.Until < 0 {
		return
	}
	if s.Uncounted {
		if selected {
			s.keepFirst(r, g, span)
		}
		return
	}

	count := s.countStarted(r, g, span)
	if s.Counted {
		s.tally(&msg.Tally{Kind: g.Kind, Condition: g.Class.Condition(), Count: count, First: first})
	}
	if selected {
		s.Total += count - s.countLater(r, g)
		s.keepFirst(r, g, span)
	}
}

// countStarted returns the number of rows in a span. Without Since, it reads only the rows after the span.
func (s *Scan) countStarted(r *runrows.Reader, g *runrows.Group, span runrows.Span) int {
	switch {
	case s.Since > 0:
		return r.Count(g, span)
	case s.Until == 0 || s.Until == msg.Never:
		return g.Count
	}
	return g.Count - r.Count(g, runrows.Span{Since: s.Until + 1})
}

// countLater returns the number of runs that had started at Until, and match only later.
func (s *Scan) countLater(r *runrows.Reader, g *runrows.Group) (count int) {
	if !g.Class.HasValue() || !s.matchesOnlyLater(msg.Never) {
		return 0
	}
	r.Each(g, runrows.Span{Since: max(s.Since, s.Until-g.Longest), Until: s.Until}, func(row runrows.Row) bool {
		if s.matchesOnlyLater(row.Value().Since) {
			count++
		}
		return true
	})
	return count
}

// keepFirst keeps the rows of a group that may belong to the page.
func (s *Scan) keepFirst(r *runrows.Reader, g *runrows.Group, span runrows.Span) {
	s.Cut()
	span.After, span.Before = s.After, s.Before
	span.Descending = s.Descending
	if s.Descending {
		span.After, span.Before = s.Before, s.After
	}

	kept := 0
	r.Each(g, span, func(row runrows.Row) bool {
		if s.Until > 0 && s.matchesOnlyLater(row.Value().Since) {
			return true
		}
		ref := row.Ref()
		if !s.SelectsParent(ref) {
			return true
		}
		s.keep(&msg.Row{Place: msg.Place{Time: row.Started, Ref: ref}, Partition: s.Partition, Condition: g.Class.Condition()})
		kept++
		return kept != s.Limit
	})
}
