package engine

import "github.com/holdfast-io/holdfast/internal/msg"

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
