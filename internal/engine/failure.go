package engine

import (
	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file handles failures: runs without an outcome, inputs that are given up, parked
// instances and dead letters.

// handleFault ends a run that had no outcome and consumed nothing. A request from outside
// gets an error that allows a retry. Any other input returns to the queue for its next
// attempt. The instance is parked at once if park is true, and otherwise after
// Limits.AttemptsMax faults.
func (p *Partition) handleFault(in *input, reason string, park bool) {
	l := in.target.live
	p.stats.Faults++
	if in.mode() != msg.ModeQuery { // a query does not park its workflow
		l.faults++
	}
	var culprit *input
	if in.external {
		p.refuseFlight(in, msg.Errorf(msg.CodeUnavailable, "%s: %s", in.target.ref, msg.Private(reason)))
	} else {
		culprit = in
		p.queues.putBack(in)
	}
	switch {
	case park && culprit != nil || l.faults >= p.config.Limits.AttemptsMax:
		p.park(in.target, culprit, reason)
	case culprit != nil:
		in.attempts = 0 // the input is not the reason
		p.retryLater(in.target, l.faults)
	}
}

// excuse keeps a passing fault from parking its instance or ending its event. The pause before the
// next attempt stays that before the last one.
func (p *Partition) excuse(i *instance, o *msg.Outcome) {
	if o.Passing {
		i.live.faults = min(i.live.faults, max(p.config.Limits.AttemptsMax, 2)-2)
	}
}

// refuseFlight replies to a request from outside with an error. No record contains the
// request, so the caller may retry it with the same idempotency key.
func (p *Partition) refuseFlight(in *input, err *msg.Error) {
	in.consumed = true
	p.answers.EndFlight(&in.flight)
	p.replyFlight(in, 0, msg.Reply{Invocation: in.message.Invocation, Err: err})
}

// refuseLate refuses an input whose deadline has passed before its run. If a record
// contains the input, the error is recorded too, and a retry with the same idempotency key
// gets it again.
func (p *Partition) refuseLate(in *input) {
	m := in.message
	if !in.external {
		p.completeInput(in, &msg.Outcome{Err: msg.Errorf(msg.CodeDeadlineExceeded,
			"the deadline passed before %s of %s began; retry with another idempotency key", m.Handler, m.Target)})
		return
	}
	p.stats.Outcomes++
	p.refuseFlight(in, msg.Errorf(msg.CodeDeadlineExceeded,
		"the deadline passed before %s of %s began; nothing was done", m.Handler, m.Target))
}

// retryPanic schedules another attempt of an input whose handler has panicked and for which
// no caller waits. After Limits.AttemptsMax attempts it gives the input up.
func (p *Partition) retryPanic(in *input, err *msg.Error) {
	if in.attempts >= p.config.Limits.AttemptsMax {
		p.giveUpInput(in, msg.CodePanic, err.Message)
		return
	}
	p.queues.putBack(in)
	p.retryLater(in.target, in.attempts)
	if isReported(in.attempts) {
		p.out.report(msg.Reply{Failing: []msg.Failing{{Target: in.target.ref, Handler: in.message.Handler, Attempt: in.attempts,
			Err: err, Next: in.target.live.retryAt}}})
	}
}

// reportedFirst is the first failed attempt that operators see. A restart of a server makes
// some inputs fail fewer times than that.
const reportedFirst = 5

// isReported reports whether operators see a failed attempt that another one follows. They
// see the 5th, 10th, 20th, 40th and so on.
func isReported(attempt uint32) bool {
	times := attempt / reportedFirst
	return attempt%reportedFirst == 0 && times > 0 && times&(times-1) == 0
}

// retryLater starts the next input of an instance after a pause, which doubles with each
// attempt.
func (p *Partition) retryLater(i *instance, attempts uint32) {
	limits := &p.config.Limits
	delay := limits.RetryDelayMax
	if shift := attempts - 1; shift < 20 {
		delay = min(delay, limits.RetryDelay<<shift)
	}
	i.live.retryAt = p.now.Add(delay)
	p.startNextAt(i, i.live.retryAt)
}

// park stops an instance until an operator resumes it or the server restarts. Its inputs
// stay in the queue. Culprit is the input that is the reason, or nil.
func (p *Partition) park(i *instance, culprit *input, reason string) {
	p.parkAs(i, culprit, msg.Parked{Reason: reason})
}

// parkAs is park with all of the reason. The instance may be parked already.
func (p *Partition) parkAs(i *instance, culprit *input, why msg.Parked) {
	if i.isUnfit() {
		p.checks.unfit--
	}
	if why.Unfit {
		p.checks.unfit++
	}
	why.Target, why.Since, i.live.parked = i.ref, p.now, &why
	i.live.culprit = culprit
	p.parked.Set(i.live.parked.Place(), i)
	p.out.report(msg.Reply{Parked: []msg.Parked{*i.live.parked}})
}

// unpark lets a parked instance run again. The caller starts it.
func (p *Partition) unpark(i *instance) {
	if p.parked.Delete(i.live.parked.Place()); i.live.parked.Unfit {
		p.checks.unfit--
	}
	i.live.parked, i.live.culprit, i.live.missing, i.live.faults, i.live.retryAt = nil, nil, nil, 0, 0
	i.live.doubted = false
}

// giveUpInput consumes an input whose attempts have failed. A message becomes a dead
// letter.
func (p *Partition) giveUpInput(in *input, code, reason string) {
	p.giveUpInto(p.recordOf(in.target), in, code, reason)
}

// giveUpInto is giveUpInput with a record that the caller has begun.
func (p *Partition) giveUpInto(r *msg.Record, in *input, code, reason string) {
	err := msg.Errorf(code, "%s of %s was given up: %s", in.message.Handler, in.message.Target, msg.Private(reason))
	if in.attempts > 0 {
		err = msg.Errorf(code, "%s of %s was given up after %d attempts: %s", in.message.Handler, in.message.Target, in.attempts, msg.Private(reason))
	}
	if in.external && in.isAnonymous() {
		in.recorded = false // the count stays, and refuses the next request with this content
	}
	p.buryInto(r, in, err, err.Message)
}

// deadLetterStateMax is the size in bytes of the largest state that a dead letter contains,
// for operators to read. DeadLettersMax letters of this size stay within
// DeadLetterBytesMax.
const deadLetterStateMax = 64 << 10

// rejectInput consumes an input for which its machine has no reaction.
func (p *Partition) rejectInput(in *input, o *msg.Outcome) {
	err := o.Err
	if err == nil {
		err = msg.Errorf(msg.CodeFailed, "%s", o.DeadLetter)
	}
	reason := o.DeadLetter
	if tooLarge := p.checkSize(in.target, err.Size()+len(reason)); tooLarge != nil {
		err, reason = tooLarge, tooLarge.Message
	}
	p.buryInput(in, err, reason)
}

// buryInput consumes an input and drops the changes of its handler. Callers get the error.
// A message becomes a dead letter, with the state of its machine.
func (p *Partition) buryInput(in *input, err *msg.Error, reason string) {
	p.buryInto(p.recordOf(in.target), in, err, reason)
}

// buryInto is buryInput with a record that the caller has begun.
func (p *Partition) buryInto(r *msg.Record, in *input, err *msg.Error, reason string) {
	o := &msg.Outcome{Err: err}
	p.consumeInput(r, in, o)
	if !in.external && !in.wantsReceipt() {
		p.addDeadLetter(r, in.deadLetter(reason))
	}
	p.commitAndReply(r, in, o)
}

// deadLetter returns the dead letter of an input.
func (in *input) deadLetter(reason string) msg.DeadLetter {
	d := msg.DeadLetter{ID: in.message.Invocation, Message: *in.message, Reason: reason}
	if i := in.target; i.kind.isMachine() && len(i.root.Body) <= deadLetterStateMax {
		d.State = i.root
	}
	return d
}

// keepFailure writes a dead letter into the record of an input that has ended with an error, unless a
// caller gets the error. An input that has taken effect is only reported: a redelivery would repeat it.
func (p *Partition) keepFailure(r *msg.Record, in *input, o *msg.Outcome) {
	mayBeUnread := in.message.Unawaited && in.mode() == msg.ModeUpdate
	switch {
	case in.isAwaited() && !mayBeUnread:
	case o.Keep || in.repeats:
		p.reportUnheard(in.message, o.Err.Error())
	case in.wantsReceipt(), in.leaveFailureToSender(p, o):
	default:
		d := in.deadLetter(o.Err.Error())
		if in.ran || p.earlierAnswer(in) != nil {
			d.Message.Identity = msg.Identity{} // its key is remembered, so a redelivery would count as a repeat
		}
		p.addDeadLetter(r, d)
	}
}

// failsOnlyToItsRun reports whether an input is an update of a workflow whose error leaves no trace but the reply.
func (in *input) failsOnlyToItsRun() bool {
	to := &in.message.ReplyTo
	return to.Workflow() && !to.Entity() && in.mode() == msg.ModeUpdate && in.isAwaited() && !in.message.Unawaited
}

// addDeadLetter adds a dead letter to a record and reports it to operators.
func (p *Partition) addDeadLetter(r *msg.Record, d msg.DeadLetter) {
	d.Time, d.Reason = p.now, msg.Shortened(d.Reason, p.shownBytes())
	p.stats.DeadLettered++
	r.DeadLetters = append(r.DeadLetters, d)
	p.out.report(msg.Reply{DeadLetters: r.DeadLetters[len(r.DeadLetters)-1:]})
}

// reportUnheard reports to operators an error that no caller gets.
func (p *Partition) reportUnheard(m *msg.Message, reason string) {
	p.reportAbout(m.Target, m.Handler, msg.Unheard{Reason: reason})
}

// reportView reports to operators that the index of a view needs attention.
func (p *Partition) reportView(source msg.Ref, view, reason string) {
	p.reportAbout(source, "", msg.Unheard{Kind: msg.UnheardView, View: view, Reason: reason})
}

// reportAbout is reportUnheard for a report of any sort.
func (p *Partition) reportAbout(target msg.Ref, handler string, u msg.Unheard) {
	u.Target = target
	u.Handler = handler
	p.stats.Unheard++
	p.out.report(msg.Reply{Unheard: &u})
}

// deferInput sets an input aside whose handler has deferred it. The input waits until a run
// of its instance offers the deferred inputs again. No record shows this: after a crash the
// input is in the queue. A message that is only in the outbox of its sender is accepted
// first, because the input may wait for long.
func (p *Partition) deferInput(in *input, o *msg.Outcome) {
	i := in.target
	if err := p.checkOutcome(i, o); err != nil {
		p.completeInput(in, &msg.Outcome{Err: err})
		return
	}
	if lock.IsSent(in.message) { // the state may change only after the run has ended
		in.leaveLocks(p)
	}
	if in.aging.Listed() {
		room := acceptBytesMax
		p.acceptInput(in, &room)
	}
	r := p.recordOf(i)
	if in.recorded {
		r.Attempts = append(r.Attempts, msg.AttemptCount{Input: p.fingerprint(in)})
	}
	in.attempts, in.recorded = 0, false
	p.writeOutcome(r, in, o)
	if !isEmpty(r) || i.mustRecordUse(p.now) {
		p.commit(r)
	}
	i.noteUse(p.now)
	p.stats.Deferred++
	if in.message.Kind == msg.MessageTimer {
		p.queues.dropCleared(i.live)
	}
	p.queues.setAside(in)
}
