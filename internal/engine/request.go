package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/deadletter"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// request is a request from outside, with its waiter and the partition that serves it. Each
// operation has a method, which replies now or leaves the waiter for a later reply.
// With a fifth word, the compiler would not keep it in registers.
type request struct {
	*msg.Request
	p      *Partition
	waiter msg.Waiter
}

// operations holds the method of each operation, except for those that stepRequest names.
var operations = [...]func(request){
	msg.OperationSubmit:      request.submit,
	msg.OperationInspect:     request.inspect,
	msg.OperationExists:      request.exists,
	msg.OperationReminders:   request.listReminders,
	msg.OperationList:        request.list,
	msg.OperationResult:      request.result,
	msg.OperationParked:      request.listParked,
	msg.OperationResume:      request.resume,
	msg.OperationSkip:        request.skip,
	msg.OperationDeadLetters: request.listDeadLetters,
	msg.OperationRedeliver:   request.redeliver,
	msg.OperationDiscard:     request.discard,
	msg.OperationDescribe:    request.describe,
	msg.OperationHistory:     request.history,
	msg.OperationCancel:      request.cancel,
	msg.OperationTerminate:   request.terminate,
	msg.OperationPause:       request.pause,
	msg.OperationRestart:     request.restart,
	msg.OperationResolve:     request.resolvePromise,
	msg.OperationRaise:       request.raise,
	msg.OperationRetryStep:   request.retryStep,
	msg.OperationFailStep:    request.failStep,
	msg.OperationWatch:       request.watch,
	msg.OperationDetails:     request.details,
	msg.OperationSurvey:      request.survey,
	msg.OperationLocks:       request.listLocks,
	msg.OperationRelease:     request.releaseLock,
	msg.OperationPending:     request.listPending,
	msg.OperationCheck:       request.checkNext,
	msg.OperationAccept:      request.accept,
	msg.OperationSetEdition:  request.setEdition,
	msg.OperationTryEdition:  request.setEdition,
	msg.OperationProgress:    request.progress,
	msg.OperationFind:        request.find,
	msg.OperationViews:       request.controlViews,
	msg.OperationRebuild:     request.rebuild,
	msg.OperationWaiting:     request.listWaiting,
	msg.OperationEnd:         request.endItem,
	msg.OperationCompact:     request.refuseCompaction,
	msg.OperationErase:       request.erase,
	msg.OperationInventory:   request.listInventory,
	msg.OperationAsk:         request.ask,
	msg.OperationAnswer:      request.findAnswer,
	msg.OperationOpenStream:  request.openStream,
	msg.OperationAwait:       request.await,
}

// stepRequest calls the method of the requested operation.
func (p *Partition) stepRequest(c *msg.Command) {
	q := request{c.Request, p, c.Waiter}
	if p.inactive && q.answerInactive() {
		return
	}
	if q.OnlyRepeat {
		q.answerOnlyRepeat()
		return
	}

	switch q.Operation {
	case msg.OperationCall, msg.OperationDelete:
		q.call(c)
	case msg.OperationPeek:
		q.read(c.Turn)
	default:
		operations[q.Operation](q)
	}
}

// reply sends a reply, which leaves when the record with the index is durable.
func (q request) reply(index msg.Index, r msg.Reply) { q.p.out.reply(q.waiter, index, r) }

// refuse replies with an error that depends on no record.
func (q request) refuse(err *msg.Error) { q.reply(0, msg.Reply{Err: err}) }

// handler returns the handler that the request names, or nil if there is none.
func (q request) handler() *handler {
	return q.p.called.find(q.p.kinds, q.Target.Kind, q.Handler)
}

func notServedError(handler, kind string) *msg.Error {
	return msg.NotFound("nothing serves %s of kind %s", handler, kind).AsRefusal()
}

func notCreatedError(ref msg.Ref) *msg.Error {
	return msg.NotFound("there is no %s", ref)
}

// call runs an update, a read or a delete, and replies with its result.
func (q request) call(c *msg.Command) {
	h := q.handler()
	switch {
	case h == nil && q.Operation != msg.OperationDelete:
		q.refuse(notServedError(q.Handler, q.Target.Kind))
		return
	case q.Operation == msg.OperationDelete && q.p.kinds[q.Target.Kind].isWorkflow():
		q.refuse(msg.Invalid("%s is a workflow; terminate it", q.Target))
		return
	case q.Operation == msg.OperationDelete:
		h = nil
	case h.Mode == msg.ModeRead:
		q.read(c.Turn)
		return
	case h.Mode == msg.ModeQuery:
		if !q.refuseUnreadable() {
			q.queueRead(h)
		}
		return
	case h.Mode == msg.ModeSignal:
		q.refuse(msg.Invalid("%s of %s is a signal and has no result; submit it", h.Name, q.Target.Kind))
		return
	}
	id, body := q.identity(h), q.body()
	if q.isRepeat(id, body) || q.refuseInDoubt() || c.Shed && q.refuseShed(h) {
		return
	}
	if h != nil && h.Mode == msg.ModeWorkflow && (q.refuseUnreadable() || q.refuseNewRun()) || !q.admitCall(id, h) {
		return
	}
	q.clearForDelete()
	in := q.p.externalInput(q.Request, h)
	in.operation, in.version = q.Operation, q.Version
	q.p.answers.BeginFlight(&in.flight, id, body, answers.Waiting{Waiter: q.waiter, Request: q.Invocation})
	if q.Identity.IdempotencyKey != "" {
		in.flight.Verbatim = answers.VerbatimOf(q.Request, body)
	}
	q.p.enqueue(in)
}

// submit accepts a request into the inbox of its target, and replies with the invocation
// before the handler runs.
func (q request) submit() {
	p, h := q.p, q.handler()
	switch {
	case h == nil:
		q.refuse(notServedError(q.Handler, q.Target.Kind))
		return
	case h.Mode == msg.ModeRead || h.Mode == msg.ModeQuery:
		q.refuse(msg.Invalid("%s of kind %s is a read, whose result a submission loses; call it", q.Handler, q.Target.Kind))
		return
	}
	id, body := q.identity(h), q.body()
	q.renewKey(id) // also that of a rejection, which isRepeat does not reach
	if q.Remote && q.answerRemoteRepeat(h, id, body) {
		return
	}
	if q.isRepeat(id, body) || q.refuseOtherRun() || q.refuseInDoubt() || q.refuseWhileRunning(id) || q.refuseForWorkflow(h) || q.refuseUnreadable() {
		return
	}
	if q.refuseSubmission(h) || !q.admit(id) || !q.admitSubmission() {
		return
	}
	q.replaceRun(h)
	record := p.record(msg.RecordAccept)
	m := messageOf(q.Request, h, msg.MessageSend)
	if q.Remote {
		q.markRemoteSubmission(&m, h, id)
	}
	record.Accepted = &m
	record.Answers = append(record.Answers, answers.Identified(msg.Answer{
		Invocation: m.Invocation, Status: msg.StatusPending, Submitted: true, Body: body, Verbatim: answers.VerbatimOf(q.Request, body),
		Target: q.Target}, id))
	p.commit(record)
	if h.Mode == msg.ModeWorkflow {
		p.queueAccepted(record)
		q.replyStart(m.Invocation)
		return
	}
	q.reply(record.Index, msg.Reply{Invocation: q.Invocation})
	p.queueAccepted(record)
}

// identity returns the identity that the request shares with its repeats. If the handler
// was renamed, an earlier request may have used an alias.
func (q request) identity(h *handler) answers.Identity {
	id := answers.IdentityOf(q.Request, nameOf(h))
	if h == nil || q.Identity.IdempotencyKey == "" || q.p.answers.Find(id) != nil {
		return id
	}
	for _, name := range h.Aliases {
		if old := answers.IdentityOf(q.Request, name); q.p.answers.Find(old) != nil {
			return old
		}
	}
	return id
}

// nameOf returns the name of a handler; empty for a delete.
func nameOf(h *handler) string {
	if h == nil {
		return ""
	}
	return h.Name
}

// messageOf returns the message of a request to its target.
func messageOf(r *msg.Request, h *handler, kind msg.MessageKind) (m msg.Message) {
	setMessage(&m, r, h, kind)
	return m
}

// setMessage is messageOf for an empty message that is in its place already.
func setMessage(m *msg.Message, r *msg.Request, h *handler, kind msg.MessageKind) {
	m.Kind, m.Handler, m.Headers, m.Traceparent = kind, nameOf(h), r.Headers, r.Traceparent
	m.Deadline, m.NotBefore, m.OnConflict = r.Deadline, r.NotBefore, r.OnConflict
	m.Marks = r.Marks
	m.Target = r.Target
	m.Payload = r.Payload
	m.Identity = r.Identity
	m.Invocation = r.Invocation
}

// isRepeat reports whether the request repeats an earlier one. If so, the waiter gets the
// reply to the earlier one, now or later.
func (q request) isRepeat(id answers.Identity, body msg.Fingerprint) bool {
	q.renewKey(id)
	repeated, index, reply := q.p.answers.Repeat(q.Request, id, body, q.waiter)
	switch {
	case reply == nil:
	case reply.Err == nil && q.Operation == msg.OperationSubmit && q.handler().Mode == msg.ModeWorkflow:
		q.repeatStart(id, reply.Invocation)
	default:
		q.reply(index, *reply)
	}
	return repeated
}

// repeatStart replies to a submitted start whose identity is known. The identity may be that of a call, which
// has met a conflict. The present run is then a stranger's.
func (q request) repeatStart(id answers.Identity, start msg.InvocationID) {
	if known := q.p.answers.Find(id); known != nil && !known.Submitted && msg.IsStartConflict(known.Err, q.Target) {
		q.reply(known.Index, msg.Reply{Err: known.Err})
		return
	}
	q.replyStart(start)
}

// waitFor lets the waiter wait for the reply to a recorded invocation.
func (q request) waitFor(id msg.InvocationID) {
	if err := q.p.answers.AddWaiter(id, q.Request, q.waiter); err != nil {
		q.refuse(err)
	}
}

// stepLeave removes a waiter that does not want its reply any more. The request continues.
func (p *Partition) stepLeave(c *msg.Command) {
	p.answers.RemoveWaiter(c.Request.Invocation, c.Waiter)
	p.watchers.Remove(c.Waiter)
	p.progressWatchers.Remove(c.Waiter)
	p.awaited.Remove(c.Waiter)
}

// admitCall is admit for a call. Calls that steer count only against each other.
func (q request) admitCall(id answers.Identity, h *handler) bool {
	if h == nil || !h.Steers || q.p.queues.steering >= q.p.config.Limits.QueueMax {
		return q.admit(id)
	}
	i := q.p.findInstance(q.Target)
	return i == nil || i.live == nil || i.live.parked == nil || q.admit(id)
}

// admit reports whether there is room for the request. If not, it refuses the request.
func (q request) admit(id answers.Identity) bool {
	err := q.p.channels.RefuseWork()
	if i := q.p.findInstance(q.Target); err == nil && i != nil && i.live != nil {
		err = q.refuseAt(i)
	}
	if err == nil {
		err = q.p.answers.RefuseWork(id)
	}
	if err != nil {
		q.refuse(err)
	}
	return err == nil
}

// refuseAt returns an error if an instance takes no more requests.
func (q request) refuseAt(i *instance) *msg.Error {
	switch waiting := i.live.waiting(); {
	case i.kind == nil && i.live.parked != nil && q.Operation == msg.OperationDelete: // it empties the queue
	case waiting >= q.p.config.Limits.QueueMax && !q.endsBacklog():
		return msg.Errorf(msg.CodeResourceExhausted,
			"%d requests wait for %s already; try again later", waiting, q.Target)
	case i.live.parked != nil && q.Operation == msg.OperationCall:
		return msg.ParkedError(q.Target, i.live.parked.Reason)
	case q.isTooLateFor(i):
		return errOverloaded
	}
	return nil
}

// endsBacklog reports whether the request lets a workflow take the signals that wait for it, so that limits
// on those must not refuse it: it starts a run that has not begun, or is a restart. Likewise for the
// deferred messages of a machine.
func (q request) endsBacklog() bool {
	i := q.p.findInstance(q.Target)
	switch {
	case i != nil && i.live != nil && len(i.live.aside) > 0:
		return q.mayReleaseDeferred(i.live)
	case i == nil || i.owned == nil || i.owned.inbox.Len() == 0 || !i.kind.isWorkflow():
		return false
	case q.Operation == msg.OperationRestart:
		return true
	}
	w := i.workflow()
	if w == nil && i.kind.startsRun(q.Handler) {
		return q.NotBefore <= q.p.now
	}
	return q.Handler == msg.HandlerRun && (w == nil || w.Scheduled() && q.NotBefore <= q.p.now)
}

// mayReleaseDeferred reports whether only deferred messages wait at a machine, and none is of the request's
// type. A state defers all messages of a type or none, so the backlog grows by at most two for each type.
// A delayed request would not enter the queue, and thus escape that bound.
func (q request) mayReleaseDeferred(l *live) bool {
	h := q.handler()
	return q.NotBefore <= q.p.now && l.queue.Len() == 0 && !slices.ContainsFunc(l.aside, func(in *input) bool { return in.handler == h })
}

// admitSubmission reports whether there is room to accept the request into an inbox. If
// not, it refuses the request.
func (q request) admitSubmission() bool {
	err := q.p.answers.RefuseSubmission()
	if limit := q.p.config.Limits.SubmissionBytes; err == nil && q.p.inboxes.bytes >= limit {
		err = msg.Errorf(msg.CodeResourceExhausted,
			"%d bytes of messages wait in inboxes, the limit is %d; try again later", q.p.inboxes.bytes, limit)
	}
	if err == nil || q.endsBacklog() {
		return true
	}
	q.refuse(err)
	return false
}

// inspect replies with the state of an entity.
func (q request) inspect() {
	i := q.p.findInstance(q.Target)
	if i == nil || !i.exists {
		q.reply(q.p.index, msg.Reply{})
		return
	}
	s := i.snapshot()
	q.reply(i.index, msg.Reply{Found: true, Version: i.version, State: &s})
}

// exists replies whether an entity exists.
func (q request) exists() {
	i := q.p.findInstance(q.Target)
	q.reply(q.p.index, msg.Reply{Found: i != nil && i.exists})
}

// listReminders replies with the reminders of an entity.
func (q request) listReminders() {
	var list []msg.Reminder
	if i := q.p.findInstance(q.Target); i != nil && i.owned != nil {
		for entry := range i.owned.reminders.All() {
			list = append(list, entry.Reminder)
		}
	}
	q.reply(q.p.index, msg.Reply{Found: true, Reminders: list})
}

// result replies with the status of an invocation, or with its result once it has ended.
func (q request) result() {
	known := q.p.answers.Invocation(q.Invocation)
	switch {
	case known == nil:
		q.reply(q.p.index, msg.Reply{Err: msg.NotFound("invocation %s is not known: it was never submitted, or its result has expired", q.Invocation)})
	case known.Pending() && q.Wait:
		q.waitFor(q.Invocation)
	default:
		q.reply(known.Index, answers.ReplyOf(&known.Answer))
	}
}

// listParked replies with a page of the parked instances.
func (q request) listParked() {
	var list []msg.Parked
	scanPage(&q.p.parked, q.Request, func(i *instance) {
		entry := *i.live.parked
		entry.Waiting = i.live.waiting()
		list = append(list, entry)
	})
	q.reply(0, msg.Reply{Found: true, Parked: list})
}

// resume starts a parked instance again.
func (q request) resume() {
	if q.isForWorkflow() {
		q.resumeWorkflow()
		return
	}
	if i := q.parkedInstance(); i != nil {
		q.resumeParked(i)
		q.p.startNext(i)
		q.reply(q.p.index, msg.Reply{Found: true})
	}
}

// skip gives up the input that parked an instance, and starts the next one. If that input
// was a request from outside, its caller has a reply and the queue does not hold it.
func (q request) skip() {
	id := q.identityOf(" skip")
	if q.isRepeat(id, msg.Fingerprint{}) {
		return
	}
	i := q.parkedInstance()
	if i == nil || q.refuseOtherParking(i) {
		return
	}
	reason, culprit := "skipped by an operator: "+i.live.parked.Reason, i.live.culprit
	q.p.unpark(i)
	record := q.p.recordOf(i)
	q.rememberReply(record, id, msg.Fingerprint{})
	if culprit != nil {
		first := q.p.queues.pop(i)
		invariant.Check(first == culprit, "%s is parked on an input that is not its first", i.ref)
		q.p.giveUpInto(record, first, msg.CodeFailed, reason)
	} else {
		q.commitIfAny(record, i)
	}
	q.p.startNext(i)
	q.reply(q.p.index, msg.Reply{Found: true})
}

// parkedInstance returns the target if it is parked. Otherwise it refuses the request and
// returns nil.
func (q request) parkedInstance() *instance {
	i := q.p.findInstance(q.Target)
	if i == nil || i.live == nil || i.live.parked == nil {
		q.refuse(msg.NotFound("%s is not parked", q.Target))
		return nil
	}
	return i
}

// listDeadLetters replies with a page of the dead letters.
func (q request) listDeadLetters() {
	page := deadletter.Page{Limit: q.Limit}
	q.p.deadLetters.Ascend(q.After, func(id string, d *msg.DeadLetter) bool { return id == q.After || page.Add(d) })
	q.reply(q.p.index, msg.Reply{Found: true, DeadLetters: page.Letters})
}

// redeliver moves the message of a dead letter back into the inbox of its target.
func (q request) redeliver() {
	d := q.deadLetter()
	if d == nil || q.refuseIfShort() {
		return
	}
	m := deadletter.MessageOf(d)
	if m.Kind == msg.MessageReply { // see refuseInput and buryCleanup
		q.refuse(msg.Errorf(msg.CodeConflict, "dead letter %s has no input to deliver, only a reason: discard it", d.ID))
		return
	}
	m.NotBefore, m.Deadline, m.ID, m.Reminder = 0, 0, msg.MessageID{}, ""
	m.ReplyTo, m.Hold, m.Chain = msg.ReplyTo{}, msg.Holder{}, nil // its caller has a reply
	m.Marks.Update(func(marks *msg.RareMarks) { marks.Queue.Permits = "" })
	if m.Kind == msg.MessageActivityTask {
		q.repeatTask(d)
		return
	}
	if m.Kind == msg.MessageTimer {
		m.Kind = msg.MessageSend
	}
	q.p.locks.Resubscribe(&m)
	record := q.p.record(msg.RecordAccept)
	record.Accepted = &m
	record.Discarded = []msg.InvocationID{d.ID}
	q.p.commit(record)
	q.reply(record.Index, msg.Reply{Found: true, Invocation: d.ID})
	q.p.queueAccepted(record)
}

// discard deletes a dead letter.
func (q request) discard() {
	d := q.deadLetter()
	if d == nil {
		return
	}
	record := q.p.record(msg.RecordStep)
	record.Discarded = []msg.InvocationID{d.ID}
	q.p.commit(record)
	q.reply(record.Index, msg.Reply{Found: true, Invocation: d.ID})
}

// deadLetter returns the dead letter that the request names. If there is none, it refuses
// the request and returns nil.
func (q request) deadLetter() *msg.DeadLetter {
	d := q.p.deadLetters.Find(q.Invocation)
	if d == nil {
		q.refuse(msg.NotFound("there is no dead letter %s", q.Invocation))
	}
	return d
}
