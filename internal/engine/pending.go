package engine

import (
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/engine/deadlock"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file shows operators for what the run of a workflow waits. It changes nothing.

// lookMax bounds the inputs of a queue that are examined for one step, in a few nanoseconds
// each. Steps further behind are not shown.
const lookMax = 10_000

// listPending replies with the pending steps of a run that wait at an instance. At the
// run's own instance these are activities, timers and replies, at others the messages that the run
// has sent.
func (q request) listPending() {
	p, r := q.p, q.Request
	reply := msg.Reply{Found: true}
	i := p.findInstance(r.Target)
	answered := i.answeredSteps(r.Holder)
	for _, step := range r.Steps {
		x := msg.Pending{Step: step}
		if in := answered[step]; in != nil {
			reply.Pending = append(reply.Pending, in.showOutcome(step))
		} else if i != nil && (r.Target == r.Holder.Workflow && p.showOwn(i, &x, r.Holder.Run) || r.Target != r.Holder.Workflow && p.showSent(i, &x, r.Holder)) {
			reply.Pending = append(reply.Pending, x)
		} else if at, known := p.deadlocks.places.At(deadlock.Thing{Run: r.Holder, Step: step}); known && r.Target == r.Holder.Workflow {
			reply.Pending = append(reply.Pending, msg.Pending{Step: step, At: at.Ref})
		}
	}
	if r.Bare {
		dropValues(reply.Pending)
	}
	seen := p.replyIndex(i)
	if !p.locks.IsIdle() { // locks belong to other instances
		seen = p.index
	}
	q.reply(seen, reply)
}

// dropValues leaves only the states and times of steps, so that a reply about many stays small.
func dropValues(steps []msg.Pending) {
	for n := range steps {
		x := &steps[n]
		x.Err = nil
		x.Outcome = nil
		if x.Task != nil {
			*x.Task = msg.Task{}
		}
		if x.Beat != nil {
			x.Beat.Detail = msg.Payload{}
		}
	}
}

// answeredSteps returns the replies and accepted outcomes of a run that wait in the queue of an instance, which may be nil.
func (i *instance) answeredSteps(run msg.Holder) map[msg.StepNumber]*input {
	if i == nil || i.live == nil || i.ref != run.Workflow {
		return nil
	}
	steps := map[msg.StepNumber]*input{}
	for n := range min(i.live.queue.Len(), lookMax) {
		in := *i.live.queue.At(n)
		if m := in.message; (m.Kind == msg.MessageReply || isForWorkflow(m) && in.inbox > 0) && m.ReplyTo.Run == run.Run {
			steps[m.ReplyTo.Step] = in
		}
	}
	return steps
}

// showOutcome describes a step whose outcome waits for a turn. If the run takes none, it adds the outcome, which may be the cause.
func (in *input) showOutcome(step msg.StepNumber) msg.Pending {
	x := msg.Pending{Step: step, Obstacle: msg.ObstacleTold}
	i := in.target
	if w := i.workflow(); w == nil || !w.Paused && i.live.parked == nil {
		return x
	}
	x.Outcome = new(in.delivery())
	x.Outcome.Err = x.Outcome.Err.Shortened(scan.InputBytesShown + msg.ErrorLogBytesMax)
	if len(x.Outcome.Payload.Body) > scan.InputBytesShown {
		x.Outcome.Payload = msg.Payload{}
	}
	if a := i.owned.inbox.Get(in.inbox); a != nil {
		x.Due = a.since
	}
	return x
}

// showOwn describes the activity or the timer of a step, and reports whether there is one.
func (p *Partition) showOwn(i *instance, x *msg.Pending, run msg.Index) bool {
	t, timer := i.task(msg.TaskName{Run: run, Step: x.Step}), i.reminder(strconv.FormatUint(uint64(x.Step), 10))
	switch {
	case timer != nil:
		x.Due = timer.Due
		return true
	case t == nil:
		return false
	}
	x.Task = &msg.Task{Retry: t.Retry, Deadline: t.Deadline, FailedAt: t.FailedAt}
	if len(t.Input.Body) <= scan.InputBytesShown {
		x.Task.Input = t.Input
	}
	x.Beat = t.shownBeat()
	switch x.Attempt, x.Err = t.Attempt, t.Err; {
	case t.Once == msg.OnceHeld && !t.Silent:
		x.Obstacle, x.Reason = msg.ObstacleParked, p.checks.rewindReason()
	case t.faults > 0:
		x.Obstacle, x.Err = msg.ObstacleRetry, missingBinding("activity "+t.Activity)
	case t.running:
		x.Obstacle = msg.ObstacleRuns
	case t.wanted() != nil:
		x.Obstacle, x.Ticket = msg.ObstaclePermit, t.ticket.shown()
	case t.timer != nil && p.inactive:
		x.Obstacle = msg.ObstacleHeld
	case t.timer != nil:
		x.Obstacle, x.Due = msg.ObstacleRetry, t.Due
	default:
		x.Obstacle = msg.ObstacleTold
	}
	return true
}

// detailHeadBytes is the part of a large detail that is shown: about ten lines.
const detailHeadBytes = 512

// shownBeat returns the last detail of a task, or nil.
func (t *task) shownBeat() *msg.Beat {
	if len(t.Detail.Body) == 0 {
		return nil
	}
	b := &msg.Beat{Detail: t.Detail, Bytes: len(t.Detail.Body), Changed: t.changed}
	b.Detail.ContentType, _, _ = strings.Cut(t.Detail.ContentType, ";") // The rest counts the requests of the attempt.
	if b.Bytes > scan.InputBytesShown {
		b.Detail.Body = b.Detail.Body[:detailHeadBytes]
	}
	return b
}

// repliesTo reports whether the reply to a message goes to a step of a run.
func repliesTo(to *msg.ReplyTo, run msg.Holder, step msg.StepNumber) bool {
	return to.Step == step && to.Run == run.Run && to.Target == run.Workflow
}

// showSent describes the message that a step has sent to an instance, and reports whether
// the message is there. Otherwise the message or its reply is still on its way.
func (p *Partition) showSent(i *instance, x *msg.Pending, run msg.Holder) bool {
	if i.kind.isRemoteOutbox() || i.isRemoteOutboxWithoutCode() {
		return i.showAttempt(x)
	}
	if w := i.workflow(); w != nil && slices.ContainsFunc(w.Callers, func(to msg.ReplyTo) bool { return repliesTo(&to, run, x.Step) }) {
		i.showRun(x, w)
		return true
	}
	if i.live == nil {
		return false
	}
	if e := i.live.running; e != nil && e.input != nil && repliesTo(&e.input.message.ReplyTo, run, x.Step) {
		x.Obstacle = msg.ObstacleRuns
		return true
	}
	for n := range min(i.live.queue.Len(), lookMax) {
		if in := *i.live.queue.At(n); repliesTo(&in.message.ReplyTo, run, x.Step) {
			p.showQueued(in, n, x)
			return true
		}
	}
	if slices.ContainsFunc(i.live.aside, func(in *input) bool { return repliesTo(&in.message.ReplyTo, run, x.Step) }) {
		x.Obstacle = msg.ObstacleDeferred
		return true
	}
	return false
}

// showRun describes the run for whose end a step waits.
func (i *instance) showRun(x *msg.Pending, w *msg.Workflow) {
	switch x.Obstacle = msg.ObstacleRuns; {
	case i.live != nil && i.live.parked != nil:
		x.Obstacle, x.Reason = msg.ObstacleParked, i.live.parked.Reason
	case w.Paused:
		x.Obstacle = msg.ObstaclePaused
	case w.AwaitsPermit() && w.Due == 0:
		x.Obstacle, x.Ticket = msg.ObstaclePermit, i.runTicket().shown()
	case i.kind.isRemoteChild():
		i.showRemoteChild(x, w)
	}
}

// showQueued describes why an input waits in its queue behind n others.
func (p *Partition) showQueued(in *input, n int, x *msg.Pending) {
	l := in.target.live
	if l.parked != nil {
		x.Obstacle, x.Reason = msg.ObstacleParked, l.parked.Reason
		return
	}
	switch o := p.obstacleOf(in); {
	case len(o.holders) > 0:
		x.Obstacle, x.Holders = msg.ObstacleLock, slices.Clone(o.holders)
	case !o.event.IsZero():
		x.Obstacle = msg.ObstacleEvent
	case n == 0 && l.retryAt > p.now:
		x.Obstacle, x.Due = msg.ObstacleRetry, l.retryAt
	default:
		x.Obstacle, x.Ahead = msg.ObstacleQueue, n
		if l.running != nil {
			x.Ahead++
		}
	}
}
