package engine

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/change"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// completeInput writes the outcome of a handler into one record: the input is consumed, and
// all changes, messages and the reply belong to it. If the outcome breaks a limit, the
// record contains an error instead.
func (p *Partition) completeInput(in *input, o *msg.Outcome) {
	i := in.target
	r := p.recordOf(i)
	if err := p.checkOutcome(i, o); err != nil {
		o = &msg.Outcome{Err: err}
	}
	p.consumeInput(r, in, o)
	kept := isKept(o)
	if kept {
		p.writeOutcome(r, in, o)
	}
	if o.Err != nil {
		p.stats.Outcomes++
		if o.Err.Advice.PauseSeconds > 0 {
			if in.external && !kept {
				in.refuseForNow(p, r, o.Err)
				return
			}

			// The turn has taken effect, or no direct caller could repeat the input. So the error is an ordinary answer.
			o.Err = o.Err.WithAdvice(msg.Advice{})
		}
		p.keepFailure(r, in, o)
	}
	for n := range o.Unheard {
		p.reportAbout(in.message.Target, in.message.Handler, o.Unheard[n])
	}
	p.commitAndReply(r, in, o)
	if kept && (o.Offer || o.Delete) {
		p.queues.returnDeferred(i)
	}
	if o.Exempt && i.ref.Kind == msg.QueueKind {
		p.deadlocks.watchQueue(i.ref)
	}
}

// refuseForNow replies to a request from outside whose update has asked for a retry. It remembers no answer, so
// that the retry runs the handler. The record has at most the end of a row of crashes, and the use of the entity.
func (in *input) refuseForNow(p *Partition, r *msg.Record, err *msg.Error) {
	i := in.target
	if !isEmpty(r) || i.mustRecordUse(p.now) {
		p.commit(r)
	}
	i.noteUse(p.now)

	// The error may tell of the state, which must be durable before a caller hears of it.
	index := max(p.replyIndex(i), i.useIndex(), r.Index)
	p.replyFlight(in, index, msg.Reply{Invocation: in.message.Invocation, Err: err})
}

// isKept reports whether the changes and messages of a handler are kept. After an error
// they are dropped, unless the outcome has Keep set.
func isKept(o *msg.Outcome) bool { return o.Err == nil || o.Keep }

// checkOutcome returns an error if an outcome breaks a limit, or names a kind, handler or
// activity that is not bound.
func (p *Partition) checkOutcome(i *instance, o *msg.Outcome) *msg.Error {
	if !isKept(o) {
		return p.checkSize(i, o.Err.Size())
	}
	if o.Root != nil {
		if err := p.checkState(i, len(o.Root.Body)); err != nil {
			return err
		}
	}
	if len(o.Changes) > 0 {
		if err := change.Check(i.ref, i.fieldNamed, o.Changes); err != nil {
			return err
		}
	}
	if err := p.checkSize(i, o.Size()); err != nil {
		return err
	}
	if err := p.bound.refuse(o); err != nil {
		return err
	}
	return p.checkEvents(o.Sends)
}

// checkState returns an error if the root of an entity would be too large.
func (p *Partition) checkState(i *instance, bytes int) *msg.Error {
	limit := p.config.Limits.StateBytesMax
	if i.kind != nil && i.kind.StateBytesMax > 0 {
		limit = i.kind.StateBytesMax
	}
	if bytes <= limit {
		return nil
	}
	return msg.Errorf(msg.CodePayloadTooLarge,
		"%s would have %d bytes of state, the limit is %d: keep growing data in a Map or List", i.ref, bytes, limit)
}

// checkSize returns an error if the record of a run would be too large.
func (p *Partition) checkSize(i *instance, bytes int) *msg.Error {
	limit := p.config.Limits.RecordBytesMax
	if bytes > limit && i.kind.isWide() {
		limit = msg.WideTurnBytes(limit)
	}
	if bytes <= limit {
		return nil
	}
	return msg.Errorf(msg.CodePayloadTooLarge,
		"%s would write %d bytes at once, the limit is %d: change or send less in one run", i.ref, bytes, limit)
}

// consumeInput writes into a record that an input is consumed: the record removes it from
// the place from which it would come again after a crash.
func (p *Partition) consumeInput(r *msg.Record, in *input, o *msg.Outcome) {
	in.consumed = true
	p.aging.Remove(&in.aging)
	p.timers.Disarm(in.timer)
	p.timers.Disarm(in.watch)
	m := in.message
	switch {
	case in.external:
		p.answers.EndFlight(&in.flight)
	case in.inbox > 0:
		r.Finished = append(r.Finished, in.inbox)
	case in.task != (msg.TaskName{}):
		r.TasksEnded = append(r.TasksEnded, in.task)
	case m.ID.Number > 0:
		r.Consumed = append(r.Consumed, m.ID)
	case m.Kind == msg.MessageTimer:
		in.consumeReminder(r, o)
	}
	if in.recorded {
		r.Attempts = append(r.Attempts, msg.AttemptCount{Input: p.fingerprint(in)})
	}
}

// consumeReminder deletes a reminder that has fired, or sets its next time, unless the
// handler has set or cleared it. A later reminder with the same name stays, such as the timer of the next run.
func (in *input) consumeReminder(r *msg.Record, o *msg.Outcome) {
	entry := in.target.reminder(in.message.Reminder)
	if entry == nil || !in.isReminderSet() || isKept(o) && (o.Delete || changesReminder(o, entry.Name)) {
		return
	}
	next := entry.Reminder
	next.Due = entry.Schedule.Next(r.Time, entry.Due)
	if next.Due == 0 {
		r.Forget = append(r.Forget, entry.Name)
		return
	}
	r.Remind = append(r.Remind, next)
}

// changesReminder reports whether an outcome sets or clears a reminder.
func changesReminder(o *msg.Outcome, name string) bool {
	return slices.Contains(o.Forget, name) ||
		slices.ContainsFunc(o.Remind, func(r msg.Reminder) bool { return r.Name == name })
}

// writeOutcome writes the changes, messages, activities and late replies of a handler into
// a record.
func (p *Partition) writeOutcome(r *msg.Record, in *input, o *msg.Outcome) {
	in.target.writeChanges(r, o, change.PatchesMax)
	r.Erases = o.Erases
	for n := range o.Sends {
		out := &o.Sends[n]
		m := messageTo(in.target.ref, out, kindOf(out), msg.ReplyTo{}, in.message.Traceparent)
		if out.Step > 0 { // see msg.HandlerReplied
			m.Kind, m.ReplyTo = cmp.Or(out.Kind, msg.MessageCall), msg.ReplyTo{Origin: p.config.Partition, Target: in.target.ref, Step: out.Step}
		}
		p.sendOrRaise(r, m, out)
	}
	if len(o.Stop)+len(o.Tasks)+len(o.Replies) > 0 {
		in.target.stopOwnTasks(r, o.Stop)
		p.addOwnTasks(r, o.Tasks)
		p.writeLateReplies(r, in.target.ref, o.Replies)
	}
}

// kindOf returns the kind of a message for whose result its sender does not wait.
func kindOf(out *msg.Outgoing) msg.MessageKind {
	if out.Kind == msg.MessageEventPrepare || out.Kind == msg.MessagePermit || out.Kind == msg.MessageCancel {
		return out.Kind
	}
	return msg.MessageSend
}

// writeChanges writes the changes of a handler into a record.
func (i *instance) writeChanges(r *msg.Record, o *msg.Outcome, patchesMax int) {
	switch {
	case o.Delete && (i.exists || i.owned != nil && i.owned.reminders.Len() > 0):
		r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangeDelete})
	case o.Delete:
	default:
		if o.Root != nil {
			i.writeRoot(r, o.Root, o.Version, patchesMax)
		}
		if len(o.Changes)+len(o.Remind)+len(o.Forget) > 0 {
			r.Changes = append(r.Changes, o.Changes...)
			r.Remind = append(r.Remind, o.Remind...)
			r.Forget = append(r.Forget, o.Forget...)
		}
	}
}

// writeRoot writes the root after a turn into a record, if it has changed.
func (i *instance) writeRoot(r *msg.Record, root *msg.Payload, version uint32, patchesMax int) {
	before := change.Before{Exists: i.exists, Old: &i.root, Version: i.stateVersion, Index: i.rootIndex}
	if !before.Same(root, version) {
		before.Root(&r.Changes, root, version, patchesMax)
	}
}

// messageTo returns the message that a program sends.
func messageTo(sender msg.Ref, out *msg.Outgoing, kind msg.MessageKind, to msg.ReplyTo, traceparent string) *msg.Message {
	return &msg.Message{
		Kind: kind, Sender: sender, Target: out.Target, Handler: out.Handler, Payload: out.Payload,
		Headers: msg.WithoutForgedMarks(out.Headers), Marks: out.Marks, Traceparent: cmp.Or(out.Traceparent, traceparent), Deadline: out.Deadline,
		NotBefore: out.NotBefore, ReplyTo: to, Identity: out.Identity, OnConflict: out.OnConflict, Unawaited: out.Unawaited,
	}
}

// commitAndReply commits the record of an input and replies to its callers. If the handler
// replies later, or leaves the reply to the target of a tail call, the callers still wait.
func (p *Partition) commitAndReply(r *msg.Record, in *input, o *msg.Outcome) {
	id := in.message.Invocation
	var answer msg.Answer
	setAnswer(&answer, id, o.Output, o.Err)
	waits := o.Err == nil && (o.Tail != nil || o.Later && (wantsReply(in.message) || p.isPending(in)))
	switch {
	case waits && o.Tail != nil:
		p.sendTail(r, in, o.Tail)
	case waits:
		p.postponeReply(r, in)
	case in.external:
		answer.Target = in.target.ref
		p.answers.RememberFlight(r, &answer, &in.flight)
	case in.wantsReceipt() && (o.Keep || in.repeats):
		p.sendReceipt(r, in.target.ref, &in.message.ReplyTo)
	case wantsReply(in.message):
		m := replyMessage(in.target.ref, &in.message.ReplyTo, &answer, in.message.Traceparent, in.impactOf(o))
		m.Unawaited = o.Err != nil && in.failsOnlyToItsRun()
		m.OldChild = in.meetsOldChild()
		if in.repeats {
			verdicts{p}.nameRun(m, in.target.workflow())
		}
		p.channels.Send(r, m, in.message.ReplyTo.Origin)
	case p.isPending(in):
		answer.OldChild = in.meetsOldChildOfFarSender(p)
		p.answers.Complete(r, answer)
	}
	if in.ran && in.isKeyed() {
		p.rememberKey(r, in, answer, waits)
	}
	if !isEmpty(r) || in.target.mustRecordUse(p.now) {
		p.indexer.supply(o.Rows)
		p.commit(r)
		p.revisions.Explain(r.Index, in.message)
	}
	in.target.noteUse(p.now)
	index := max(p.replyIndex(in.target), in.target.useIndex())
	if r.Index > 0 {
		index = r.Index
	}
	switch {
	case waits && in.external:
		p.answers.MoveWaiters(&in.flight, id)
	case waits:
	case in.external:
		p.out.answer(p.answers.TakeFlightWaiters(&in.flight), index, &answer)
	default:
		p.out.answer(p.answers.TakeWaiters(id), index, &answer)
	}
	if len(o.Replies) > 0 && isKept(o) {
		p.replyLate(o.Replies, index)
	}
}

// isEmpty reports whether a record changes nothing, so that it need not be committed.
func isEmpty(r *msg.Record) bool {
	return !changesInstance(r) && len(r.Consumed) == 0 && len(r.Outbox) == 0 && len(r.Answers) == 0 && len(r.Attempts) == 0 &&
		len(r.DeadLetters) == 0 && len(r.Discarded) == 0
}

// postponeReply writes into a record that the reply to an input comes later. It returns the
// address to which the reply goes.
func (p *Partition) postponeReply(r *msg.Record, in *input) msg.ReplyTo {
	id := in.message.Invocation
	switch {
	case p.isPending(in):
		return p.replyHere(id)
	case in.external:
		p.answers.Remember(r, msg.Answer{Invocation: id, Status: msg.StatusPending, Body: in.flight.Body, Verbatim: in.flight.Verbatim,
			Target: in.target.ref}, in.flight.Identity)
	case in.wantsReceipt() && !in.startsQueuedRun(r):
		p.sendReceipt(r, in.target.ref, &in.message.ReplyTo)
		return msg.ReplyTo{}
	}
	return in.message.ReplyTo
}

// sendTail sends a tail call, whose target replies to the callers of the input.
func (p *Partition) sendTail(r *msg.Record, in *input, tail *msg.Outgoing) {
	to := p.postponeReply(r, in)
	if len(tail.Headers) == 0 && tail.Marks.IsZero() {
		tail.Headers = in.message.Headers
		tail.Marks = in.message.Marks
	}
	m := messageTo(in.target.ref, tail, msg.MessageTailCall, to, in.message.Traceparent)
	m.Chain, m.Cancelling = in.message.Chain, in.message.Cancelling
	m.Unawaited = in.message.Unawaited
	m.Sent = !in.isAwaited() || to.Workflow() && !to.Entity() && p.kinds[tail.Target.Kind].isWorkflow() // a run may end before it reads a refusal, which leaves no other trace
	holderRecord{r, p}.passLocks(m, in.message)
	p.channels.Send(r, m, p.partitionOf(tail.Target, tail.Affinity))
}

// replyHere returns the address of the callers that wait in this partition for an
// invocation.
func (p *Partition) replyHere(id msg.InvocationID) msg.ReplyTo {
	return msg.ReplyTo{Origin: p.config.Partition, Invocation: id}
}

// isHere reports whether an address belongs to callers that wait in this partition.
func (p *Partition) isHere(to *msg.ReplyTo) bool {
	return !to.Workflow() && to.Origin == p.config.Partition
}

// send writes the reply to a caller, as a message, into a record.
func (x replier) send(r *msg.Record, sender msg.Ref, to *msg.ReplyTo, a *msg.Answer, traceparent string) {
	x.p.channels.Send(r, replyMessage(sender, to, a, traceparent, x.impact), to.Origin)
}

// replyMessage returns the message with a reply. Only a step gets the impact of an error.
func replyMessage(sender msg.Ref, to *msg.ReplyTo, a *msg.Answer, traceparent string, impact msg.Impact) *msg.Message {
	m := &msg.Message{
		Kind: msg.MessageReply, Sender: sender, Target: to.Target, Payload: a.Payload, Err: a.Err, ReplyTo: *to,
		Traceparent: traceparent,
	}
	if to.Entity() {
		m.Kind, m.Handler, m.ReplyTo = msg.MessageSend, msg.HandlerReplied, msg.ReplyTo{}
		m.Payload = msg.Payload{Body: strconv.AppendUint(nil, uint64(to.Step), 10)}
	} else if to.Workflow() {
		m.Err = a.Err.WithImpact(impact)
	}
	return m
}

// writeLateReplies writes the replies to earlier inputs into a record. Replies to callers
// in this partition become answers, others become messages.
func (p *Partition) writeLateReplies(r *msg.Record, sender msg.Ref, replies []msg.LateReply) {
	for n := range replies {
		to, a := &replies[n].To, lateAnswer(&replies[n])
		if to.IsZero() {
			continue
		}
		*to = addresses{p}.present(*to)
		if p.isHere(to) {
			*to = addresses{p}.onward(*to)
		}
		if p.isHere(to) {
			p.answers.Complete(r, a)
		} else {
			p.sendReply(r, sender, to, &a, "")
		}
	}
}

// replyLate replies to the callers of earlier inputs that wait in this partition.
func (p *Partition) replyLate(replies []msg.LateReply, index msg.Index) {
	for n := range replies {
		if to := &replies[n].To; !to.IsZero() && p.isHere(to) {
			a := lateAnswer(&replies[n])
			p.replyWaiting(to.Invocation, index, answers.ReplyOf(&a))
		}
	}
}

// lateAnswer returns the answer that a late reply contains.
func lateAnswer(late *msg.LateReply) msg.Answer {
	return answerOf(late.To.Invocation, late.Payload, late.Err)
}
