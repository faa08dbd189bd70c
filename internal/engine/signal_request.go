package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file accepts the requests of callers to runs, and answers them (docs/design/starts-and-signals.md#requests-to-a-run). A request
// is a submitted signal whose answer stays pending until the run replies.
//
// Invariants:
//
//  1. A pending request is in the inbox of its run, or in msg.RequestsField.
//  2. The record that ends the function of a run has the replies of its last turn, and answers all requests of
//     that field. Only a tail call to the same id keeps those that the code has not received.
//  3. An answer is written once. It is msg.CodeUnhandled only if no recorded turn has received the request, with any
//     version of the code: the field notes each receipt. The program runs no local step before that is durable.
//  4. No later run receives such a request. After the end of the function, the field names those in the journal,
//     and a restart leaves them out.

// ask accepts a request, unless its key is known, and replies with its answer.
func (q request) ask() {
	p, h := q.p, q.handler()
	if h == nil || !h.Replies {
		q.refuse(notServedError(q.Handler, q.Target.Kind))
		return
	}

	id, body := q.identity(h), q.body()
	if q.isRepeatedAsk(id, body) || q.refuseOtherRun() {
		return
	}

	p.takeDelayedStart(p.findInstance(q.Target))
	i := p.findInstance(q.Target)
	if err := refusalOfAsk(q.Request, i, p.now); err != nil {
		q.reply(p.replyIndex(i), msg.Reply{Err: err})
		return
	}
	if q.refuseUnreadable() || q.refuseIfShort() || !q.admit(id) || !q.admitSubmission() {
		return
	}

	answer := msg.Answer{Invocation: q.Invocation, Status: msg.StatusPending, Submitted: true, Body: body,
		Verbatim: answers.VerbatimOf(q.Request, body), Target: q.Target}
	record := p.record(msg.RecordAccept)
	if i.runsFunction() || i.hasDueStart(p.now) {
		m := messageOf(q.Request, h, msg.MessageSend)
		m.Marks.Update(func(marks *msg.RareMarks) { marks.Call.Request = q.Invocation })
		record.Accepted = &m
	} else {
		// The refusal is recorded, because a late copy of the request must not reach a restarted run.
		answer.Status, answer.Err = msg.StatusFailed, msg.UnhandledError(q.Target)
	}
	record.Answers = append(record.Answers, answers.Identified(answer, id))
	p.commit(record)

	q.replyAnswer(p.answers.Find(id))
	if record.Accepted != nil {
		p.queueAccepted(record)
	}
}

// isRepeatedAsk is isRepeat for a request to a run, whose caller need not wait for a pending answer.
func (q request) isRepeatedAsk(id answers.Identity, body msg.Fingerprint) bool {
	q.renewKey(id)
	known := q.p.answers.Find(id)
	switch {
	case known == nil:
		return false
	case known.IsErased() || answers.HasBody(q.Request, body, &known.Answer):
		q.replyAnswer(known)
	default:
		q.refuse(answers.OtherBody())
	}
	return true
}

// refusalOfAsk returns the error of a new request that leaves no trace, or nil. The instance may be nil.
func refusalOfAsk(q *msg.Request, i *instance, now msg.Time) *msg.Error {
	switch {
	case q.Identity.IdempotencyKey == "":
		return msg.Invalid("request %s of %s has no idempotency key", q.Handler, q.Target)
	case i == nil || (i.workflow() == nil && !i.hasDueStart(now)):
		return notBegunError(q.Target)
	case i.workflow().IsErased():
		return i.workflow().Err
	case i.isFullOfRequests():
		return msg.Errorf(msg.CodeResourceExhausted, "%d requests wait for a reply of %s already: try again later, or see holdfast waiting", msg.OpenRequestsMax, q.Target)
	}
	return nil
}

// isFullOfRequests reports whether msg.OpenRequestsMax requests are pending, with those in the inbox.
func (i *instance) isFullOfRequests() bool {
	room := msg.OpenRequestsMax
	if i.runsFunction() && i.hasRequests() {
		room -= i.fieldNamed(msg.RequestsField).Len()
	}
	if i.owned.inbox.Len() < room {
		return false
	}
	for a := range i.owned.inbox.All() {
		if room <= 0 {
			break
		}
		if a.message.IsRequest() {
			room--
		}
	}
	return room <= 0
}

// runsFunction reports whether an instance has a run whose function has not ended.
func (i *instance) runsFunction() bool {
	w := i.workflow()
	return w != nil && !w.Status.Ended() && !w.HandedOver()
}

func (i *instance) hasRequests() bool { return i.fieldNamed(msg.RequestsField) != nil }

// hasDueStart reports whether the inbox has a start or a starting signal that would precede a new input.
func (i *instance) hasDueStart(now msg.Time) bool {
	if i.owned == nil {
		return false
	}
	for a := range i.owned.inbox.All() {
		if (i.isStart(a.message) || i.kind.startsRun(a.message.Handler)) && a.message.NotBefore <= now {
			return true
		}
	}
	return false
}

// findAnswer replies with the answer to an earlier request. It needs no code of the workflow.
func (q request) findAnswer() {
	id := answers.IdentityOf(q.Request, q.Handler)
	if h := q.handler(); h != nil {
		id = q.identity(h)
	}
	known := q.p.answers.Find(id)
	if known == nil {
		q.reply(q.p.index, msg.Reply{Err: msg.NotFound("%s has no request %s with this key: it was never accepted, or its answer has expired", q.Target, q.Handler)})
		return
	}
	q.replyAnswer(known)
}

// replyAnswer replies with an answer, or lets the caller wait for it.
func (q request) replyAnswer(known *answers.Entry) {
	if known.Pending() && q.Wait {
		q.waitFor(known.Invocation)
		return
	}
	q.reply(known.Index, answers.ReplyOf(&known.Answer))
}

// refuseRequest answers a request that has reached the end of the queue of an id without a running function.
func (in *input) refuseRequest(p *Partition) {
	o := &msg.Outcome{Err: msg.UnhandledError(in.target.ref)}
	if w := in.target.workflow(); w != nil && w.Status == msg.WorkflowTerminated { // an abandoned turn may have run local steps for it
		o.Err = msg.UnansweredError(in.target.ref, "was terminated")
	}
	r := p.recordOf(in.target)
	p.consumeInput(r, in, o)
	p.commitAndReply(r, in, o)
}

// storedRequests returns the keys of msg.RequestsField.
func (i *instance) storedRequests() (ids []msg.InvocationID) {
	if f := i.fieldNamed(msg.RequestsField); f != nil {
		f.Entries.Scan(func(key string, _ []byte) bool {
			ids = append(ids, msg.InvocationID([]byte(key)))
			return true
		})
	}
	return ids
}

// Requests returns the requests that the run has got and has not answered, or has refused at its end.
func (x Instance) Requests() []msg.InvocationID { return x.i.storedRequests() }

// abandonRequests writes an error for the open requests of a run that is stopped or restarted, and returns their answers.
func (f runRecord) abandonRequests(s stop) []msg.Answer {
	if !f.i.hasRequests() || !f.i.runsFunction() {
		return nil
	}
	first := len(f.Answers)
	refusal := s.errorOfRequests(f.i.ref)
	for _, id := range f.i.storedRequests() {
		f.p.answers.Complete(f.Record, answerOf(id, msg.Payload{}, refusal))
	}
	f.i.dropRequests(f.Record)
	return f.Answers[first:]
}

// dropRequests writes into a record that msg.RequestsField is empty.
func (i *instance) dropRequests(r *msg.Record) {
	if i.hasRequests() {
		r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangeClear, Field: msg.RequestsField})
	}
}

// withoutRefused returns a journal without the requests that the end of the function has refused as unhandled.
func (i *instance) withoutRefused(journal [][]byte) [][]byte {
	if !i.hasRequests() || i.runsFunction() {
		return journal
	}
	isRefused := func(d msg.Delivery) bool { return i.storesRequest(d.By.RequestID()) }
	journal = slices.Clone(journal)
	for n, item := range journal {
		if entry, err := msg.DecodeEntry(item); err == nil && slices.ContainsFunc(entry.Deliveries, isRefused) { // the restart reports the error
			entry.Deliveries = slices.DeleteFunc(entry.Deliveries, isRefused)
			journal[n] = msg.AppendEntry(nil, &entry)
		}
	}
	return journal
}

// storesRequest reports whether msg.RequestsField has a request.
func (i *instance) storesRequest(id msg.InvocationID) bool {
	if !i.hasRequests() {
		return false
	}
	_, found := i.fieldNamed(msg.RequestsField).Entries.Get(string(id[:]))
	return found
}

// storesReceipt reports whether msg.RequestsField says that the code has received a request.
func (i *instance) storesReceipt(id msg.InvocationID) bool {
	if !i.hasRequests() {
		return false
	}
	value, _ := i.fieldNamed(msg.RequestsField).Entries.Get(string(id[:]))
	return len(value) > 0
}

// errorOfRequests returns the answer to the open requests of a run that is ended from outside. A restart has no error.
func (s stop) errorOfRequests(run msg.Ref) *msg.Error {
	switch {
	case s.err == nil:
		return msg.UnansweredError(run, "was restarted")
	case s.err.Code == msg.CodeErased:
		return s.err
	case s.replaced:
		return msg.UnansweredError(run, "was replaced")
	}
	return msg.UnansweredError(run, "was terminated")
}

// replyAnswered replies to the callers that wait for the answers in a record.
func replyAnswered(p *Partition, list []msg.Answer, index msg.Index) {
	for n := range list {
		p.replyWaiting(list[n].Invocation, index, answers.ReplyOf(&list[n]))
	}
}

// settlement writes the effects of one turn on the requests of its run.
type settlement struct {
	*msg.Record
	i        *instance
	table    *answers.Table
	answered map[msg.InvocationID]bool // by this record
	received []msg.InvocationID        // by this turn
}

// settleRequests writes the replies of a turn, and the errors for the requests that its end leaves. It
// returns a list of answers with those appended.
func (g *group) settleRequests(f runRecord, o *msg.Outcome, list []msg.Answer) []msg.Answer {
	var arrived []msg.InvocationID
	for _, in := range g.inputs {
		if in.message.IsRequest() {
			arrived = append(arrived, in.message.Invocation)
		}
	}

	if len(arrived)+len(o.Replies)+len(o.Received) == 0 && (!o.Ended || (len(o.Begin) == 0 && !g.i.hasRequests())) {
		return list
	}

	first := len(f.Answers)
	s := settlement{f.Record, g.i, f.p.answers, map[msg.InvocationID]bool{}, o.Received}
	for _, reply := range o.Replies {
		if o.Ended && invariant.Mutated(invariant.EndBeforeReply) {
			reply.Err = msg.UnhandledError(g.i.ref)
		}
		s.answer(reply.To.Invocation, reply.Payload, reply.Err)
	}

	if o.Ended {
		continues := f.passesOn(o) && o.Tail.Target == g.i.ref
		s.end(o, slices.Concat(g.i.storedRequests(), arrived), continues, g.carried)
	}

	// Requests that stay open move from the inbox to the run's field of requests.
	for _, id := range arrived {
		if !s.answered[id] && f.p.answers.IsPending(id) { // a redelivered dead letter has its answer
			s.keep(id)
		}
	}

	// The field also notes each receipt, so that code which no longer takes the request cannot make it unhandled.
	for _, id := range o.Received {
		if !s.answered[id] && g.i.storesRequest(id) {
			s.keep(id)
		}
	}
	return append(slices.Clip(list), f.Answers[first:]...)
}

// isReceived reports whether this turn or an earlier one has received a request.
func (s settlement) isReceived(id msg.InvocationID) bool {
	return slices.Contains(s.received, id) || s.i.storesReceipt(id)
}

// keep writes a request into msg.RequestsField.
func (s settlement) keep(id msg.InvocationID) {
	change := msg.Change{Kind: msg.ChangePut, Field: msg.RequestsField, Key: string(id[:])}
	if s.isReceived(id) {
		change.Value = []byte(msg.RequestReceived)
	}
	s.Changes = append(s.Changes, change)
}

// answer completes a request, unless it has an answer.
func (s settlement) answer(id msg.InvocationID, output msg.Payload, err *msg.Error) {
	if s.answered[id] {
		return
	}
	s.answered[id] = true
	s.table.Complete(s.Record, answerOf(id, output, err))
	if s.i.storesRequest(id) {
		s.Changes = append(s.Changes, msg.Change{Kind: msg.ChangeRemove, Field: msg.RequestsField, Key: string(id[:])})
	}
}

// end refuses the open requests of a function that has returned, except those that the next run gets if the id continues.
// Delivered has the keys of the carried signals that the turn has got.
func (s settlement) end(o *msg.Outcome, open []msg.InvocationID, continues bool, delivered []string) {
	o.Begin = s.withoutReceived(o.Begin)
	unreceived := map[msg.InvocationID]bool{}
	for n := range o.Begin {
		unreceived[o.Begin[n].By.RequestID()] = true
	}

	mayBeCarried := func(id msg.InvocationID) bool { return !s.answered[id] && !unreceived[id] }
	switch {
	case !continues:
		o.Begin = slices.DeleteFunc(o.Begin, func(d msg.Delivery) bool { return !d.By.RequestID().IsZero() })
	case slices.ContainsFunc(open, mayBeCarried):
		// This search decodes the whole backlog, so it runs only if an open request may be in it.
		s.i.noteCarried(unreceived, delivered)
	}

	for _, id := range open {
		switch {
		case s.answered[id]:
		case !unreceived[id]:
			s.answer(id, msg.Payload{}, msg.UnansweredError(s.i.ref, "has returned"))
		case !continues:
			s.answer(id, msg.Payload{}, msg.UnhandledError(s.i.ref))

			// The field still names the request, so that a restart leaves it out.
			s.keep(id)
		}
	}
}

// withoutReceived removes the requests that earlier code has received. The same code has also received the signals of
// their names that precede them. So the last deliveries of each name remain, as carrySignals expects.
func (s settlement) withoutReceived(deliveries []msg.Delivery) []msg.Delivery {
	receivedNames := map[string]bool{}
	first := len(deliveries)
	for _, d := range slices.Backward(deliveries) {
		if receivedNames[d.Name] || s.isReceived(d.By.RequestID()) {
			receivedNames[d.Name] = true
			continue
		}
		first--
		deliveries[first] = d
	}
	return deliveries[first:]
}

// noteCarried adds the carried requests that no turn of this run has got.
func (i *instance) noteCarried(requests map[msg.InvocationID]bool, delivered []string) {
	i.eachCarried(func(key string, deliveries []msg.Delivery) {
		if _, found := slices.BinarySearch(delivered, key); !found {
			requests[deliveries[0].By.RequestID()] = true
		}
	})
}
