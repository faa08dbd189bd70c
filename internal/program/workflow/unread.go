package workflow

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps the failure of an update from vanishing with a run that has not read it. The failure becomes a dead
// letter only if no code can read it any more, since a redelivery would undo the code's reaction. Any other is reported.

// unreadMax bounds the failures that the end of one run reports. Its history has all of them.
const unreadMax = 100

// markUnawaited marks the calls of the turn for which no code waits, when the last function of the run has returned.
// The run may go on for its locks or children, but their failures must still become dead letters.
func (r *run) markUnawaited(compensationFollows bool) {
	if compensationFollows || len(r.cleanups) > 0 {
		return
	}
	r.emit(func(o *msg.Outcome) {
		for n := range o.Sends {
			if f := r.open[o.Sends[n].Step]; f != nil && f.kind == msg.StepCall && len(f.waiters) == 0 {
				o.Sends[n].Unawaited = !o.Sends[n].Reads
				f.reported = true
			}
		}
	})
}

// noteFailure notes a step with an effect that has just ended, if it is a call that has failed.
func (r *run) noteFailure(f *Future) {
	if f.kind != msg.StepCall || f.err == nil {
		return
	}
	if len(r.failures) == cap(r.failures) {
		r.failures = slices.DeleteFunc(r.failures, isReported)
	}
	r.failures = append(r.failures, f)
}

// unreadFailures describes the failures of updates that the code has not read.
func (r *run) unreadFailures() (reasons []string) {
	for _, f := range r.failures {
		if !f.reported && len(reasons) < unreadMax {
			reasons = append(reasons, msg.UnreadFailure(f.step, f.err))
		}
	}
	return reasons
}

func isReported(f *Future) bool { return f.reported }
