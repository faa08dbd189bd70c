package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file refuses a request whose target is not the one that its caller has seen
// (docs/design/console.md#an-action-names-what-its-question-showed), or whose input the program cannot read. Each check of a target
// follows the search for a repeat, because the first attempt has changed the target itself.

// refuseOtherRun refuses a request that names another run than the present one, and reports whether it has.
func (q request) refuseOtherRun() bool {
	if q.Holder.Run == 0 {
		return false
	}

	// The operation would make a run of a delayed start, and then act on that one.
	q.p.takeDelayedStart(q.p.findInstance(q.Target))

	switch i := q.p.findInstance(q.Target); {
	case i == nil || i.workflow() == nil:
		q.reply(q.p.index, msg.Reply{Err: notBegunError(q.Target)})
	case i.isAtOrAfterPass(q.Holder.Run):
		return false
	default:
		q.reply(i.index, msg.Reply{Err: msg.RunReplaced(q.Target, q.Holder.Run, i.workflow().Run)})
	}
	return true
}

// isAtOrAfterPass reports whether the present run has a number, or is a later pass of the loop that had it. Each pass
// gets a new number, so an operator could not stop a fast loop if only the last one counted.
func (i *instance) isAtOrAfterPass(named msg.Index) bool {
	w := i.workflow()
	if !w.Follows || named >= w.Run {
		return named == w.Run
	}
	if w.FirstPass != 0 {
		return named >= w.FirstPass
	}

	// The pass has begun before RulesDefaults, so only a kept run can show that the loop has replaced another.
	endedSince := func(kept *msg.Workflow) bool { return kept.Run >= named && kept.Run != w.Run }
	return !slices.ContainsFunc(i.keptRuns(), endedSince)
}

// numberNextPass makes the header that of the loop's next pass.
func (f runRecord) numberNextPass() {
	w := f.w
	if w.FirstPass == 0 {
		w.FirstPass = w.Run
	}
	w.Run, w.Follows = f.p.index+1, true
}

// refuseOtherParking refuses a skip if the instance has been parked anew, perhaps at its next input, and reports whether it has.
func (q request) refuseOtherParking(i *instance) bool {
	if q.Version == 0 || msg.Time(q.Version) == i.live.parked.Since {
		return false
	}
	q.refuse(msg.Errorf(msg.CodeConflict, "the message at which %s was parked is gone, or was tried again: look at the present one first", q.Target))
	return true
}

// changedError returns the refusal of a delete that names an earlier version.
func changedError(in *input) *msg.Error {
	return msg.Errorf(msg.CodeConflict, "%s has changed since version %d: look at it again first", in.target.ref, in.version)
}

// refuseUnreadable refuses a request whose input the program is known not to read, and reports whether it has.
// Once accepted, such an input would park its target for all other callers.
func (q request) refuseUnreadable() bool {
	log := q.p.checks.fields
	if !log.MayHaveAnyRenames() || q.p.config.Unreadable == nil {
		return false
	}
	err := q.p.config.Unreadable(q.Request, log)
	if err == nil || q.joinsRun() {
		return false
	}
	q.refuse(err)
	return true
}

// joinsRun reports whether the request repeats the start of a run, so that no code gets its input.
func (q request) joinsRun() bool {
	if q.Handler != msg.HandlerRun || q.OnConflict == msg.ConflictReplace {
		return false
	}
	i := q.p.findInstance(q.Target)
	return i != nil && i.workflow() != nil && i.isJoinedBy(i.policyFor(q.OnConflict, q.Marks), q.Payload)
}
