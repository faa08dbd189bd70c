package scan

import (
	"github.com/holdfast-io/holdfast/internal/engine/runrows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// listCause is listGroup for a survey with a cause. It reads all rows of a group with troubles, and none of the others.
func (s *Scan) listCause(r *runrows.Reader, g *runrows.Group, errorOf func([][]byte) *msg.Error) {
	isUnreceived := g.Class&runrows.Unreceived != 0 && s.Cause == causeOfUnreceived(g.Kind)
	if (!isUnreceived && g.Class&runrows.Troubled == 0) || s.Until < 0 {
		return
	}

	conditions := uint32(1) << g.Class.Condition()
	if g.Class&runrows.Scheduled != 0 {
		conditions |= Scheduled
	}
	hasCause := s.causeMatcher(r, g, errorOf)
	r.Each(g, runrows.Span{Since: s.Since, Until: s.Until, Descending: s.Descending}, func(row runrows.Row) bool {
		v := row.Value()
		if !isUnreceived && !hasCause(row, &v) {
			return true
		}
		if s.Counted {
			s.tally(&msg.Tally{Kind: g.Kind, Condition: g.Class.Condition(), Count: 1, First: row.Started})
		}
		found := msg.Row{Place: msg.Place{Time: row.Started, Ref: row.Ref()}, Condition: g.Class.Condition(), Cause: s.Cause}
		if !s.matchesOnlyLater(v.Since) && s.countAs(&found, conditions) {
			s.keep(&found)
		}
		return true
	})
}

// causeMatcher returns a function that reports whether a row of a group with troubles has the cause of the survey.
func (s *Scan) causeMatcher(r *runrows.Reader, g *runrows.Group, errorOf func([][]byte) *msg.Error) func(runrows.Row, *runrows.Value) bool {
	if !s.wantsOutage() {
		return func(_ runrows.Row, v *runrows.Value) bool { return v.Cause == s.Cause }
	}

	condition := msg.ConditionRetrying
	if g.Class.Condition() == msg.ConditionFailed {
		condition = msg.ConditionFailed
	}

	// An outage depends on the code of the error, which no row has. The runs with one text share it, so one of them is read.
	known := map[tallyKey]bool{}
	return func(row runrows.Row, v *runrows.Value) bool {
		key := tallyKey{cause: v.Cause, handler: v.Activity}
		matches, isKnown := known[key]
		if !isKnown {
			t := msg.Tally{Kind: g.Kind, Condition: condition, Cause: v.Cause, Handler: v.Activity}
			if t.Handler != "" {
				t.Err = errorOf(r.Instance(row.Ref()))
			}
			matches = s.evenCauseOf(&t) == s.Cause
			known[key] = matches
		}
		return matches
	}
}
