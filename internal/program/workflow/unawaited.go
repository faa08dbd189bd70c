package workflow

import (
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file makes dead letters of the updates that fail although the run has ended without a wait since their start.
// A failure that code could still read must not become one, since a redelivery would undo the code's reaction.
// The run only reports such a failure if it stays unread.

// sentUpdate is an update of the current stretch that has left before the run's end was known.
type sentUpdate struct {
	future  *Future
	message msg.Outgoing
}

// noteSent keeps a message of an entry that the next one continues, if it is an update. It takes back the mark of
// markUnawaited, because a replay of such an entry cannot tell whether the function had returned in it.
func (r *run) noteSent(o *msg.Outgoing) {
	switch f := r.work.open[o.Step]; {
	case f == nil || f.kind != msg.StepCall || o.Reads || !r.rules.Unified():
	case o.Unawaited:
		o.Unawaited, f.reported = false, false
		r.end.orphans = append(r.end.orphans, sentUpdate{f, *o})
	default:
		r.end.sent = append(r.end.sent, sentUpdate{f, *o})
	}
}

// markUnawaited marks the calls of the stretch for which no code waits, when the last function of the run has returned.
// The run may go on for its locks or children.
func (r *run) markUnawaited(compensationFollows bool) {
	if compensationFollows || len(r.end.cleanups) > 0 {
		return
	}
	r.end.orphans = append(r.end.orphans, r.end.sent...)
	r.end.sent = nil
	o := r.writer.Outcome()
	if o == nil {
		return
	}
	for n := range o.Sends {
		if f := r.work.open[o.Sends[n].Step]; f != nil && f.kind == msg.StepCall && len(f.waiters) == 0 {
			o.Sends[n].Unawaited = !o.Sends[n].Reads
			f.reported = true
		}
	}
}

// hasOpenOrphan reports whether the run needs the result of an update to decide about its dead letter.
func (e *ending) hasOpenOrphan() bool {
	return slices.ContainsFunc(e.orphans, func(u sentUpdate) bool { return !u.future.done && !u.future.awaited })
}

// buriedCodes are those of the errors for which the target has made a dead letter by itself.
var buriedCodes = []string{msg.CodeQuarantined, msg.CodePanic, msg.CodeUnhandled}

// buryOrphans sends the failed updates back that markUnawaited could not mark any more. Their targets keep them as dead letters.
// The redelivery of an update that has had an effect would repeat it, so those get one letter without an input.
func (r *run) buryOrphans() {
	var afterEffects []string
	for _, u := range r.end.orphans {
		f, m := u.future, &u.message
		if f.awaited || f.err == nil || f.err.IsOngoing() || m.Kind != 0 || slices.Contains(buriedCodes, f.err.Code) {
			continue
		}
		if f.err.Impact != msg.ImpactNone {
			if r.rules.Defaults() && len(afterEffects) < unreadMax {
				f.reported = true
				afterEffects = append(afterEffects, msg.UnreadFailure(f.step, f.err))
			}
			continue
		}

		f.reported = true
		marks := msg.MarksOf(msg.RareMarks{Letter: msg.LetterMarks{Failure: msg.Shortened(f.err.Error(), msg.ReasonBytesMax)}})
		r.writer.Send(&msg.Outgoing{Target: m.Target, Affinity: m.Affinity, Handler: m.Handler, Payload: m.Payload, Headers: m.Headers, Marks: marks})
	}
	r.writer.Outcome().DeadLetter = strings.Join(afterEffects, "; ")
}
