package workflow

import (
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file is about the updates that the code of a run has not awaited. Activities that are still open at the end of the run are
// in end_stop.go.
//
// A failed update whose error no code reads becomes a dead letter. A failure that code could still read must not become one,
// since a redelivery would undo the code's reaction. So only an update after the last wait is marked in advance, and the end of
// the run decides about the others.

// sentUpdate is an update of the current stretch that has left before the run's end was known. It has only the
// parts that a dead letter needs. Lists have pointers to it: a wide run's list would otherwise need ever larger blocks,
// which fit into no gap of the heap.
type sentUpdate struct {
	future   *Future
	kind     msg.MessageKind
	target   msg.Ref
	affinity string
	handler  string
	payload  msg.Payload
	headers  []msg.Header
}

func newSentUpdate(f *Future, o *msg.Outgoing) *sentUpdate {
	return &sentUpdate{future: f, kind: o.Kind, target: o.Target, affinity: o.Affinity, handler: o.Handler, payload: o.Payload, headers: o.Headers}
}

// noteSent keeps a message of an entry that the next one continues, if it is an update. It takes back the mark of
// markUnawaited, because a replay of such an entry cannot tell whether the function had returned in it.
func (r *run) noteSent(o *msg.Outgoing) {
	switch f := r.work.open[o.Step]; {
	case f == nil || f.kind != msg.StepCall || o.Reads || !r.rules.Unified():
	case o.Unawaited:
		o.Unawaited, f.reported = false, false
		r.end.orphans = append(r.end.orphans, newSentUpdate(f, o))
	default:
		r.end.sent = append(r.end.sent, newSentUpdate(f, o))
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
		r.recallUnawaited()
		return
	}
	for n := range o.Sends {
		if f := r.work.open[o.Sends[n].Step]; isUnawaitedCall(f) {
			o.Sends[n].Unawaited = !o.Sends[n].Reads
			f.reported = true
		}
	}
}

// recallUnawaited finds in a replay the calls that markUnawaited has marked. Their targets write the dead letters.
func (r *run) recallUnawaited() {
	if r.cursor.Continues() { // noteSent has taken the marks back
		return
	}
	for step := r.cursor.EarlierSteps() + 1; step <= r.cursor.Steps(); step++ {
		if f := r.work.open[step]; isUnawaitedCall(f) {
			f.hasLetter = true
		}
	}
}

func isUnawaitedCall(f *Future) bool {
	return f != nil && f.kind == msg.StepCall && len(f.waiters) == 0
}

// hasOpenOrphan reports whether the run needs the result of an update to decide about its dead letter.
func (e *ending) hasOpenOrphan() bool {
	return slices.ContainsFunc(e.orphans, func(u *sentUpdate) bool { return !u.future.done && !u.future.awaited })
}

// buryOrphans sends the failed updates back that markUnawaited could not mark any more. Their targets keep them as dead letters.
// The redelivery of an update that has had an effect would repeat it, so those are left to buryUnread.
func (r *run) buryOrphans() {
	for _, u := range r.end.orphans {
		f := u.future
		if f.awaited || !f.err.LacksLetter() || f.err.Impact != msg.ImpactNone || u.kind != 0 {
			continue
		}

		f.reported = true
		marks := msg.MarksOf(msg.RareMarks{Letter: msg.LetterMarks{Failure: msg.Shortened(f.err.Error(), msg.ReasonBytesMax)}})
		r.writer.Send(&msg.Outgoing{Target: u.target, Affinity: u.affinity, Handler: u.handler, Payload: u.payload, Headers: u.headers, Marks: marks})
	}
}

// noteSetback notes that the code has met an error, after which it may rightly ignore the updates that it has started.
func (r *run) noteSetback() { r.end.setback = r.cursor.Steps() }

// buryUnread returns the reason of one dead letter for the other unread failures, if they are half done or were forgotten.
// The letter has no input, because later steps may have overtaken the updates.
func (r *run) buryUnread() string {
	if !r.rules.Defaults() || r.definition.Relays {
		return ""
	}

	var reasons []string
	for _, f := range r.work.failures {
		isHalfDone := f.err.Impact == msg.ImpactPossible && !f.crosses // another application does not tell
		isForgotten := !f.awaited && f.step > r.end.setback
		if !f.reported && !f.hasLetter && f.err.LacksLetter() && (isHalfDone || isForgotten) && len(reasons) < unreadMax {
			f.reported = true
			reasons = append(reasons, msg.UnreadFailure(f.step, f.err))
		}
	}
	return strings.Join(reasons, "; ")
}
