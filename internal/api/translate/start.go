package translate

import (
	"cmp"
	"context"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
)

// sender sends a request and returns its reply. The caller may use the request afterwards.
type sender func(ctx context.Context, r *msg.Request) msg.Reply

// startAndWait starts a workflow and waits until its run has ended. If waiting is done
// earlier, but ctx is not, the reply shows the current state of the run.
//
// An overloaded server may refuse the start only if needsEnd is set. Other callers are served by a run that ends
// after the deadline, too.
func startAndWait(ctx, waiting context.Context, d Door, send sender, start *msg.Request, needsEnd bool) msg.Reply {
	var first msg.Reply
	if start.OnConflict == msg.ConflictAttach {
		if first = startAndWaitOnce(waiting, d, start); hasEnded(&first) || isOverloaded(first.Err) && needsEnd {
			return first
		}
	}
	reply := send(ctx, start)
	if ingress.IsUnsent(reply.Err) && reply.Err != ingress.ErrStopped && mayHaveBegun(first.Err) {
		return first // the deadline has passed during that wait, and the run may go on
	}
	if reply.Err != nil || hasEnded(&reply) || waiting.Err() != nil && ctx.Err() == nil {
		return reply
	}
	if start.OnConflict.Renews() {
		return awaitOwnRun(ctx, waiting, send, start, reply)
	}
	if start.OnConflict == msg.ConflictReplace {
		// Until the new run begins, Describe would show the end of the replaced run.
		result := await(ctx, waiting, send, &msg.Request{
			Operation: msg.OperationResult, Target: start.Target, Invocation: reply.Invocation, Traceparent: start.Traceparent,
		})
		if failure(msg.OperationResult, &result) != nil {
			return result
		}
	}
	reply = await(ctx, waiting, send, &msg.Request{
		Operation: msg.OperationDescribe, Mode: msg.ModeWorkflow, Target: start.Target, Traceparent: start.Traceparent,
	})
	reply.Invocation = msg.InvocationID{} // of the Describe request
	return reply
}

// mayHaveBegun reports whether an error, which may be nil, leaves the result of its request open.
func mayHaveBegun(e *msg.Error) bool { return e != nil && e.Unknown() && !ingress.IsUnsent(e) }

// awaitOwnRun waits for the result of an accepted start by its invocation, because its id may get a later run at any time.
func awaitOwnRun(ctx, waiting context.Context, send sender, start *msg.Request, accepted msg.Reply) msg.Reply {
	result := await(ctx, waiting, send, &msg.Request{
		Operation: msg.OperationResult, Target: start.Target, Invocation: accepted.Invocation, Traceparent: start.Traceparent,
	})
	switch result.Status {
	case msg.StatusUnknown:
		return result
	case msg.StatusPending:
		return accepted
	}

	// Some answers are refusals of the start, and no result of a run. A retry with the same key gets them again.
	conflicts := start.OnConflict.IsConditional() && msg.IsStartConflict(result.Err, start.Target)
	if conflicts || msg.IsNoPlace(result.Err, start.Target) {
		if !start.Identity.IsZero() {
			result.Err = final(result.Err)
		}
		return msg.Reply{Err: result.Err}
	}
	return msg.Reply{Found: true, Invocation: accepted.Invocation, Workflow: cmp.Or(result.Workflow, msg.EndedWith(result.Payload, result.Err))}
}

// startAndWaitOnce starts a workflow and waits for its end in one request, which saves a
// record and a request. If the reply does not show the end, for any reason, the caller may
// start the workflow again: the id makes it the same run.
func startAndWaitOnce(ctx context.Context, d Door, start *msg.Request) msg.Reply {
	t := newTrip()
	defer t.free()
	t.request = *start
	t.request.Operation, t.request.Wait = msg.OperationCall, true
	t.reply = d.Do(ctx, t.beginAttempt())
	t.endAttempt()
	if t.reply.Workflow == nil && t.reply.Status == msg.StatusUnknown && t.reply.Err != nil {
		return msg.Reply{Err: t.reply.Err}
	}
	return msg.Reply{Found: true, Workflow: t.reply.Workflow}
}

// await sends a request that waits for the end of a run or invocation, or for a change.
// If waiting is done earlier, but ctx is not, the reply shows the current state.
func await(ctx, waiting context.Context, send sender, question *msg.Request) msg.Reply {
	question.Wait = true
	reply := send(waiting, question)
	if waiting.Err() == nil || ctx.Err() != nil || reply.Workflow != nil || reply.Status != msg.StatusUnknown {
		return reply
	}
	question.Wait = false
	return send(ctx, question)
}

// isOverloaded reports whether an error, which may be nil, is the refusal of a busy server.
func isOverloaded(e *msg.Error) bool {
	return e != nil && e.Code == msg.CodeResourceExhausted && e.Has(msg.CodeOverloaded)
}

// isStart reports whether a request starts a workflow.
func isStart(r *msg.Request) bool {
	return r.Operation == msg.OperationSubmit && r.Mode == msg.ModeWorkflow
}

// hasEnded reports whether a reply shows a run that has ended.
func hasEnded(r *msg.Reply) bool { return r.Workflow != nil && r.Workflow.Status.Ended() }
