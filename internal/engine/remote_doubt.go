package engine

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file decides about the requests between applications that may be repeats, and must not be taken for new ones: those that
// arrive, and those that a restored run would send. See docs/design/calls-between-applications.md#requests-in-doubt.

// transitMax is the longest time between the moment at which a request gets its age, and its arrival. Its sender gives
// up the attempt after that.
const transitMax = 30 * time.Second

// answerOnlyRepeat serves a request whose input the program refuses. An earlier program may have accepted it.
func (q request) answerOnlyRepeat() {
	refusal := q.Err
	q.Request = new(*q.Request)
	q.Err = nil // It is no part of the body.

	if !q.isAnyRepeat() && !q.refuseInDoubt() {
		q.refuse(refusal)
	}
}

// isAnyRepeat is isRepeat for a call, a submission, a request to a run or an event.
func (q request) isAnyRepeat() bool {
	body := q.body()
	if q.Operation == msg.OperationRaise {
		return q.isRepeat(answers.IdentityOf(q.Request, q.Handler), body)
	}

	h := q.handler()
	if h == nil {
		return false
	}
	id := q.identity(h)
	if q.Operation == msg.OperationAsk {
		return q.isRepeatedAsk(id, body)
	}
	if q.Remote && q.Operation == msg.OperationSubmit && q.answerRemoteRepeat(h, id, body) {
		return true
	}
	return q.isRepeat(id, body)
}

// refuseInDoubt refuses a request with an unknown key if an earlier attempt of it may be among the dropped answers. It
// reports whether it has.
func (q request) refuseInDoubt() bool {
	if q.AgeSeconds == 0 {
		return false
	}

	// With a short retention, the whole margin would put each repeat in doubt.
	age := time.Duration(q.AgeSeconds) * time.Second
	margin := min(transitMax, q.p.config.Limits.Retention/4)
	if dropped := q.p.answers.Dropped; dropped == 0 || dropped < q.p.now.Add(-age-margin) {
		return false
	}

	err := msg.Errorf(msg.CodeOutcomeUnknown, "an attempt may have arrived %v ago: the keys of that time have expired", age)
	err.Class = msg.ClassConflict
	q.refuse(err)
	return true
}

// A run from a backup is parked before it starts work in another application under an id that a strand has generated. The lost server
// may have started the same work under another id, which no application can recognise.

// doubtfulStart returns the first such start in the outcome of the turn, or nil.
func (g *group) doubtfulStart(o *msg.Outcome) *msg.Outgoing {
	n := slices.IndexFunc(o.Sends, func(out msg.Outgoing) bool { return out.Drawn && out.Crosses })
	if n < 0 {
		return nil
	}

	w, restored := g.i.workflow(), g.p.checks.fields.RestoredAt()
	isLaterPass := w.Follows && !g.i.hasEntryBefore(restored) // It shares no ids with the lost work.
	if !predates(w, restored) || isLaterPass || w.Approved == restored {
		return nil
	}
	return &o.Sends[n]
}

// hasEntryBefore reports whether the journal begins before a time.
func (i *instance) hasEntryBefore(at msg.Time) bool { return i.journalBeginsAt(at) < at }

// journalBeginsAt returns the time of the first entry of a run or pass, or the given one if it has none.
func (i *instance) journalBeginsAt(otherwise msg.Time) msg.Time {
	journal := i.journal()
	if len(journal) == 0 {
		return otherwise
	}
	first, _ := msg.DecodeEntry(journal[0]) // The turn has executed it.
	return first.Time
}

// parkBefore discards the turn with a doubtful start, and parks its run.
func (g *group) parkBefore(start *msg.Outgoing) {
	g.handleFault(fmt.Sprintf("a strand starts work in %s under a generated id, and may have done so under another one before the restore: "+
		"look for that work in the other application; workflow resume lets all strands start theirs", msg.WorkflowOfRemoteChild(start.Target.Kind)), true)
	g.i.live.doubted = true
}

// approveStarts records that an operator lets the run make such starts, until another restore.
func (q request) approveStarts(i *instance) {
	w := *i.workflow()
	w.Approved = q.p.checks.fields.RestoredAt()
	r := q.p.recordOf(i)
	r.Workflow = &w
	q.p.commit(r)
}
