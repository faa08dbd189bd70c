package engine

import (
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file gets a permit for a run of a workflow in a queue. The run has its header at once, so that all
// requests find it. One turn computes its claim, and no other follows before the grant.

func (k *kind) isQueued() bool { return k != nil && k.Queue != "" }

// runTicket returns the ticket of the run of an instance, or nil.
func (i *instance) runTicket() *ticket {
	if !i.hasTickets() {
		return nil
	}
	return i.owned.tickets.run
}

// needsClaim reports whether the next turn of an instance computes the claim of its run.
func (i *instance) needsClaim() bool {
	w := i.workflow()
	return w != nil && w.AwaitsPermit() && w.Due == 0 && i.runTicket() == nil && (!w.Paused || !w.GaveWay)
}

// requestClaim requests the turn that computes the claim from the input of the run.
func (g *group) requestClaim() {
	start, _ := g.i.firstDelivery()
	g.deliveries = []msg.Delivery{start}
	g.requestRun()
}

// askForRun writes the ticket of a run. Without a claim the run needs no permit any more.
func (q permits) askForRun(claim *msg.Claim, turn msg.Fingerprint) {
	p, i := q.p, q.i
	w := *i.workflow()
	r := p.recordOf(i)
	if p.attempts.Of(turn, p.now) > 0 {
		r.Attempts = append(r.Attempts, msg.AttemptCount{Input: turn})
	}
	if claim == nil {
		q.admitRun(r, &w)
		p.commit(r)
		return
	}
	// A run that replaces another one is never refused: that would lose both.
	replaces := w.LineageOrZero().Earlier > 0 && startPolicyOf(&w) == msg.ConflictAttach
	note := msg.Note{Since: w.StartedAt, Again: replaces || w.GaveWay}
	p.tickets.writeTicket(r, i, msg.Ticket{Claim: *claim, Unconfirmed: !note.Again}, note)
	p.commit(r)
	q.armRunDeadline(i.runTicket())
}

// noteStart writes into a header what a queue has to know about a start that makes or joins the run, and
// reports whether that changes it.
func (p *Partition) noteStart(w *msg.Workflow, in *input) bool {
	sent, permits := w.Sent, w.Permits
	w.Sent = sent || (w.Queued && !in.isAwaited() && !in.wantsReceipt() && !p.isPending(in))
	for queue := range strings.SplitAfterSeq(in.message.Marks.Queue().Permits, "/") {
		if !holdsPermit(w.Permits, strings.TrimSuffix(queue, "/")) {
			w.Permits += queue
		}
	}
	return w.Sent != sent || w.Permits != permits
}

// awaitsOwnQueue reports whether a start would wait for a permit of a queue in which its caller holds one.
func (in *input) awaitsOwnQueue(w *msg.Workflow, same bool) bool {
	k, m := in.target.kind, in.message
	if !k.isQueued() || !holdsPermit(m.Marks.Queue().Permits, k.Queue) {
		return false
	}
	if w == nil || w.AwaitsPermit() {
		return true
	}
	return (w.Status.Ended() && renews(m, w)) || (succeeds(in.target.policyFor(m.OnConflict, m.Marks), w) && !same)
}

// admitRun writes into a record that a run waits no longer.
func (q permits) admitRun(r *msg.Record, w *msg.Workflow) {
	w.Queued = false
	w.Sent = false
	w.GaveWay = false
	w.Deadline = 0
	w.CodeVersion = q.p.config.CodeVersion
	dropQueueMarks(w)
	q.p.sendReceipts(r, w)
	r.Workflow = w
}

// armRunDeadline arms the timer that ends a run which has not got its permit by the deadline of its start.
func (q permits) armRunDeadline(t *ticket) {
	p, i := q.p, q.i
	if deadline := i.workflow().Deadline; deadline > 0 && !t.Granted {
		t.timer = p.timers.Arm(deadline, func(p *Partition) {
			t.timer = nil
			p.queueInbox(i)
			p.stopRun(i, stop{status: msg.WorkflowFailed, err: msg.Errorf(msg.CodeDeadlineExceeded,
				"the deadline passed while %s waited in queue %s", i.ref, t.Queue)}, nil)
			p.startNext(i)
		})
	}
}

// answerRun processes the answer of a queue to the ticket of a run.
func (q permits) answerRun(t *ticket, m *msg.Message, note *msg.Note) {
	p, i := q.p, q.i
	p.queueInbox(i)
	refused := func(r *msg.Record) {
		r.Consumed = append(r.Consumed, m.ID)
		p.tickets.writeRefused(r, t, m.Sender)
	}

	switch {
	case m.Handler == msg.PermitRefuse && note.Err.Code == msg.CodeResourceExhausted && !msg.IsServiceQueue(t.Queue):
		// The run is deleted. An invocation of a service was accepted already, so it fails in the next case instead.
		q.refuseRun(note.Err, refused)
	case m.Handler == msg.PermitRefuse:
		p.stopRun(i, stop{status: msg.WorkflowFailed, err: note.Err}, refused)
	case m.Handler == msg.PermitGrant && (i.workflow().Paused || !i.kind.isWorkflow()) && !invariant.Mutated(invariant.GrantToPaused):
		// A run that is paused or has no code cannot begin, and would keep the permit from others.
		q.giveWay(t, m)
	case m.Handler == msg.PermitGrant && i.recalledTicket() != nil:
		q.decline(t, m)
	default:
		r := p.recordOf(i)
		next := t.Ticket
		p.tickets.announce(r, i, t, note)
		next.Unconfirmed = false
		if m.Handler == msg.PermitGrant {
			next.Granted, next.TellAfter = true, note.TellAfter
			q.admitRun(r, new(*i.workflow()))
			p.timers.Disarm(t.timer)
			t.timer = nil
		} else {
			p.tickets.offer(r, i, i.keptTicket())
		}
		r.Consumed = append(r.Consumed, m.ID)
		r.Tickets = append(r.Tickets, next)
		p.commit(r)
	}

	p.startNext(i)
}

// giveWay returns the permit of a run that cannot begin, because it is paused or has no code. The run asks again
// when it can, with its age.
func (q permits) giveWay(t *ticket, grant *msg.Message) {
	r := q.p.recordOf(q.i)
	r.Consumed = append(r.Consumed, grant.ID)
	r.Workflow = new(*q.i.workflow())
	r.Workflow.GaveWay = true
	r.Workflow.Queued = !msg.IsServiceQueue(t.Queue) // the next attempt of an invocation finds its claim
	q.p.tickets.withdraw(r, q.i)
	q.p.commit(r)
}

// withdraw releases the tickets for which a run waits.
func (k *ticketBook) withdraw(r *msg.Record, i *instance) {
	for _, t := range i.runTickets() {
		if t != nil && !t.Granted {
			k.writeRelease(r, t)
		}
	}
}

// refuseRun removes a run for which its queue has no room, so that its id and its idempotency keys can be
// used again. Its start becomes a dead letter, unless each caller gets the error. An entity gets it with
// the queue as sender, because a run that has begun may fail with the same error.
func (q permits) refuseRun(err *msg.Error, note func(*msg.Record)) {
	p, i := q.p, q.i
	p.stopTurn(i)
	w := *i.workflow()
	r := p.recordOf(i)
	note(r)
	w.Status, w.Err = msg.WorkflowTerminated, err // so that all callers fit into one record
	end := runRecord{r, p, i, &w}.replyCallers()
	for _, m := range r.Outbox {
		if m.Handler == msg.HandlerReplied {
			m.Sender = msg.Ref{Namespace: i.ref.Namespace, Kind: msg.QueueKind, Key: i.runTicket().Queue}
		}
	}

	starts := q.takeStarts()
	var done []msg.Answer
	for n := range r.Answers {
		a := &r.Answers[n]
		if p.answers.ByInvocation[a.Invocation].Target != i.ref { // the request of an entity that has made a tail call is done
			done = append(done, *a)
			continue
		}
		isAcknowledged := a.Submitted && !slices.ContainsFunc(starts, func(s submitter) bool { return s.invocation == a.Invocation })
		w.Sent = w.Sent || isAcknowledged

		// Another application finds the outcome only by its key, and never uses that key for a second start.
		if a.Invocation.IsRemoteStart() {
			a.Submitted = isAcknowledged
			if !isAcknowledged {
				a.Err = err.AsUnapplied() // see rejectSubmission
			}
			continue
		}
		answers.Unidentify(a)
	}

	policy := startPolicyOf(&w)
	dropQueueMarks(&w)
	if start := w.Begin[0]; w.Sent {
		var marks msg.Marks
		marks.SetCaller(start.Name)
		id := p.derivedInvocation(msg.FingerprintOf("refused", i.ref.String(), string(start.Payload.Body))) // a parent that tries again adds no letter
		p.addDeadLetter(r, msg.DeadLetter{ID: id, Reason: err.Error(), Message: msg.Message{Kind: msg.MessageSend, Target: i.ref,
			Handler: msg.HandlerRun, Payload: start.Payload, Headers: start.Headers, Marks: marks, OnConflict: policy, Traceparent: w.Traceparent, Invocation: id}})
	}

	q.commitRefusal(r, &w, policy)

	for _, s := range starts {
		refusal := msg.Reply{Err: err}
		if s.invocation.IsRemoteStart() {
			refusal.Status = msg.StatusFailed
			refusal.Err = err.AsUnapplied()
		}
		p.out.reply(s.waiter, r.Index, refusal)
	}
	for n := range done { // These answers stay stored, which their status tells the callers.
		p.replyWaiting(done[n].Invocation, r.Index, answers.ReplyOf(&done[n]))
	}
	for _, id := range append(end.waiting, p.endOf(i.ref)) {
		p.replyWaiting(id, r.Index, msg.Reply{Invocation: id, Err: err})
	}
	p.takeDelayedStart(i)
}

// commitRefusal ends the record of refuseRun. It deletes the run, unless a conditional policy has let it follow others.
// Their histories would go with it, and Attach would take the id for unused. So such a run fails.
func (q permits) commitRefusal(r *msg.Record, w *msg.Workflow, policy msg.ConflictPolicy) {
	p := q.p
	if policy.IsConditional() {
		w.Status = msg.WorkflowFailed
		w.EndedAt = p.now
		w.Begin = w.Begin[:1]
		w.Paused, w.Sent = false, false
		w.Chain, w.Hold, w.Permits = nil, msg.Holder{}, ""
		r.Workflow = w
		p.commit(r)
		return
	}

	r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangeDelete})
	p.commit(r)
	p.replyProgress(r)                     // commit does so only for a record with a header
	p.instances.ensureLive(q.i).passed = 0 // signals wait for the next start
}

// settleRun adds to a record the release of the tickets of a run that it ends. The record of the first turn
// tells a queue with a rate that the run has begun.
func (k *ticketBook) settleRun(r *msg.Record, i *instance) {
	for _, t := range i.runTickets() {
		if t != nil {
			k.settleRunTicket(r, i, t)
		}
	}
}

func (k *ticketBook) settleRunTicket(r *msg.Record, i *instance, t *ticket) {
	next := r.Workflow
	if t.Granted {
		t.began = k.now // the queue keeps an earlier report
	}
	restarts := slices.ContainsFunc(r.Changes, func(c msg.Change) bool { return c.Kind == msg.ChangeRetire })
	switch {
	case restarts && !invariant.Mutated(invariant.KeepPermitAtRestart), next != nil && (next.Status.Ended() || next.HandedOver()):
		k.writeRelease(r, t)
	case t.Granted && msg.IsServiceQueue(t.Queue):
		k.settleInvocation(r, i, t)
	case t.TellAfter > 0 && appendsEntry(r):
		k.writeBegan(r, t)
	}
}

func appendsEntry(r *msg.Record) bool {
	return slices.ContainsFunc(r.Changes, func(c msg.Change) bool { return c.Field == msg.JournalField })
}

// writeBegan writes into a record that the run of a ticket has begun.
func (k *ticketBook) writeBegan(r *msg.Record, t *ticket) {
	r.Tickets = append(r.Tickets, t.Ticket)
	r.Tickets[len(r.Tickets)-1].TellAfter = 0
	k.tellQueue(r, &t.Ticket, msg.QueueBegan, k.useOf(t), msg.Marks{})
}

// hasNotBegun reports whether a run waits for its permit and has no steps, or is an invocation that is scheduled or waits
// without commands, so that a cancellation ends it at once.
func (i *instance) hasNotBegun() bool {
	w := i.workflow()
	if w.AwaitsPermit() && i.entries() == 0 {
		return true
	}
	return i.kind.isForeign() && (w.Scheduled() || (w.AwaitsPermit() && !hasCommands(w)))
}

// cancelWaiting ends such a run by the message at a place of its queue. It resumes a paused invocation that has begun,
// which would keep its key otherwise, and withdraws its ticket: its next turn gets the message, which may be a kill.
func (p *Partition) cancelWaiting(i *instance, place int) {
	if !i.hasNotBegun() {
		r := p.recordOf(i)
		r.Workflow = new(*i.workflow())
		r.Workflow.Paused = false
		if r.Workflow.Queued && i.runTicket() != nil {
			r.Workflow.Queued, r.Workflow.GaveWay = false, true
			p.tickets.withdraw(r, i)
		}
		p.commit(r)
		return
	}
	in := p.queues.removeBehind(i, place)
	m := in.message
	p.stopRun(i, stop{status: msg.WorkflowCancelled, err: cancelledError(i.ref), by: msg.OriginOf(m.Sender, m.Marks)}, func(r *msg.Record) {
		p.consumeInput(r, in, &msg.Outcome{})
		r.Workflow.SetLineage(cancelledBy(r.Workflow.LineageOrZero(), m))
	})
}

// addPermits tells the children that a turn starts which permits are held by the runs that wait for them. An
// abandoned child may outlive those.
func (f runRecord) addPermits(o *msg.Outcome) {
	if f.i.runTicket() == nil && f.w.Permits == "" {
		return
	}

	add := func(out *msg.Outgoing, permits string) {
		if out.Target.Kind == objectKind { // it passes the marks on to the invocation
			permits = servicePermits(permits)
		} else if out.Handler != msg.HandlerRun || !f.p.kinds[out.Target.Kind].isWorkflow() {
			return
		}
		if permits != "" {
			out.Marks.Update(func(marks *msg.RareMarks) { marks.Queue.Permits = permits })
		}
	}

	permits := f.w.Permits
	abandoned := map[string]bool{}
	if o.Tail != nil {
		add(o.Tail, permits) // the run releases its own
	}

	for _, t := range f.i.runTickets() {
		if t != nil {
			permits += t.Queue + "/"
		}
	}
	for n := range o.Steps {
		if s := &o.Steps[n]; s.IsAbandoned() {
			abandoned[s.Name] = true
		}
	}

	for n := range o.Sends {
		if out := &o.Sends[n]; out.Step > 0 && out.Kind != msg.MessageSend && !abandoned[out.Target.String()] {
			add(out, permits)
		}
	}
}

// servicePermits returns the limits of services from a list as in msg.Workflow.Permits. They refuse no start: a handler
// may call its own service, and only a real deadlock fails.
func servicePermits(permits string) string {
	queues := strings.SplitAfter(permits, "/")
	return strings.Join(slices.DeleteFunc(queues, func(queue string) bool { return !msg.IsServiceQueue(queue) }), "")
}

// holdsPermit reports whether a list as in msg.Workflow.Permits has a queue.
func holdsPermit(permits, queue string) bool {
	return permits != "" && strings.Contains("/"+permits, "/"+queue+"/")
}

func permitDeadlock(child *instance) *msg.Error {
	return msg.Errorf(msg.CodeWouldDeadlock, "%s is awaited by a run with a permit of queue %s: give it another queue, or do not wait for it", child.ref, child.kind.Queue)
}

// replyStart replies to a submitted start, after the queue of its run has answered.
func (q request) replyStart(id msg.InvocationID) {
	p := q.p
	i := p.findInstance(q.Target)
	if i == nil || !i.kind.isQueued() || q.NotBefore > p.now || !p.answers.IsPending(id) || !i.awaitsQueue() {
		q.reply(p.index, q.startReply(id))
		return
	}
	if all := i.ensureTickets(); !slices.ContainsFunc(all.starts, func(s waitingStart) bool { return s.invocation == id }) {
		kept := &msg.Request{Target: q.Target, Handler: q.Handler, Payload: q.Payload, OnConflict: q.OnConflict}
		all.starts = append(all.starts, waitingStart{id, kept})
	}
	q.waitFor(permits{p, i}.acceptanceOf(id))
}

// acceptanceOf returns the invocation that stands for the acceptance of a start by a queue.
func (q permits) acceptanceOf(start msg.InvocationID) msg.InvocationID {
	return q.p.derivedInvocation(msg.FingerprintOf([]byte("accepted"), start[:]))
}

// awaitsQueue reports whether a queue may still refuse the start of a run, and will answer soon.
func (i *instance) awaitsQueue() bool {
	switch w, t := i.workflow(), i.runTicket(); {
	case i.live != nil && i.live.parked != nil:
		return false
	case w == nil: // the start is in the inbox
		return (i.owned != nil && i.owned.asleep) || (i.live != nil && i.hasQueuedStart())
	case w.Status.Ended():
		return i.live != nil && i.hasQueuedConditionalStart()
	case t != nil:
		return t.Unconfirmed
	default:
		return i.needsClaim()
	}
}

// hasQueuedStart reports whether a start is among the inputs that wait.
func (i *instance) hasQueuedStart() bool {
	for n := range i.live.queue.Len() {
		if (*i.live.queue.At(n)).mode() == msg.ModeWorkflow {
			return true
		}
	}
	return false
}

// hasQueuedConditionalStart is hasQueuedStart for the only starts that a queue may refuse after an ended run.
func (i *instance) hasQueuedConditionalStart() bool {
	for n := range i.live.queue.Len() {
		if in := *i.live.queue.At(n); in.mode() == msg.ModeWorkflow && in.message.OnConflict.IsConditional() {
			return true
		}
	}
	return false
}

// waitingStart is a submitted start whose reply waits for the queue.
type waitingStart struct {
	invocation msg.InvocationID
	request    *msg.Request // the parts that tell its run from one that replaces it meanwhile
}

// submitter is a client that waits for the reply to a submitted start.
type submitter struct {
	waitingStart
	waiter msg.Waiter
}

// takeStarts removes and returns the clients that wait for the queue of a run.
func (q permits) takeStarts() (list []submitter) {
	p, i := q.p, q.i
	all := i.owned.tickets
	for _, start := range all.starts {
		for _, w := range p.answers.TakeWaiters(q.acceptanceOf(start.invocation)) {
			list = append(list, submitter{start, w.Waiter})
		}
	}
	all.starts = nil
	return list
}

// confirmStarts replies to the submitted starts of a run that its queue cannot refuse any more.
func (q permits) confirmStarts() {
	p, i := q.p, q.i
	if !i.hasWaitingStarts() || i.awaitsQueue() {
		return
	}
	for _, s := range q.takeStarts() {
		p.out.reply(s.waiter, p.index, request{Request: s.request, p: p}.startReply(s.invocation))
	}
}
