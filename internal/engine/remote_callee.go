package engine

import (
	"encoding/binary"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file is the called side of calls between applications. It serves the submissions and cancellations of other applications, and
// tells them how their starts have ended. Such a caller names a start by its idempotency key, because the id may get a later run at
// any time. See docs/design/calls-between-applications.md#the-called-side.

// startHashAt is the place, in the identity and in the invocation id of a remote start, of the eight bytes that they share.
const startHashAt = 8

// identityOfStart returns the identity of the start of a run with an idempotency key.
func identityOfStart(run msg.Ref, key string) answers.Identity {
	return answers.IdentityOf(&msg.Request{Target: run, Identity: msg.Identity{IdempotencyKey: key}}, msg.HandlerRun)
}

// invocationOfStart returns the invocation id of the remote start with an identity.
func (p *Partition) invocationOfStart(id answers.Identity) msg.InvocationID {
	return p.derivedInvocation(id.ID).AsRemoteStart()
}

// starterOfStart returns the starter of the runs that a remote start owns, given its identity or its invocation id.
func starterOfStart(id [16]byte) msg.Starter {
	return max(msg.Starter(binary.BigEndian.Uint64(id[startHashAt:])), msg.StarterOutside+1)
}

// isOwnedBy reports whether a start has begun the present run. The instance may be nil.
func (i *instance) isOwnedBy(start answers.Identity) bool {
	return i != nil && i.workflow() != nil && i.workflow().Starter == starterOfStart(start.ID)
}

// latestRunOf returns the header of the latest kept run that a start owns, or nil. The instance may be nil.
func (i *instance) latestRunOf(start answers.Identity) *msg.Workflow {
	if i == nil {
		return nil
	}
	if i.isOwnedBy(start) && !i.workflow().Tombstone {
		return i.workflow()
	}
	for _, f := range slices.Backward(i.earlierRuns()) {
		if w := earlierHeader(f); w.Starter == starterOfStart(start.ID) {
			return w
		}
	}
	return nil
}

// answerRemoteRepeat replies to a repeated submission that isRepeat would get wrong, and reports whether it has.
func (q request) answerRemoteRepeat(h *handler, id answers.Identity, body msg.Fingerprint) bool {
	if q.Identity.IdempotencyKey == "" || h.Mode == msg.ModeUpdate { // No run rejects an update.
		return false
	}

	// An answer usually means that the submission was accepted, but not one of rejectSubmission.
	if known := q.p.answers.Find(id); known != nil {
		wasRejected := known.Status == msg.StatusFailed && !known.Submitted && answers.HasBody(q.Request, body, &known.Answer)
		if wasRejected {
			q.reply(known.Index, answers.ReplyOf(&known.Answer))
		}
		return wasRejected
	}

	// A run may outlast the answer of its start. A policy that renews would then begin a second one.
	if h.Mode != msg.ModeWorkflow {
		return false
	}
	i := q.p.findInstance(q.Target)
	own := i.latestRunOf(id)
	if own == nil {
		return false
	}
	reply := msg.Reply{Invocation: q.p.invocationOfStart(id)}
	if own.Status.Ended() {
		reply.Workflow = own
	}
	q.reply(i.index, reply)
	return true
}

// rejectSubmission replies with an error that follows from the present run, whose record has the index. For another
// application it stores a final one. The caller has acted on the error, so a late copy of its request must not take effect.
func (q request) rejectSubmission(index msg.Index, err *msg.Error) {
	if !q.Remote || q.Identity.IdempotencyKey == "" || err.Retryable() {
		q.reply(index, msg.Reply{Err: err})
		return
	}
	if q.refuseIfShort() {
		return
	}

	// Only this proves to the caller that no attempt with the key has had an effect. An erasure hides earlier ones.
	if err.Code != msg.CodeErased {
		err = err.AsUnapplied()
	}

	body := q.body()
	answer := msg.Answer{
		Invocation: q.Invocation, Status: msg.StatusFailed, Err: err,
		Body: body, Verbatim: answers.VerbatimOf(q.Request, body), Target: q.Target,
	}
	record := q.p.record(msg.RecordStep)
	q.p.answers.Remember(record, answer, q.identity(q.handler()))
	q.p.commit(record)
	q.reply(record.Index, answers.ReplyOf(&answer))
}

// conflictWith returns the error of a submitted start that conflicts with the present run.
func (q request) conflictWith(i *instance) *msg.Error {
	if q.Remote && !i.workflow().Tombstone && !i.wasStartedWith(q.Payload) {
		return strangerConflict(i)
	}
	return conflictError(i, &q.Payload)
}

// sparesRun replies to a cancellation by a start that has no right to stop the present run, and reports whether it has.
// Other parents may share a run that the start has only joined.
func (q request) sparesRun() bool {
	key := q.Marks.Remote().StartKey
	if key == "" {
		return false
	}
	p := q.p
	start := identityOfStart(q.Target, key)
	p.takeDelayedStart(p.findInstance(q.Target))
	i := p.findInstance(q.Target)

	// Without an answer, an open run that the start owns keeps it pending, as it does for an await.
	known := p.answers.Find(start)
	isPending := known == nil || known.Pending()
	if isPending && i.isOwnedBy(start) && (!i.workflow().Status.Ended() || !i.workflow().NextCaller.IsZero()) {
		return false
	}

	// The start may still wait in the inbox, such as just after a crash. Its run must not miss the cancellation.
	if i != nil && known != nil && known.Pending() {
		if next := i.nextStart(p.now); next != nil && next.Invocation == known.Invocation {
			q.refuse(msg.Errorf(msg.CodeUnavailable, "%s is about to begin: try again", q.Target))
			return true
		}
		if !i.isOwnedBy(start) {
			q.reply(p.index, msg.SparedReply())
			return true
		}
	}
	q.reply(p.index, msg.Reply{Found: true})
	return true
}

// markRemoteSubmission prepares the message of a submission by another application.
func (q request) markRemoteSubmission(m *msg.Message, h *handler, id answers.Identity) {
	switch {
	case h.Mode == msg.ModeWorkflow:
		m.Invocation = q.p.invocationOfStart(id)
	case q.p.kinds[q.Target.Kind].Form == msg.FormEntity && q.Identity.IdempotencyKey != "":
		m.Marks.Update(func(marks *msg.RareMarks) { marks.Remote.Submitted = true })
	}
}

// leaveFailureToSender marks the error of such a message if that has had no effect, and reports whether it has. A
// redelivery or a tail call has the mark too, but no sender that waits for it.
func (in *input) leaveFailureToSender(p *Partition, o *msg.Outcome) bool {
	m := in.message
	if m.Kind != msg.MessageSend || !m.Marks.Remote().Submitted || !p.isPending(in) {
		return false
	}
	o.Err = o.Err.AsUnapplied()
	return true
}

// The functions below tell other applications how their starts have ended. They write nothing.

// await replies with the ends of the starts that are not pending. If all are pending, a request with Wait gets an empty
// reply when one of them may have ended. Its sender then asks again, so that the rows for that end are loaded first.
func (q request) await() {
	var reply msg.Reply
	var seen msg.Index
	var pending []msg.Starter
	bytes := 0
	for _, named := range q.Starts {
		run := msg.Ref{Kind: q.Target.Kind, Key: named.ID}
		start := identityOfStart(run, named.Key)
		end, index, hasEnded := q.p.endOfStart(run, start)
		if !hasEnded {
			pending = append(pending, starterOfStart(start.ID))
			continue
		}

		end.ID, end.Key = named.ID, named.Key
		reply.AddEnd(end)
		seen = max(seen, index)
		bytes += end.Size()
		if bytes >= msg.EndsBytesMax {
			break
		}
	}

	if reply.HasEnds() || !q.Wait {
		q.reply(seen, reply)
		return
	}
	if err := q.p.awaited.Add(q.waiter, pending); err != nil {
		q.refuse(err)
	}
}

// endOfStart returns the outcome of a start without its name, and the index of the record that it depends on.
func (p *Partition) endOfStart(run msg.Ref, start answers.Identity) (end msg.StartEnd, index msg.Index, hasEnded bool) {
	known := p.answers.Find(start)
	if known != nil && known.Pending() {
		return end, 0, false
	}
	if known != nil {
		end = msg.StartEnd{Known: true, Output: known.Payload, Err: known.Err}
		index = known.Index
	}

	i := p.findInstance(run)
	if i != nil {
		end.Own = i.isOwnedBy(start)
		index = max(index, i.index)
		if w := i.workflow(); known != nil && known.OldChild && w != nil {
			end.OldSentAt = w.FarSentAt
		}
	}
	if known != nil {
		return end, index, true
	}

	// The answer has expired, or never existed.
	own := i.latestRunOf(start)
	switch {
	case own == nil:
		return msg.StartEnd{}, p.index, true
	case !own.Status.Ended():
		return end, 0, false
	}
	end.Known = true
	end.Output, end.Err = own.Output, own.Err
	if i.kind.isWorkflow() && hasNoResult(own, i.kind.handlers[msg.HandlerRun]) {
		end.Err = handedOverTo(run, own.Next)
	}
	return end, index, true
}

// wakeAwaits replies to the requests that wait for a start which a record may have ended.
func (p *Partition) wakeAwaits(r *msg.Record) {
	wake := func(start msg.Starter) {
		for _, w := range p.awaited.Take(start) {
			p.out.reply(w, r.Index, msg.Reply{})
		}
	}

	for n := range r.Answers {
		if a := &r.Answers[n]; a.Status != msg.StatusPending && !a.Idempotency.IsZero() {
			wake(starterOfStart(a.Idempotency))
		}
	}
	if r.Workflow != nil && r.Workflow.Status.Ended() {
		wake(r.Workflow.Starter)
	}
}
