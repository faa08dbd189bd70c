package engine

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file decides what a start does: it begins a run, joins the present one, or gets an answer at once.
// See docs/design/starts-and-signals.md.

// startAction is what a start does to its ID.
type startAction uint8

const (
	startAnswer       startAction = iota // the ID stays as it is, and the start gets an error, a result or an empty reply
	startBegin                           // the ID is free
	startReplace                         // a new run follows the present one, which is terminated if it is open
	startRenew                           // a restart of the parent lets its ended child start over
	startJoin                            // the caller waits for the present run
	startJoinRepaired                    // the same, for a child that an operator has restarted already
	startWithoutPlace                    // the run has too many callers
)

// startDecision is the result of decideStart.
type startDecision struct {
	action  startAction
	repeats bool         // see input.repeats
	outcome *msg.Outcome // of startAnswer
}

// startWorkflow processes a message that starts a workflow. The present run w may be nil.
func (p *Partition) startWorkflow(in *input, w *msg.Workflow) {
	d := in.decideStart(p, w)
	in.repeats = d.repeats

	switch d.action {
	case startAnswer:
		p.completeInput(in, d.outcome)
	case startBegin:
		p.beginRun(in)
	case startReplace:
		if !w.Status.Ended() {
			p.dropCancellations(in)
			p.terminateRun(in.target, msg.OriginOf(in.message.Sender, in.message.Marks), replaced, nil)
		}
		p.beginRun(in)
	case startRenew:
		verdicts{p}.renew(in)
	case startJoin:
		p.joinRun(in, w)
	case startJoinRepaired:
		p.joinRepaired(in, w)
	case startWithoutPlace:
		in.endWithoutPlace(p, len(w.Callers))
	}
}

// decideStart returns what a start does at the present run, which may be nil. It changes nothing. The first case that
// applies decides, so their order matters.
func (in *input) decideStart(p *Partition, w *msg.Workflow) startDecision {
	i, m := in.target, in.message
	if err := i.kind.refusalOfStart(m.OnConflict, m.Headers); err != nil {
		return startDecision{}.refuse(err)
	}
	if in.repeatsRepaired(w) {
		return startDecision{action: startJoinRepaired, repeats: true}
	}
	if o := i.standingOutcome(m); o != nil {
		return startDecision{repeats: !msg.IsStartConflict(o.Err, m.Target)}.answer(o)
	}

	policy := i.policyFor(m.OnConflict, m.Marks)
	same := w != nil && i.isJoinedBy(policy, m.Payload)
	d := startDecision{repeats: same && !needsOwnRun(m)}
	foreign := i.kind.isForeign()
	ofObject := foreign && m.ReplyTo.Target.Kind == objectKind // any reply frees the run's place in the queue of the object

	switch {
	// The start cannot have a run now.
	case foreign && w == nil && len(m.Payload.Body) == 0: // it only attaches
		return startDecision{repeats: true}.refuse(notBegunError(m.Target))
	case ofObject && w != nil && w.Scheduled(): // the run takes a place when it is due
		return d.answer(&msg.Outcome{})
	case in.awaitsOwnQueue(w, same):
		return d.refuse(permitDeadlock(i))

	// It gets a new run.
	case w == nil, i.wasRefused():
		return d.do(startBegin)
	case w.Status.Ended() && !foreign && renews(m, w):
		return d.do(startRenew)
	case succeeds(policy, w) && !same:
		return d.do(startReplace)

	// It conflicts with the present run.
	case same && policy == msg.ConflictRenew && needsOwnRun(m):
		return d.refuse(msg.StartConflict(m.Target, "and is "+w.ShownStatus()))
	case policy == msg.ConflictReject || !same || w.Tombstone:
		return d.refuse(conflictErrorFor(m, i))
	case isTailOfRun(m) && in.meetsOldChild():
		return startDecision{}.refuse(oldChildError(m.Target))

	// It is a start of the present run, which has ended.
	case in.lacksResult(w):
		return d.refuse(handedOverError(i))
	case w.Status.Ended():
		return d.answer(&msg.Outcome{Output: w.Output, Err: w.Err})

	// It is a start of the present run, which is open.
	case i.isResultFor(&m.ReplyTo):
		return d.refuse(msg.Errorf(msg.CodeConflict, "the tail calls of %s have led back to it: use another id", m.Target))
	case m.Cancelling && w.Starter != msg.StarterUnrecorded && w.Starter != (starters{p}).of(m): // the tail call of a cancelled run
		return d.refuse(leftError(m.Target))
	case needsNoPlace(m, w):
		return d.answer(&msg.Outcome{})
	case len(w.Callers) >= p.config.Limits.WaitersMax && !ofObject && !p.hasPlace(in):
		return d.do(startWithoutPlace)
	}
	return d.do(startJoin)
}

func (d startDecision) do(action startAction) startDecision {
	d.action = action
	return d
}

func (d startDecision) answer(o *msg.Outcome) startDecision {
	d.outcome = o
	return d.do(startAnswer)
}

func (d startDecision) refuse(err *msg.Error) startDecision { return d.answer(&msg.Outcome{Err: err}) }

// dropCancellations drops the cancellations that a start has passed in the queue. They were meant
// for the run that it replaces.
func (p *Partition) dropCancellations(start *input) {
	i := start.target
	for n := i.live.queue.Len() - 1; n >= 0; n-- {
		if in := *i.live.queue.At(n); in.message.Kind == msg.MessageCancel && in.order < start.order {
			p.dropInput(p.queues.remove(i, n))
		}
	}
}

// beginRun records a new run. The index of that record is the id of the run, so the record
// precedes the first turn.
func (p *Partition) beginRun(in *input) {
	i, m := in.target, in.message
	r := p.recordOf(i)
	p.consumeInput(r, in, &msg.Outcome{})
	lineage := i.makeWayFor(r, m)
	lineage.Renewal, lineage.Superseded = m.Marks.Restart().Renewal, supersedes(m)
	i.inheritUndone(&lineage, m)
	i.dropCarried(r)
	start := msg.Delivery{Kind: msg.DeliveryStart, Name: m.Marks.Caller(), Payload: m.Payload, Headers: i.kind.Carried.Of(m.Headers), Marks: i.kind.keptMarks(m)}
	i.keepPolicy(&start, m)
	r.Workflow = &msg.Workflow{
		Run: p.index + 1, Status: msg.WorkflowRunning, Input: bodyFingerprint(m.Payload),
		Begin:      beginning(start, m.Cancelling),
		Cancelling: m.Cancelling, Chain: m.Chain, Hold: m.Hold, Traceparent: m.Traceparent, Queued: i.kind.isQueued(),
		Seed: p.config.Facts.seed(i, p.index+1),
	}
	r.Workflow.Starter = starters{p}.of(m)
	r.Workflow.FarStarter, r.Workflow.FarSentAt = p.farStartOf(m)
	p.checks.dateInput(r.Workflow, in.acceptedAt())
	p.noteStart(r.Workflow, in)
	p.setDue(r.Workflow, m)
	r.Workflow.SetLineage(lineage)
	r.Workflow.Anew = i.beginsAnew(r.Workflow, m)
	if to := p.postponeReply(r, in); !to.IsZero() {
		r.Workflow.Callers = append(r.Workflow.Callers, to)
	}
	// After the tail call of an entity, a search for deadlocks cannot tell from the caller's step which run to ask.
	r.Workflow.Joined = m.Kind == msg.MessageTailCall && m.ReplyTo.Workflow() && p.deadlocks.hasQueues && !p.kinds[m.Sender.Kind].isWorkflow()
	p.commit(r)
	if i.live != nil {
		i.live.awaited = in.external
	}
	i.owned.unasked = true
	if r.Workflow.Starter != msg.StarterOutside && m.Sender.Kind != "" { // the input may be the result of another run's work
		i.owned.results = r.Index
	}
	p.deadlocks.watchCallers(i)
	p.handOverFlight(in)
}

// joinRun lets the caller of a start wait for the end of the present run. A scheduled run begins at
// the earliest time that a start has asked for, but an invocation keeps its time.
func (p *Partition) joinRun(in *input, w *msg.Workflow) { p.joinInto(p.recordOf(in.target), in, w) }

// joinInto is joinRun with a record that the caller has begun.
func (p *Partition) joinInto(r *msg.Record, in *input, w *msg.Workflow) {
	p.consumeInput(r, in, &msg.Outcome{})
	if to := p.postponeReply(r, in); !to.IsZero() {
		joined := *w
		joined.Callers = append(slices.Clip(w.Callers), to)
		joined.Joined = joined.Joined || in.message.ReplyTo.Workflow()
		r.Workflow = &joined
	}
	if w.Scheduled() && in.message.NotBefore < w.Due && !in.target.kind.isForeign() {
		r.Workflow = new(*cmp.Or(r.Workflow, w))
		p.setDue(r.Workflow, in.message)
	}
	if next := *cmp.Or(r.Workflow, w); p.noteStart(&next, in) {
		r.Workflow = new(next)
	}
	if in.message.Cancelling {
		runRecord{r, p, in.target, w}.sendCancel(&msg.Outgoing{Target: in.target.ref})
	}
	if !isEmpty(r) {
		p.commit(r)
	}
	if to := in.message.ReplyTo; to.Workflow() {
		p.deadlocks.watchCaller(in.target, to, waitPatience)
	}
	p.handOverFlight(in)
}

// handOverFlight lets the callers of a request from outside wait for the reply to its
// invocation, which is now in a record.
func (p *Partition) handOverFlight(in *input) {
	if in.external {
		p.answers.MoveWaiters(&in.flight, in.message.Invocation)
	}
}

// The next three functions predict the decision when a start arrives, because a submission is acknowledged before its turn.
// They see an earlier state than decideStart, and so cannot share its code.

// refuseForWorkflow refuses a submission that the workflow would give up, and reports
// whether it has refused it: a signal to an ended workflow, or a start that conflicts with
// the present run.
func (q request) refuseForWorkflow(h *handler) bool {
	if h.Mode == msg.ModeSignal {
		q.p.takeDelayedStart(q.p.findInstance(q.Target))
	}
	i := q.p.findInstance(q.Target)
	if err := q.refusalOfCondition(i); err != nil {
		q.rejectSubmission(q.p.index, err)
		return true
	}
	if i == nil || i.workflow() == nil {
		return false
	}
	switch known := i.workflow(); {
	case known.IsErased():
		q.reply(i.index, msg.Reply{Err: known.Err})
	case h.StartsRun && isFree(known) && !q.IfStarted:
		return false
	case h.Mode == msg.ModeSignal && known.HandedOver() && (known.Status.Ended() || !i.passesSignals()):
		q.rejectSubmission(i.index, handedOverError(i))
	case h.Mode == msg.ModeSignal && known.Status.Ended():
		q.rejectSubmission(i.index, msg.Errorf(msg.CodeConflict, "%s has ended; it is %s and takes no signals", q.Target, known.Status))
	case h.Mode == msg.ModeWorkflow && q.OnConflict == msg.ConflictRenewIfFailed && hasNoResult(known, h): // its answer could not name the target
		q.rejectSubmission(i.index, handedOverError(i))
	case h.Mode == msg.ModeWorkflow:
		same := i.wasStartedWith(q.Payload)
		policy := i.policyFor(q.OnConflict, q.Marks)
		if succeeds(policy, known) || policy == msg.ConflictAttach && same && !known.Tombstone {
			return false
		}
		q.rejectSubmission(i.index, q.conflictWith(i))
	default:
		return false
	}
	return true
}

// replaceRun terminates the run that a start replaces. It does not wait for the run, which
// may be parked or in the middle of a turn. A scheduled run is neither, and leaves its signals to
// the next one, except the delayed ones that end with it.
func (q request) replaceRun(h *handler) {
	i := q.p.findInstance(q.Target)
	if h.Mode != msg.ModeWorkflow || q.OnConflict != msg.ConflictReplace || q.NotBefore > q.p.now || i == nil || i.workflow() == nil {
		return
	}
	if known := i.workflow(); !known.Status.Ended() && known.Due == 0 && !i.wasStartedWith(q.Payload) {
		q.p.terminateRun(i, q.origin(), replaced, nil)
	}
}

// nextStart returns the first waiting message that will begin a run of an id without an open one, or nil. Such a message
// waits behind a query, for example, or until the partition has queued its inboxes after a restart.
func (i *instance) nextStart(now msg.Time) *msg.Message {
	w := i.workflow()
	if w != nil && !w.Status.Ended() {
		return nil
	}
	begins := func(m *msg.Message) bool {
		if i.kind.startsRun(m.Handler) {
			return isFree(w) && m.NotBefore <= now
		}
		if !i.isStart(m) || (m.Deadline > 0 && now > m.Deadline) {
			return false
		}
		return w == nil || (m.NotBefore <= now && (renews(m, w) || (i.isReplacedBy(m.OnConflict, m.Marks, m.Payload) && i.standingOutcome(m) == nil)))
	}

	for n := 0; i.live != nil && n < i.live.queue.Len(); n++ {
		if m := (*i.live.queue.At(n)).message; begins(m) {
			return m
		}
	}
	if i.owned != nil && i.owned.asleep {
		for a := range i.owned.inbox.All() {
			if begins(a.message) {
				return a.message
			}
		}
	}
	return nil
}

// conflictError returns the error of a start that conflicts with the present run, or of a
// request for a result that is not kept. Input is the input of the start, or nil.
func conflictError(i *instance, input *msg.Payload) *msg.Error {
	ref, w := i.ref, i.workflow()
	if w.Tombstone {
		return msg.Errorf(msg.CodeConflict,
			"%s was %s at %s and its result has expired; use another id", ref, w.Status, w.EndedAt.Std().Format(time.RFC3339)).With(msg.CodeAlreadyExists)
	}
	if input == nil || i.wasStartedWith(*input) {
		return msg.StartConflict(ref, "and is "+w.ShownStatus()).With(msg.CodeAlreadyExists)
	}
	return msg.StartConflict(ref, "with another input and is "+w.ShownStatus()+": "+i.inputDifference(*input)+"; use another id")
}

// conflictErrorFor is conflictError for a message. Histories show whole errors, to callers who may not read the present
// run. So only the workflow that has started that run learns its input, and the difference is private even then.
func conflictErrorFor(m *msg.Message, i *instance) *msg.Error {
	w := i.workflow()
	switch {
	case w.Tombstone || i.wasStartedWith(m.Payload):
		return conflictError(i, &m.Payload)
	case m.Sender.Kind == "" && !m.OnConflict.IsConditional() && !m.Invocation.IsRemoteStart(): // Other callers read this stored answer as it is.
		return conflictError(i, &m.Payload)
	case w.Starter != msg.StarterOf(m.Sender):
		return strangerConflict(i)
	}
	return conflictError(i, &m.Payload).MarkQuotes(i.inputDifference(m.Payload))
}

// strangerConflict returns the conflict of a start with another input, for a caller that may not read the present run.
func strangerConflict(i *instance) *msg.Error {
	return msg.StartConflict(i.ref, "with another input and is "+i.workflow().ShownStatus()+"; use another id")
}

// shownMax bounds the part of a value that an error shows: a line has room for two.
const shownMax = 60

// shortened returns a value as text for an error, and cuts it after shownMax bytes.
func shortened(v msg.Payload) string {
	switch text := strings.ToValidUTF8(string(v.Body[:min(len(v.Body), shownMax)]), ""); {
	case len(v.Body) == 0:
		return "nothing"
	case len(v.Body) > shownMax:
		return fmt.Sprintf("%s… (%d bytes)", text, len(v.Body))
	default:
		return text
	}
}
