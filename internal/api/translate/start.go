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
	if start.OnConflict.Renews() || start.OnConflict == msg.ConflictReplace {
		return awaitOwnRun(ctx, waiting, send, start, reply)
	}
	return awaitByID(ctx, waiting, send, start, reply)
}

// awaitByID waits for the run of an accepted start by its id, and so gets the result of a repair, too. If the id has
// lost that run meanwhile, the start gets the outcome of its invocation.
func awaitByID(ctx, waiting context.Context, send sender, start *msg.Request, accepted msg.Reply) msg.Reply {
	described := await(ctx, waiting, send, &msg.Request{
		Operation: msg.OperationDescribe, Mode: msg.ModeWorkflow, Target: start.Target, Traceparent: start.Traceparent,
	})
	described.Invocation = msg.InvocationID{} // of the Describe request
	if described.Err != nil && described.Err.Code != msg.CodeNotFound {
		return described
	}

	if w := described.Workflow; w != nil && hasSameStart(w, cmp.Or(accepted.Workflow, new(msg.Workflow))) {
		if !w.Status.Ended() { // the caller may go on waiting, and lose the run then
			described.Invocation = accepted.Invocation
		}
		return described
	}

	// If the start has first come as a call, only a repeat finds its stored answer.
	own := awaitOwnRun(ctx, waiting, send, start, accepted)
	if own.Err != nil && own.Err.Code == msg.CodeNotFound && !start.Identity.IsZero() {
		return send(ctx, start)
	}
	return own
}

// hasSameStart reports whether two headers of an id show starts with the same input. A later pass of a loop may
// have another fingerprint of that input.
func hasSameStart(later, earlier *msg.Workflow) bool {
	isLaterPass := later.FirstPass != 0 && later.FirstPass <= earlier.Run
	return later.Input == earlier.Input || isLaterPass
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
	conflicts := start.OnConflict != msg.ConflictRenew && msg.IsStartConflict(result.Err, start.Target)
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
