package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file serves an id that has one run at a time: starts with msg.ConflictRenew, and signals that need their
// run. The answer of a start's invocation ties it to its run, which the id does not. See docs/adr/0189.

// refusalOfStart returns the error of a start that the workflow takes in no state, or nil.
func (k *kind) refusalOfStart(policy msg.ConflictPolicy, headers []msg.Header) *msg.Error {
	if policy == msg.ConflictRenew && (k.Tombstones || k.Foreign) {
		return msg.Invalid("workflow %s uses each id once: remove Tombstones or the policy renew", k.Name)
	}
	return k.Carried.Check(headers)
}

// isJoinedBy reports whether a start is one for the present run.
func (i *instance) isJoinedBy(policy msg.ConflictPolicy, input msg.Payload) bool {
	if policy == msg.ConflictRenew {
		return !i.workflow().Status.Ended()
	}
	return i.wasStartedWith(input)
}

// succeeds reports whether a start that does not join a run takes its place.
func succeeds(policy msg.ConflictPolicy, w *msg.Workflow) bool {
	return policy == msg.ConflictReplace || policy == msg.ConflictRenew && !w.Tombstone
}

// refusalOfCondition returns the error of a submission whose condition does not hold, or nil. The instance may be nil.
func (q request) refusalOfCondition(i *instance) *msg.Error {
	switch {
	case q.IfStarted && (i == nil || i.workflow() == nil && !i.hasDueStart(q.p.now)):
		return notBegunError(q.Target)
	case q.OnConflict != msg.ConflictRenew:
		return nil
	case !q.p.config.Facts.rules().Unified():
		return msg.RenewTooEarly()
	}
	return q.p.kinds[q.Target.Kind].refusalOfStart(q.OnConflict, q.Headers)
}

// otherRun reports whether the present run may not be that of a renewing start. It then returns the end of the
// start's own run, or nil if the start still waits in the queue.
func (q request) otherRun(start msg.InvocationID) (own *msg.Workflow, isOther bool) {
	if q.OnConflict != msg.ConflictRenew {
		return nil, false
	}
	if known := q.p.answers.Invocation(start); known != nil && !known.Pending() {
		return msg.EndedWith(known.Payload, known.Err), true
	}
	i := q.p.findInstance(q.Target)
	isCaller := func(to msg.ReplyTo) bool { return to.Invocation == start }
	return nil, i == nil || i.workflow() == nil || !slices.ContainsFunc(i.workflow().Callers, isCaller)
}
