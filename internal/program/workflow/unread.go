package workflow

import "github.com/holdfast-io/holdfast/internal/msg"

// This file keeps the failure of an update from vanishing with a run that has not read it. The failure becomes a dead
// letter only if no code can read it any more, since a redelivery would undo the code's reaction. Any other is reported.

// markUnawaited marks the calls of the turn for which no code waits, when the last function of the run has returned.
// The run may go on for its locks or children, but their failures must still become dead letters.
func (r *run) markUnawaited(compensationFollows bool) {
	o := r.writer.Outcome()
	if o == nil || compensationFollows || len(r.cleanups) > 0 {
		return
	}
	for n := range o.Sends {
		if f := r.work.open[o.Sends[n].Step]; f != nil && f.kind == msg.StepCall && len(f.waiters) == 0 {
			o.Sends[n].Unawaited = !o.Sends[n].Reads
			f.reported = true
		}
	}
}
