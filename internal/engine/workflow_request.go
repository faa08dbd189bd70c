package engine

import (
	"fmt"

	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file serves requests about workflows.

// runningWorkflow returns the target of the request if its run has not ended. Otherwise it
// replies and returns nil. The reply is an error, unless the run has already ended with the
// status that the request wants. A cancellation also reaches a run that can pass it on.
func (q request) runningWorkflow(wanted msg.WorkflowStatus) *instance {
	if q.refuseOtherRun() {
		return nil
	}
	q.p.takeDelayedStart(q.p.findInstance(q.Target))
	i := q.p.findInstance(q.Target)
	switch {
	case i == nil || i.workflow() == nil:
		q.reply(q.p.index, msg.Reply{Err: notBegunError(q.Target)})
		return nil
	case i.workflow().Status == wanted:
		q.reply(i.index, msg.Reply{Found: true})
		return nil
	case wanted == msg.WorkflowCancelled && !i.workflow().NextCaller.IsZero():
	case i.workflow().HandedOver() && (i.workflow().Status.Ended() || wanted == msg.WorkflowNone):
		q.reply(i.index, msg.Reply{Err: handedOverError(i)})
		return nil
	case i.workflow().Status.Ended():
		q.reply(i.index, msg.Reply{Err: msg.Errorf(msg.CodeConflict,
			"%s has ended; it is %s", q.Target, i.workflow().Status)})
		return nil
	}
	return i
}

// startReply returns the reply to a submitted start. It describes the present run only if that stands for the start.
func (q request) startReply(id msg.InvocationID) msg.Reply {
	own, isOther := q.otherRun(id)
	if !isOther {
		return q.p.findInstance(q.Target).promiseReply(id)
	}

	// A restart or another start may overtake an accepted start, whose stored answer is then the conflict.
	if own != nil && q.OnConflict != msg.ConflictRenew && msg.IsStartConflict(own.Err, q.Target) {
		return msg.Reply{Err: own.Err}
	}
	return msg.Reply{Invocation: id, Workflow: own}
}

// describe replies with the header of a workflow, or with its result once it has ended.
func (q request) describe() {
	i := q.p.findInstance(q.Target)
	switch {
	case i == nil || i.workflow() == nil:
		q.reply(q.p.index, msg.Reply{})
	case q.Wait && i.workflow().Tombstone && !i.workflow().IsErased():
		q.reply(i.index, msg.Reply{Err: msg.NotFound("%s", conflictError(i, nil).Message)})
	case q.Wait && !i.workflow().Status.Ended():
		i.owned.unasked = false
		q.waitFor(q.p.endOf(i.ref))
	default:
		reply := descriptionOf(i)
		if !reply.Workflow.Status.Ended() { // the journal shows the pending steps
			state := i.snapshot()
			reply.State = &state
		}
		q.reply(i.index, reply)
	}
}

// descriptionOf returns the header of a workflow, with the reason if it is parked.
func descriptionOf(i *instance) msg.Reply {
	reply := msg.Reply{Found: true, Version: i.version, Workflow: i.shownWorkflow(), Ticket: i.runTicket().shown()}
	if l := i.live; l != nil && l.parked != nil {
		reply.Parked = []msg.Parked{*l.parked}
		reply.Parked[0].Waiting = l.queue.Len()
	}
	return reply
}

// history replies with the header and the journal of a workflow.
func (q request) history() {
	i := q.p.findInstance(q.Target)
	if i == nil || i.workflow() == nil {
		q.reply(q.p.index, msg.Reply{})
		return
	}
	if q.Holder.Run != 0 && q.Holder.Run != i.workflow().Run {
		q.earlierHistory(i)
		return
	}
	reply, state := descriptionOf(i), i.snapshot()
	reply.State, reply.Workflows = &state, i.keptRuns()
	reply.Rules = q.p.config.Facts.rules()
	q.reply(i.index, reply)
}

// origin returns the caller of the request and its reason, or nil if it has neither.
func (q request) origin() *msg.Origin { return msg.OriginOf(msg.Ref{}, q.Marks) }

// identityOf returns the identity of an operation on a workflow. No handler has the name of
// an operation, because it begins with a space.
func (q request) identityOf(operation string) answers.Identity {
	return answers.IdentityOf(q.Request, operation)
}

// rememberReply adds the reply to a record, so that a repeat of the request gets the same
// reply and changes nothing.
func (q request) rememberReply(record *msg.Record, id answers.Identity, body msg.Fingerprint) {
	q.p.answers.Remember(record, msg.Answer{Invocation: q.Invocation, Status: msg.StatusCompleted, Body: body, Verbatim: answers.VerbatimOf(q.Request, body),
		Target: q.Target}, id)
}

// commitIfAny commits a record unless it is empty. It returns the index that a reply about
// the instance depends on.
func (q request) commitIfAny(record *msg.Record, i *instance) msg.Index {
	if isEmpty(record) {
		return i.index
	}
	q.p.commit(record)
	return record.Index
}

// cancel asks a workflow to stop. Its next turn gets the request as a delivery. A run that is scheduled
// or waits for its permit ends at once.
func (q request) cancel() {
	id := q.identityOf(" cancel")
	if q.isRepeat(id, msg.Fingerprint{}) || q.sparesRun() {
		return
	}
	i := q.runningWorkflow(msg.WorkflowCancelled)
	if i == nil {
		return
	}
	known := *i.workflow()
	if known.Scheduled() || i.hasNotBegun() {
		index := q.p.stopRun(i, stop{status: msg.WorkflowCancelled, err: cancelledError(i.ref), by: q.origin()},
			func(record *msg.Record) { q.rememberReply(record, id, msg.Fingerprint{}) })
		q.reply(index, msg.Reply{Found: true})
		q.p.startNext(i)
		return
	}
	if i.knowsCancellation() {
		record := q.p.recordOf(i)
		q.rememberReply(record, id, msg.Fingerprint{})
		q.reply(q.commitIfAny(record, i), msg.Reply{Found: true})
		return
	}
	lineage := known.LineageOrZero()
	known.Cancelling, lineage.CancelledBy = true, q.origin()
	known.SetLineage(lineage)
	record := q.p.record(msg.RecordAccept)
	record.Instance, record.Workflow = i.ref, &known
	record.Accepted = &msg.Message{Kind: msg.MessageCancel, Target: q.Target, Headers: q.Headers, Marks: q.Marks, Traceparent: q.Traceparent, Invocation: q.Invocation}
	q.rememberReply(record, id, msg.Fingerprint{})
	q.p.commit(record)
	q.reply(record.Index, msg.Reply{Found: true})
	q.p.queueAccepted(record)
}

// terminate ends the run of a workflow at once.
func (q request) terminate() {
	id := q.identityOf(" terminate")
	if q.isRepeat(id, msg.Fingerprint{}) || q.refuseOtherRun() || q.terminateStart(id) {
		return
	}
	if i := q.runningWorkflow(msg.WorkflowTerminated); i != nil {
		index := q.p.terminateRun(i, q.origin(), byOperator, func(record *msg.Record) { q.rememberReply(record, id, msg.Fingerprint{}) })
		q.reply(index, msg.Reply{Found: true})
		q.p.startNext(i)
	}
}

// pause stops a workflow before its next turn, until it is resumed.
func (q request) pause() {
	id := q.identityOf(" pause")
	if q.isRepeat(id, msg.Fingerprint{}) {
		return
	}
	if i := q.runningWorkflow(msg.WorkflowNone); i != nil {
		i.withdrawTurn(q.p.out)
		q.reply(q.setPaused(i, true, id), msg.Reply{Found: true})
	}
}

// setPaused records whether a workflow is paused, and the reply, so that a repeat does not
// undo a later request. It returns the index that the reply depends on.
func (q request) setPaused(i *instance, paused bool, id answers.Identity) msg.Index {
	w, record := *i.workflow(), q.p.recordOf(i)
	if w.Paused != paused {
		w.Paused, record.Workflow = paused, &w
	}
	q.rememberReply(record, id, msg.Fingerprint{})
	return q.commitIfAny(record, i)
}

// resumeWorkflow resumes a workflow that is paused, parked or both. If the workflow is
// neither, the request succeeds, because an earlier attempt of it may have resumed the
// workflow.
func (q request) resumeWorkflow() {
	id := q.identityOf(" resume")
	if q.isRepeat(id, msg.Fingerprint{}) || q.refuseOtherRun() {
		return
	}
	i := q.p.findInstance(q.Target)
	parked := i != nil && i.live != nil && i.live.parked != nil
	if !parked {
		if i = q.runningWorkflow(msg.WorkflowNone); i == nil {
			return
		}
	}
	index := i.index
	if i.workflow() != nil {
		index = q.setPaused(i, false, id)
	}
	if parked {
		q.resumeParked(i)
		index = max(index, i.index)
	}
	q.p.startNext(i)
	q.reply(index, msg.Reply{Found: true})
}

// firstDelivery returns the delivery that started a run, which contains the run's input. It
// reports false if there is none, or if a newer version has written it.
func (i *instance) firstDelivery() (d msg.Delivery, ok bool) {
	if list := i.workflow().Begin; len(list) > 0 && list[0].Kind == msg.DeliveryStart {
		return list[0], true
	}
	_, f := i.field(msg.JournalField)
	if f == nil {
		return d, false
	}
	entry, err := msg.DecodeEntry(f.Items[0])
	if err != nil || len(entry.Deliveries) == 0 || entry.Deliveries[0].Kind != msg.DeliveryStart {
		return d, false
	}
	return entry.Deliveries[0], true
}

// promiseName is the name of the operation that completes a promise.
func (q request) promiseName() string { return fmt.Sprint(" promise ", q.Promise.Run, q.Promise.Step) }

// resolvePromise completes a promise of a workflow.
func (q request) resolvePromise() {
	p := q.p
	id, body := q.identityOf(q.promiseName()), answers.CompletionOf(q.Request)
	if q.isRepeat(id, body) || !q.admit(id) {
		return
	}
	i := p.findInstance(q.Target)
	if i == nil || i.workflow() == nil {
		q.reply(p.index, msg.Reply{Err: notBegunError(q.Target)})
		return
	}
	record := p.record(msg.RecordAccept)
	record.Instance = i.ref
	switch known := i.workflow(); {
	case !i.hasTagOf(q.Promise, p.checks.fields.RestoredAt()):
		q.reply(i.index, msg.Reply{Err: msg.Errorf(msg.CodeConflict, "%s has no such promise: its run has ended, or a restore has lost it", q.Target)})
		return
	case known.Status.Ended() || known.Run != q.Promise.Run && !rewind.Kept(q.Promise.Step, q.Promise.Run, i.journal()):
		q.reply(i.index, msg.Reply{Err: msg.Errorf(msg.CodeConflict, "the run of %s that made the promise has ended", q.Target)})
		return
	case len(known.Begin) > 0 && known.Begin[len(known.Begin)-1].Kind != msg.DeliveryAccept: // the first turn after a restart opens the kept promises
		q.reply(i.index, msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "%s has not continued since its restart: try again later", q.Target)})
		return
	case !i.closePromise(record, q.Promise.Step):
		q.reply(i.index, msg.Reply{Err: i.closedPromiseError(q.Promise.Step)})
		return
	}
	record.Accepted = &msg.Message{
		Kind: msg.MessageReply, Target: q.Target, Payload: q.Payload, Err: q.Err, Headers: q.Headers, Marks: q.Marks, Traceparent: q.Traceparent,
		ReplyTo: msg.ReplyTo{Target: q.Target, Run: i.workflow().Run, Step: q.Promise.Step}, Invocation: q.Invocation,
	}
	q.rememberReply(record, id, body)
	p.commit(record)
	q.reply(record.Index, msg.Reply{Found: true})
	p.queueAccepted(record)
}
