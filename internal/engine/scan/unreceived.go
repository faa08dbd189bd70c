package scan

import (
	"github.com/holdfast-io/holdfast/internal/engine/runrows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file finds the runs that have ended with unreceived signals. They are no trouble, but those of a workflow have a
// cause, by which a list selects them.

func hasUnreceived(w *msg.Workflow) bool {
	return w.Signals != nil && len(w.Signals.Unreceived) > 0 && w.Status.Ended()
}

func causeOfUnreceived(workflow string) msg.Cause {
	return CauseOf(msg.ConditionCompleted, msg.Ref{Kind: workflow}, "unreceived signals", nil)
}

// IsUnreceived reports whether a tally counts such runs. They may have any status.
func IsUnreceived(t *msg.Tally) bool { return t.Condition == msg.ConditionCompleted && t.Cause != 0 }

func (s *Scan) tallyUnreceived(run msg.Ref, ended msg.Time) {
	s.tally(&msg.Tally{Kind: run.Kind, Condition: msg.ConditionCompleted, Cause: causeOfUnreceived(run.Kind), Count: 1, Key: run.Key, First: ended, Last: ended})
}

// tallyUnreceivedGroup is tallyUnreceived for the rows of a group in the index.
func (s *Scan) tallyUnreceivedGroup(r *runrows.Reader, g *runrows.Group) {
	r.Each(g, runrows.Span{}, func(row runrows.Row) bool {
		s.tallyUnreceived(row.Ref(), row.Value().Since)
		return true
	})
}
