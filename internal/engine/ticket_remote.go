package engine

import (
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file moves the request of a remote outbox to the hidden queue of its application once an attempt has failed
// (docs/design/calls-between-applications.md#slots-and-retries). The task stays the same, so its id, its time and its last error do.
//
// Invariant: an attempt that may have begun under a permit leaves a trace in the log, no later than the release of that
// permit. The trace is its outcome, or msg.ImpactPossible in the error of the task. The age of a request depends on it.

const (
	// attemptLag is the time by which each failed attempt puts a request back in the queue. It exceeds the time in which
	// 10,000 requests behind a lock get one attempt each, so a lost answer passes those that have had more. Under a strict
	// order by attempts, a steady load of slow second attempts would keep each third one waiting for ever.
	attemptLag = 15 * time.Minute
	// rankedAttemptsMax bounds the attempts that count. Otherwise a request that has failed for a day would be put back by weeks.
	rankedAttemptsMax = 8
)

// queuesRepeats reports whether the activity sends a request to another application, and further attempts need permits.
func (a activity) queuesRepeats() bool {
	if !a.i.kind.isRemoteOutbox() {
		return false
	}
	verb := strings.TrimPrefix(a.Activity, a.i.ref.Kind)
	return verb == "."+msg.VerbDeliver
}

// withoutAnswer returns an error with which the engine gives the activity up. Its impact tells a remote outbox that it is
// no answer of the other application.
func (a activity) withoutAnswer(err *msg.Error) *msg.Error {
	if a.queuesRepeats() {
		return err.WithImpact(msg.ImpactPossible)
	}
	return err
}

// queueRepeat gives the next attempt of a request its claim.
func (a activity) queueRepeat(next *msg.Task, o *msg.TaskOutcome) {
	a.keepPermitThroughPause(next, o)

	sent := min(a.Attempt, rankedAttemptsMax)
	if o.Err.Code == msg.CodeUnsent {
		sent = 0
	}
	place := next.Due.Add(time.Duration(sent) * attemptLag)
	next.Claim = &msg.Claim{Queue: a.i.kind.Remote.Queue(), Priority: -place.Std().Unix()}
}

// keepPermitThroughPause holds the permit of a failed attempt until the next one is due, and may postpone that.
func (a activity) keepPermitThroughPause(next *msg.Task, o *msg.TaskOutcome) {
	// A pause that the other side has named is about this request, so others may use the permit.
	t := a.returnedTicket(o)
	if t == nil || o.Pause > 0 {
		return
	}

	// Each request of a large backlog would pass through all the short pauses, and so keep both sides busy for hours.
	// The pause therefore lasts as long as the wait for the permit. An attempt that has timed out was slow enough.
	if o.Err.Code != msg.CodeDeadlineExceeded {
		waited := time.Duration(a.p.now-a.Due) - o.Use.Ago
		next.Due = max(next.Due, a.p.now.Add(min(waited, a.Retry.Max)))
	}
	t.hold = next.Due
	a.p.tickets.releaseAt(a.i, t, t.hold)
}

// keepPermitUntilEnd leaves the release after an answer to the record that ends the task. An earlier release would hide
// from the next owner that the attempt has run.
func (a activity) keepPermitUntilEnd(o *msg.TaskOutcome) {
	if t := a.returnedTicket(o); t != nil {
		a.p.tickets.releaseAt(a.i, t, msg.Never)
	}
}

// returnedTicket returns the unreleased ticket of the attempt whose function has returned with an outcome, or nil.
func (a activity) returnedTicket(o *msg.TaskOutcome) *ticket {
	if o.Use == nil || !o.Use.Ended {
		return nil
	}
	return a.i.ticket(o.Use.Ticket)
}

// recordLostAttempt records that an attempt without an outcome may have arrived. The wait for the next permit may
// outlast this process, or take the remote outbox out of memory.
func (a activity) recordLostAttempt() {
	if a.Err.Impact != msg.ImpactPossible {
		marked := a.Task
		marked.Err = a.Err.WithImpact(msg.ImpactPossible)
		a.recordTask(marked)
	}
}

// isRepeatFromBackup reports whether a repeat was due before the last restore. The trace of its permit may be lost.
func (a activity) isRepeatFromBackup() bool {
	return a.IsRemoteRepeat() && a.Due <= a.p.checks.fields.RewoundAt()
}

// onlyAwaitsRemotePermit reports whether the store has all of a remote outbox whose repeat waits in the queue. Such a remote outbox
// leaves memory although there is room, because nothing reads it before its grant.
func (i *instance) onlyAwaitsRemotePermit() bool {
	return i.kind.isRemoteOutbox() && i.hasTickets() && !i.hasDueRow() && !i.unsaved
}
