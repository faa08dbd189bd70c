package scan

import (
	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file defines outages: causes that join the failures of one workflow, activity and code, with any text.

// outageBytesMax is the size of the largest journal in which a survey looks for the failed activity: the work of one slice.
const outageBytesMax = sliceWork * bytesPerWork

// OutageOf returns the outage of a tally, or 0 unless it counts failures of an activity.
func OutageOf(t *msg.Tally) msg.Cause {
	if t.Handler == "" || t.Err == nil || (t.Condition != msg.ConditionRetrying && t.Condition != msg.ConditionFailed) {
		return 0
	}
	h := hash(CauseOf(t.Condition, msg.Ref{Kind: t.Kind}, t.Handler, nil)).add(t.Err.Code)
	if msg.HasFailedAgain(t.Err) {
		h = h.add("again")
	}
	return msg.Cause(h&^1 | 2) // never 0, and never the cause of a text, which is odd
}

// ExactCauseOf returns the cause of the failures that have both the text and the activity of a tally, which may be
// none. It is even like an outage, because a survey needs the activity for it.
func ExactCauseOf(t *msg.Tally) msg.Cause {
	return msg.Cause(hash(t.Cause).add(t.Handler)&^1 | 2)
}

// evenCauseOf returns the exact cause of a tally if the survey selects by that, and otherwise its outage.
func (s *Scan) evenCauseOf(t *msg.Tally) msg.Cause {
	if ExactCauseOf(t) == s.Cause {
		return s.Cause
	}
	return OutageOf(t)
}

// wantsOutage reports whether the survey selects its rows by an outage or an exact cause.
func (s *Scan) wantsOutage() bool { return s.Cause != 0 && s.Cause&1 == 0 }

// addFailedActivity adds the failed activity to the tally of a failed run, if the survey needs them.
func (s *Scan) addFailedActivity(t *msg.Tally, i *Instance) {
	if s.Subject != msg.SubjectOverview && !s.wantsOutage() {
		return
	}
	if i.Bytes > outageBytesMax {
		return
	}
	s.work += len(i.Journal) + i.Bytes/bytesPerWork
	if journal, err := rewind.Decode(i.Journal); err == nil { // the history of the run has the error
		t.Handler = rewind.Read(i.Workflow, journal, nil).FailedActivity()
	}
}
