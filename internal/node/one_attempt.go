package node

import "github.com/holdfast-io/holdfast/internal/msg"

// repeatedActivity is the key of a warning of warnOfOneAttempt.
type repeatedActivity string

// warnOfInherited warns of the activities with one attempt that an earlier owner may have begun. It has to see the
// attempts before the workers take theirs, and before the search clears Inherited.
func (g *group) warnOfInherited(list []*msg.TaskRun) {
	for _, r := range list {
		if r.Inherited {
			g.warnOfOneAttempt(r)
		}
	}
}

// warnOfOneAttempt logs the repeat of an interrupted attempt, if its Retry allows only one. It logs once for each
// activity, because a program may only want to fail fast.
func (g *group) warnOfOneAttempt(r *msg.TaskRun) {
	if r.Task.Retry.Attempts != 1 || r.Task.Once != 0 {
		return
	}
	if _, known := g.warned.LoadOrStore(repeatedActivity(r.Task.Activity), true); !known {
		g.config.Logger.Warn("an activity with one attempt may be running again: if it must not, replace its Retry by AtMostOnce",
			"activity", r.Task.Activity, "kind", r.Target.Kind, "key", r.Target.Key)
	}
}
