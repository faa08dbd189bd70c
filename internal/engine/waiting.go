package engine

import (
	"cmp"

	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file lists and ends the items of an instance: the messages of its inbox, its activities, unreceived requests, and a run that
// has not begun (docs/design/messages.md#waiting-work).

// items is an instance with its partition. For a list, the instance may be a copy of a row, which has no volatile state.
//
// Invariants:
//
//  1. Each message of an inbox, each task, each such request and each such run is one item, whose id and time do not change with a start.
//  2. The end of an item runs no code. One record removes the item, and has its dead letter or the error for its receiver.
type items struct {
	p *Partition
	i *instance
}

// all implements scan.Items.
func (x items) all(yield func(msg.ItemID, msg.Time, *msg.Item)) {
	var item msg.Item
	if w := x.i.workflow(); w != nil && w.AwaitsBeginning() {
		start, _ := x.i.firstDelivery()
		item = msg.Item{Handler: msg.HandlerRun, Input: start.Payload, Pending: x.waitOfRun(w)}
		yield(msg.ItemID{Run: w.Run}, w.StartedAt, &item)
	}

	for a := range x.i.owned.inbox.All() {
		m := a.message
		item = msg.Item{Kind: m.Kind, Handler: m.Handler, Sender: m.Sender, Input: m.Payload, Pending: x.waitOfMessage(a)}
		if x.i.isSignal(m) {
			item.Kind = msg.MessageSignal
		}
		yield(msg.ItemID{Run: a.id}, a.since, &item)
	}

	x.requests(yield)

	asking := map[msg.TaskName]*ticket{}
	for _, t := range x.i.allTickets() {
		if !t.Granted {
			asking[t.Task] = t
		}
	}
	for t := range x.i.owned.tasks.All() {
		item = msg.Item{Kind: msg.MessageActivityTask, Handler: t.Activity, Input: t.Input, Sent: t.Silent, Pending: x.waitOfTask(t, asking[t.Name()])}
		yield(msg.ItemID(t.Name()), t.Asked, &item)
	}
}

// itemsOf returns the function with which a survey reads the items of an instance.
func itemsOf(p *Partition) scan.Items {
	return func(shown *scan.Instance, yield func(msg.ItemID, msg.Time, *msg.Item)) {
		items{p, shown.Parts.(parts).instance}.all(yield)
	}
}

// waitOfMessage returns the reason why an accepted message has not taken effect.
func (x items) waitOfMessage(a *accepted) (wait msg.Pending) {
	i, w, in := x.i, x.i.workflow(), a.input
	switch {
	case in == nil && a.message.NotBefore > x.p.now:
		wait.Obstacle, wait.Due = msg.ObstacleTime, a.message.NotBefore
	case in != nil && in.isRunning():
		wait.Obstacle = msg.ObstacleRuns
	case in != nil && !in.queued:
		wait.Obstacle = msg.ObstacleDeferred
	case i.live != nil && i.live.parked != nil:
		wait.Obstacle, wait.Reason = msg.ObstacleParked, i.live.parked.Reason
	case w == nil && i.isSignal(a.message):
		wait.Obstacle, wait.Due = msg.ObstacleStart, earlySignals(x).expiry(a)
	case w != nil && w.Paused:
		wait.Obstacle = msg.ObstaclePaused
	case w != nil && w.Scheduled():
		wait.Obstacle, wait.Due = msg.ObstacleStart, w.Due
	case w != nil && w.AwaitsPermit():
		wait.Obstacle, wait.Ticket = msg.ObstaclePermit, i.runTicket().shown()
	case in == nil: // its inbox is not queued yet
		wait.Obstacle = msg.ObstacleQueue
	case *in.target.live.queue.At(0) == in:
		x.p.showQueued(in, 0, &wait)
	default:
		x.p.showQueued(in, 1, &wait)
	}

	// Finding the place of each message in its queue would take too long in a list.
	wait.Ahead = 0
	return wait
}

// waitOfRun returns the reason why a run has not begun.
func (x items) waitOfRun(w *msg.Workflow) msg.Pending {
	switch {
	case x.i.live != nil && x.i.live.parked != nil:
		return msg.Pending{Obstacle: msg.ObstacleParked, Reason: x.i.live.parked.Reason}
	case w.Paused:
		return msg.Pending{Obstacle: msg.ObstaclePaused}
	case w.Scheduled():
		return msg.Pending{Obstacle: msg.ObstacleTime, Due: w.Due}
	}
	return msg.Pending{Obstacle: msg.ObstaclePermit, Ticket: x.i.runTicket().shown()}
}

// isRunning reports whether a run has the input. A workflow defers nothing.
func (in *input) isRunning() bool {
	r := in.target.live.running
	return r != nil && (r.input == in || (r.group != nil && !in.queued && len(in.target.live.aside) == 0))
}

// waitOfTask returns the reason why an activity has not ended. Asking is its ticket without a permit, or nil.
func (x items) waitOfTask(t *task, asking *ticket) msg.Pending {
	wait := msg.Pending{Obstacle: msg.ObstacleRuns, Attempt: t.Attempt, Err: t.Err}
	switch {
	case t.running:
	case t.Once == msg.OnceHeld && !t.Silent:
		wait.Obstacle, wait.Reason = msg.ObstacleParked, x.p.checks.rewindReason()
	case t.faults > 0:
		wait.Obstacle, wait.Err = msg.ObstacleRetry, missingBinding("activity "+t.Activity)
	case asking != nil && asking.Attempt == t.Attempt && t.IsRemoteRepeat(): // Its queue is hidden, and its error has the cause.
		wait.Obstacle = msg.ObstacleRetry
	case asking != nil && asking.Attempt == t.Attempt:
		wait.Obstacle, wait.Ticket = msg.ObstaclePermit, asking.shown()
	case x.p.inactive && (x.i.live == nil || t.isPending()):
		wait.Obstacle = msg.ObstacleHeld
	case t.Due > x.p.now && t.Attempt == 1:
		wait.Obstacle, wait.Due = msg.ObstacleTime, t.Due
	case t.Due > x.p.now:
		wait.Obstacle, wait.Due = msg.ObstacleRetry, t.Due
	case x.i.live != nil && !t.isPending():
		wait.Obstacle = msg.ObstacleTold
	}
	return wait
}

// isPending reports whether an activity has no outcome yet.
func (t *task) isPending() bool { return t.running || t.timer != nil || t.wanted() != nil }

// endItem ends the item that the request names. A repeat finds nothing, because no id is used again.
func (q request) endItem() {
	p := q.p
	id := msg.ItemID{Run: q.Holder.Run, Step: cmp.Or(q.Steps...)}
	i := q.p.findInstance(q.Target)

	var err *msg.Error
	switch kind := (msg.Kind{Name: q.Target.Kind}); {
	case i == nil || i.owned == nil || kind.Hidden():
		err = noItemError(q.Target, id)
	case id.Step == 0 && i.workflow() != nil && i.workflow().Run == id.Run && i.workflow().AwaitsBeginning():
		p.queueInbox(i)
		p.terminateRun(i, q.origin(), byOperator, nil)
		p.startNext(i)
	case id.Step == 0 && i.owned.inbox.Get(id.Run) != nil:
		err = items{p, i}.endMessage(i.owned.inbox.Get(id.Run), msg.Errorf(msg.CodeFailed, "an operator has ended the wait of this input"))
	case id.Step == 0:
		err = items{p, i}.endRequest(id)
	case i.task(msg.TaskName(id)) == nil:
		err = noItemError(q.Target, id)
	case !i.task(msg.TaskName(id)).isPending():
		err = msg.Errorf(msg.CodeConflict, "activity %s of %s has returned: its outcome waits for a turn", id, q.Target)
	default:
		activity{i.task(msg.TaskName(id)), i, p}.fail(p.recordOf(i), q.Request)
	}

	q.reply(p.index, msg.Reply{Found: err == nil, Err: err})
}

func noItemError(target msg.Ref, id msg.ItemID) *msg.Error {
	return msg.NotFound("nothing waits at %s with the id %s: holdfast waiting lists the ids", target, id)
}

// endMessage consumes an accepted message with an error, or returns the reason why it cannot.
func (x items) endMessage(a *accepted, err *msg.Error) *msg.Error {
	p := x.p
	i := x.i
	m := a.message
	p.queueInbox(i)
	defer p.startNext(i)

	in := a.input
	switch {
	case i.workflow() != nil && (m.Kind == msg.MessageReply || m.Kind == msg.MessageCancel || isForWorkflow(m)):
		return msg.Errorf(msg.CodeConflict, "the run of %s cannot go on without input %d: resume or terminate the run", i.ref, a.id)
	case in == nil: // it is delayed
		p.timers.Disarm(a.timer)
		in = p.acceptedInput(a)
		a.timer = nil
	case in.isRunning() || x.isPrepared(in):
		return msg.Errorf(msg.CodeConflict, "input %d of %s is being processed: try again if it stays", a.id, i.ref)
	default:
		if in.target.live.culprit == in {
			p.unpark(in.target)
		}
		p.queues.withdraw(in)
	}

	if lock.Visits(m) {
		visit{in, p}.endWithError(err)
		p.resumeInputsAt(p.locks.Of(in.target.ref))
		return nil
	}
	p.buryInput(in, err, err.Message)
	return nil
}

// isPrepared reports whether an input is an event that has passed its present key before a crash. An abort from there
// would not reach the keys at which it is prepared.
func (x items) isPrepared(in *input) bool {
	held := x.p.locks.PreparedAt(in.target.ref)
	return held != nil && held.Event == in.message.Invocation
}

// fail commits a record with which an operator ends the activity. It interrupts a running attempt.
func (a activity) fail(r *msg.Record, by *msg.Request) {
	err := a.orUnknown(msg.Errorf(msg.CodeFailed, "an operator has ended activity %s", a.Activity))

	// No run waits for the outcome of an activity that was sent, or that an entity has started.
	if !endsWithRun(&a.Task) {
		if a.Err != nil {
			err = msg.Errorf(msg.CodeFailed, "%s after the error %s", err.Message, a.Err)
		}
		a.endIn(r, a.withoutAnswer(err))
		return
	}

	a.countUnknown(err)
	a.retryable = a.Err != nil
	r.Kind = msg.RecordAccept
	r.TasksEnded = []msg.TaskName{a.Name()}
	r.Accepted = &msg.Message{
		Kind: msg.MessageActivityOutcome, Target: a.i.ref, Handler: msg.HandlerRun, Headers: by.Headers, Marks: by.Marks, Traceparent: a.Traceparent,
		Err: a.withToken(a.failedByOperator(cmp.Or(a.Err, err))), ReplyTo: msg.ReplyTo{Target: a.i.ref, Run: a.Run, Step: a.Step},
	}

	a.p.commitOutcome(a.i, r)
	a.p.queueAccepted(r)
	a.noteBinding()
}
