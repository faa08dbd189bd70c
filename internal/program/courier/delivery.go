package courier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/tracecontext"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// This file has the activity that delivers the first request of an outbox.

// gapMax is the longest time for which one obstacle is taken to have stood, if the attempts before and after a restart
// of this application have both met it. Otherwise each deployment would put the backlog of an expired token in doubt.
const gapMax = time.Hour

// arrival is the stored detail of the error of an attempt. So the record of each retry has it.
type arrival struct {
	First *time.Time `json:"may_have_arrived_at"` // of the first attempt that may have; nil if none has
}

// delivery is one attempt at a request.
type delivery struct {
	to   *callee
	task *msg.TaskRun
	now  msg.Time

	isAged   bool     // see outboxEntry.Aged
	recorded msg.Time // arrival.First of the last recorded attempt, or 0
	first    msg.Time // the same, with the attempts since then
}

func newDelivery(to *callee, t *msg.TaskRun, now msg.Time) *delivery {
	d := &delivery{to: to, task: t, now: max(now, t.Task.Due, t.Task.Asked)}
	if last := t.Task.Err; last != nil {
		if known, err := decode[arrival](last.Detail); err != nil { // The node has ended that attempt, and knows nothing.
			d.recorded = t.Task.Asked
		} else if known.First != nil {
			d.recorded = msg.TimeOf(*known.First)
		}
	}

	// No record precedes an attempt, so the last process may have made this one when it was due.
	// Of an attempt that had a permit, the engine has noted that in the last error.
	d.first = d.recorded
	mayHaveRun := t.WasDue || (t.Task.Err != nil && t.Task.Err.Impact == msg.ImpactPossible)
	if mayHaveRun && d.first == 0 {
		d.first = max(t.Task.Due, t.Task.Asked)
	}
	return d
}

// withArrival adds the detail to the error of an attempt that is retried.
func (d *delivery) withArrival(o *msg.TaskOutcome) *msg.TaskOutcome {
	if !o.Retryable || !d.isAged {
		return o
	}
	var known arrival
	if d.first != 0 {
		known.First = new(d.first.Std().UTC())
	}
	o.Err = new(*o.Err)
	o.Err.Detail = encode(&known).Body
	return o
}

// ageSeconds returns crossing.Marks.AgeSeconds, rounded up.
func (d *delivery) ageSeconds() uint32 {
	if !d.isAged || d.first == 0 {
		return 0
	}
	return uint32(max(time.Duration(d.now-d.first), 0)/time.Second) + 1
}

// noteRefusal updates first after an attempt that has not arrived. Earlier is its value before that attempt.
func (d *delivery) noteRefusal(earlier msg.Time, refusal *client.Error, v *workflow.Verdict) {
	last := d.task.Task.Err
	hasStood := d.recorded == 0 && last != nil && last.Message == v.Err.Message && d.now <= earlier.Add(gapMax)
	switch {
	case earlier == 0 || hasStood:
		d.first = 0
	case refusal.RetryAfter > 0: // The handler has run, so the key was neither known nor in doubt. Only a late copy may follow.
		d.first = d.now
	}
}

// attempt is the code of the activity.
func (d *delivery) attempt(ctx context.Context, input msg.Payload) workflow.Verdict {
	e, err := decode[outboxEntry](input.Body)
	if err != nil {
		return d.to.retried(err)
	}
	if parent, state := tracecontext.Split(e.Traceparent); parent != "" {
		ctx = client.WithTracestate(client.WithTraceparent(ctx, parent), state)
	}

	d.isAged = e.Aged
	if d.task.Yields && ctx.Err() != nil {
		return d.unsent()
	}

	// Thousands may have left unsent together. If each could wait for the whole time, a healthy one among them would take minutes.
	isBrief := d.task.Task.Err != nil && d.task.Task.Err.Code == msg.CodeUnsent
	if isBrief {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		defer time.AfterFunc(msg.RemoteSlotTime, cancel).Stop()
	}

	earlier, age := d.first, d.ageSeconds()
	d.first = cmp.Or(earlier, d.now)

	reply, isAccepted, err := d.to.send(ctx, &e, age)
	refusal, isTyped := errors.AsType[*client.Error](err)
	switch {
	case err != nil && (!isTyped || refusal.InTransit || ctx.Err() != nil):
		v := d.to.retried(err)
		if (d.task.Yields || isBrief) && errors.Is(ctx.Err(), context.Canceled) {
			v.Err = msg.Unanswered(d.to.Name, fmt.Errorf("no answer within %v, while other requests wait", msg.RemoteSlotTime))
			v.Err.Code = msg.CodeDeadlineExceeded
		}
		if isTyped && refusal.InTransit && !refusal.Unknown && !isAccepted {
			d.noteRefusal(earlier, refusal, &v)
		}
		return v
	case err != nil && e.doubtAfter(refusal) != "":
		return workflow.Verdict{Output: e.doubtAfter(refusal).payload()}
	case err != nil:
		return workflow.Verdict{Err: e.failureOf(refusal)}
	case e.Operation == client.Cancel:
		return workflow.Verdict{Output: sparedOutput(reply.Body)}
	case e.Operation != client.Call, e.ReplyTo == nil, e.Sent: // No code reads the result.
		return workflow.Verdict{}
	case len(reply.Body) > resultBytesMax:
		return workflow.Verdict{Err: tooLarge(msg.Ref{Kind: e.Kind, Key: e.Key}, nil, len(reply.Body), resultBytesMax)}
	case shape.IsJSON(reply.ContentType):
		return workflow.Verdict{Output: msg.Payload{Body: reply.Body}}
	}
	return workflow.Verdict{Output: msg.Payload{ContentType: reply.ContentType, Body: reply.Body}}
}

// unsent returns the verdict on an attempt that has got no slot. A request that has failed before keeps that cause.
func (d *delivery) unsent() workflow.Verdict {
	cause := d.task.Task.Err
	if cause == nil { // The text must not promise an operator that nothing has arrived: the last process may have sent it.
		cause = msg.Unanswered(d.to.Name, fmt.Errorf("put aside, because %d other requests wait for their answers", msg.RemoteSlots))
		cause.Code = msg.CodeUnsent
	}
	return workflow.Verdict{Err: cause, Retryable: true}
}

// failureOf returns the error for the other application's answer.
func (e *outboxEntry) failureOf(refusal *client.Error) *msg.Error {
	failure := &msg.Error{Code: refusal.Code, Class: msg.Class(refusal.Class), Message: refusal.Message, Detail: refusal.Detail}
	failure.DecodeAlso(refusal.Also...)
	size := failure.Size()
	if size <= errorBytesMax {
		return failure
	}

	short := tooLarge(msg.Ref{Kind: e.Kind, Key: e.Key}, failure, size, errorBytesMax)
	short.Unapplied = failure.Unapplied
	return short
}

// send makes one attempt at the request of an entry. It reports whether a submission has succeeded before the call.
//
// An update whose error no code reads is submitted, so that the other engine treats it as a message: it repeats a
// panic, honours Keep, and has the dead letter of a failed tail call. Unless the answer says that the update has ended,
// a call with the same key waits for that.
func (c *callee) send(ctx context.Context, e *outboxEntry, ageSeconds uint32) (reply client.Reply, isAccepted bool, err error) {
	if e.Operation != client.Call || !e.Sent {
		reply, err = c.invoke(ctx, e.forClient(ageSeconds))
		return reply, false, err
	}

	submission := e.forClient(ageSeconds)
	submission.Operation = client.Submit
	submission.Crossing.UntilEnd = true
	reply, err = c.invoke(ctx, submission)
	if err != nil {
		return client.Reply{}, false, err
	}
	if accepted, _ := decode[answer.Submitted](reply.Body); accepted.Ended { // Any other body is a plain acceptance.
		return client.Reply{}, true, nil
	}

	reply, err = c.invoke(ctx, e.forClient(ageSeconds))
	if failure, ok := errors.AsType[*client.Error](err); ok && !failure.InTransit && !e.failureOf(failure).Unapplied {
		return client.Reply{}, true, nil // A redelivery from here would repeat its effect.
	}
	return reply, true, err
}

// forClient returns the request of an entry.
func (e *outboxEntry) forClient(ageSeconds uint32) client.Request {
	r := client.Request{
		Operation: e.Operation, Kind: e.Kind, Key: e.Key, Handler: e.Handler, Body: e.body(), ContentType: e.ContentType,
		IdempotencyKey: e.IdempotencyKey, OnConflict: e.OnConflict, Header: maps.Clone(e.Headers),
	}
	policy, _ := msg.ConflictPolicyNamed(e.OnConflict)
	r.Crossing = &crossing.Marks{Start: e.Start, Place: e.Place, Restarted: e.OfChild && policy.IsConditional()} // see policyAfter
	r.Crossing.AgeSeconds = ageSeconds
	if e.NotBefore != 0 {
		r.NotBefore = e.NotBefore.Std()
	}
	return r
}
