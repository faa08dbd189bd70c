package engine

import (
	"cmp"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/prelude"
)

// This file applies the conflict policies for an id that has one run at a time. It serves starts whose policy renews, and signals that
// need their run. The answer of a start's invocation ties it to its run, which the id does not.
// See docs/design/starts-and-signals.md#renewing-starts.

// refusalOfStart returns the error of a start that the workflow takes in no state, or nil.
func (k *kind) refusalOfStart(policy msg.ConflictPolicy, headers []msg.Header) *msg.Error {
	if policy.Renews() && (k.Tombstones || k.Foreign) {
		return msg.Invalid("workflow %s uses each id once: remove Tombstones or the policy %s", k.Name, policy.Name())
	}
	return k.Carried.Check(headers)
}

// policyFor returns the policy that a start with marks has at the present run, if there is one.
func (i *instance) policyFor(policy msg.ConflictPolicy, marks msg.Marks) msg.ConflictPolicy {
	w := i.workflow()
	switch {
	case w == nil:
		return policy
	case policy == msg.ConflictRenewIfFailed && marks.Remote().Restarted && w.Status == msg.WorkflowFailed:
		return msg.ConflictRenew // an operator has asked for it, by restarting the children of a run in another application
	}
	return policy.At(w)
}

// isJoinedBy reports whether a start is one for the present run. The policy is from policyFor.
func (i *instance) isJoinedBy(policy msg.ConflictPolicy, input msg.Payload) bool {
	if policy == msg.ConflictRenew {
		return !i.workflow().Status.Ended()
	}
	return i.wasStartedWith(input)
}

// succeeds reports whether a start that does not join a run takes its place. The policy is from policyFor.
func succeeds(policy msg.ConflictPolicy, w *msg.Workflow) bool {
	return policy == msg.ConflictReplace || (policy == msg.ConflictRenew && !w.Tombstone)
}

// isReplacedBy reports whether a start begins a new run in place of the present one.
func (i *instance) isReplacedBy(policy msg.ConflictPolicy, marks msg.Marks, input msg.Payload) bool {
	policy = i.policyFor(policy, marks)
	return succeeds(policy, i.workflow()) && !i.isJoinedBy(policy, input)
}

// keepPolicy writes a conditional policy into the first delivery of a run that follows another one into a queue. Such
// a run replaces no open one, so the queue treats it as new work. A restart that lets a child start over is exempt.
func (i *instance) keepPolicy(start *msg.Delivery, m *msg.Message) {
	w := i.workflow()
	if w == nil || !i.kind.isQueued() || !m.OnConflict.IsConditional() {
		return
	}
	if isRestart := renews(m, w) || m.Marks.Remote().Restarted; !isRestart {
		start.OnConflict = m.OnConflict
	}
}

// startPolicyOf returns the policy that keepPolicy has kept for a run in a queue, or else ConflictAttach.
func startPolicyOf(w *msg.Workflow) msg.ConflictPolicy {
	if len(w.Begin) == 0 {
		return msg.ConflictAttach
	}
	return w.Begin[0].OnConflict
}

// makeWayFor is retireRun for a start. It keeps no run that a full queue has refused, if a conditional start follows
// that. Clients repeat such a start many times, and would otherwise displace the runs that have done work.
func (i *instance) makeWayFor(r *msg.Record, start *msg.Message) msg.Lineage {
	w := i.workflow()
	isRefused := w != nil && w.IsRefusedStart() && w.Err.Code == msg.CodeResourceExhausted
	if !isRefused || !start.OnConflict.IsConditional() || i.entries() > 0 {
		return i.retireRun(r, start.Sender, start.Marks)
	}
	return msg.Lineage{Earlier: w.Lineage.Earlier, RestartedBy: msg.OriginOf(start.Sender, start.Marks), Replaced: true}
}

// refusalOfCondition returns the error of a submission whose condition does not hold, or nil. The instance may be nil.
func (q request) refusalOfCondition(i *instance) *msg.Error {
	policy := q.OnConflict
	switch {
	case q.IfStarted && (i == nil || (i.workflow() == nil && !i.hasDueStart(q.p.now))):
		return notBegunError(q.Target)
	case !policy.Renews():
		return nil
	case !q.hasRoomToJoin(i) && q.joinsOpenRun(i):
		return msg.NoPlace(q.Target, q.p.config.Limits.WaitersMax)
	}
	if err := q.p.kinds[q.Target.Kind].refusalOfStart(policy, q.Headers); err != nil {
		return err
	}
	return cmp.Or(q.conflictWithStandingRun(i), q.conflictWithNextRun(i))
}

// joinsOpenRun reports whether a renewing start would join the open run of an instance, and not conflict with it.
func (q request) joinsOpenRun(i *instance) bool {
	return q.OnConflict != msg.ConflictRejectIfOpen && i.isJoinedBy(i.policyFor(q.OnConflict, q.Marks), q.Payload)
}

// conflictWithNextRun returns the conflict of a conditional start with a run that an earlier message is about to begin,
// or nil. The start gets its turn only after its acknowledgement, which would be too late to refuse it. The instance may be nil.
func (q request) conflictWithNextRun(i *instance) *msg.Error {
	if i == nil || !q.OnConflict.IsConditional() {
		return nil
	}
	switch next := i.nextStart(q.p.now); {
	case next == nil:
		return nil
	case i.isStart(next) && i.valueFingerprint(next.Payload) != i.valueFingerprint(q.Payload):
		return msg.StartConflict(q.Target, "with another input and is about to begin; use another id")
	case q.OnConflict == msg.ConflictRejectIfOpen:
		return msg.StartConflict(q.Target, "and is about to begin").With(msg.CodeAlreadyExists)
	}
	return nil
}

// hasRoomToJoin reports whether a run has room for a renewing start, and for the starts in its inbox. No limit refuses
// an accepted start whose sender waits. Others can do without a place. The instance may be nil.
func (q request) hasRoomToJoin(i *instance) bool {
	if i == nil || i.workflow() == nil || i.workflow().Status.Ended() || needsNoPlace(&msg.Message{OnConflict: q.OnConflict, Headers: q.Headers}, i.workflow()) {
		return true
	}
	if q.Marks.Start().NoWait && !i.workflow().Scheduled() && !i.awaitsQueue() {
		return true
	}
	room := q.p.config.Limits.WaitersMax - len(i.workflow().Callers)
	if room > i.owned.inbox.Len() {
		return true
	}
	for a := range i.owned.inbox.All() {
		if i.isStart(a.message) {
			room--
		}
	}
	return room > 0
}

// needsNoPlace reports whether a start joins a run without becoming its caller. A queue may still refuse a run, and
// a join brings a scheduled one forward.
func needsNoPlace(start *msg.Message, w *msg.Workflow) bool {
	return prelude.Is(start) && !w.Queued && !w.Scheduled()
}

// hasPlace reports whether hasRoomToJoin has kept a place for a start.
func (p *Partition) hasPlace(start *input) bool {
	return start.message.OnConflict.Renews() && !start.message.Marks.Start().NoWait && p.isPending(start)
}

// endWithoutPlace ends a start whose run has too many callers. One whose client waits by its invocation has joined the run
// all the same, so it is no failure. Its stored answer keeps a retry from starting a later run, and refuses a wait.
func (in *input) endWithoutPlace(p *Partition, callers int) {
	policy := in.message.OnConflict
	waitsByInvocation := policy.Renews() || (policy == msg.ConflictReplace && p.isPending(in))
	if !waitsByInvocation {
		p.completeInput(in, &msg.Outcome{Err: msg.Errorf(msg.CodeResourceExhausted, "%d callers wait for %s already", callers, in.target.ref)})
		return
	}
	o := &msg.Outcome{Err: msg.NoPlace(in.target.ref, callers)}
	r := p.recordOf(in.target)
	p.consumeInput(r, in, o)
	p.commitAndReply(r, in, o)
}

// otherRun reports whether the id has no run that stands for a start. It then returns the end of the start's
// own run, or nil if the start still waits in the queue, or has joined without a place.
// See docs/design/starts-and-signals.md#the-result-of-a-start.
func (q request) otherRun(start msg.InvocationID) (own *msg.Workflow, isOther bool) {
	i := q.p.findInstance(q.Target)
	if i == nil || i.workflow() == nil {
		return q.storedEnd(start), true
	}

	w := i.workflow()
	switch {
	case slices.ContainsFunc(w.Callers, func(to msg.ReplyTo) bool { return to.Invocation == start }):
		return nil, false
	case q.OnConflict.Renews() || !i.wasStartedWith(q.Payload):
		return q.storedEnd(start), true
	case w.Tombstone:
		// Only the stored answer still has the result. With another status it is from before a repair.
		own = q.storedEnd(start)
		return own, own != nil && own.Status == w.Status
	}

	// An operator may have repaired the run since the start has got its answer.
	return nil, false
}

// storedEnd returns the end of a start's run according to the start's stored answer, or nil if that has none.
func (q request) storedEnd(start msg.InvocationID) *msg.Workflow {
	// If the start has first come as a call, only its identity finds the answer.
	var known *answers.Entry
	if id := q.identity(q.handler()); !id.IsZero() {
		known = q.p.answers.Find(id)
	}
	if known == nil || known.Invocation != start {
		known = q.p.answers.Invocation(start)
	}

	if known == nil || known.Pending() || msg.IsNoPlace(known.Err, q.Target) {
		return nil
	}
	return msg.EndedWith(known.Payload, known.Err)
}

// The functions below let RenewIfFailed look past a start that a queue has refused. Such a start is stored as a failed run, and
// would otherwise hide a completed one.

// standingRun returns msg.StandingRun for a start with RenewIfFailed, and nil for any other.
func (i *instance) standingRun(policy msg.ConflictPolicy) *msg.Workflow {
	if w := i.workflow(); policy != msg.ConflictRenewIfFailed || w == nil || !w.IsRefusedStart() {
		return nil
	}

	var runs []*msg.Workflow
	for _, f := range i.earlierRuns() {
		runs = append(runs, earlierHeader(f))
	}
	return msg.StandingRun(append(runs, i.workflow()))
}

// standingOutcome returns the outcome that a start gets from such a run, or nil.
func (i *instance) standingOutcome(start *msg.Message) *msg.Outcome {
	w := i.standingRun(start.OnConflict)
	if w == nil || renews(start, w) {
		return nil
	}
	if err := i.conflictWithEarlier(w, start.Payload); err != nil {
		return &msg.Outcome{Err: err}
	}
	return &msg.Outcome{Output: w.Output, Err: w.Err}
}

// conflictWithStandingRun returns the conflict of a submitted start with such a run, or nil. The instance may be nil.
func (q request) conflictWithStandingRun(i *instance) *msg.Error {
	if i == nil {
		return nil
	}
	if w := i.standingRun(q.OnConflict); w != nil {
		return i.conflictWithEarlier(w, q.Payload)
	}
	return nil
}

// conflictWithEarlier returns the reason why a start cannot get the outcome of an earlier run, or nil.
func (i *instance) conflictWithEarlier(w *msg.Workflow, input msg.Payload) *msg.Error {
	switch {
	case !i.wasEarlierStartedWith(w, input):
		return msg.StartConflict(i.ref, "with another input and is "+w.ShownStatus()+"; use another id")
	case hasNoResult(w, i.kind.handlers[msg.HandlerRun]):
		return handedOverTo(i.ref, w.Next)
	}
	return nil
}

// wasEarlierStartedWith is wasStartedWith for an earlier run.
func (i *instance) wasEarlierStartedWith(w *msg.Workflow, input msg.Payload) bool {
	value := i.valueFingerprint(input)
	if w.Input == bodyFingerprint(input) || w.Input == value {
		return true
	}

	// The same value may have been written in another way.
	first := w.Begin
	if journal := i.fieldNamed(msg.EarlierField(w.Run)).Items[1:]; len(journal) > 0 {
		entry, _ := msg.DecodeEntry(journal[0]) // an unreadable input equals none
		first = entry.Deliveries
	}
	return len(first) > 0 && bodyFingerprint(first[0].Payload) == w.Input && i.valueFingerprint(first[0].Payload) == value
}
