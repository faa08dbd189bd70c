package translate

import (
	"bytes"
	"context"
	"encoding/json"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

// This file tells another application how its starts have ended (docs/design/calls-between-applications.md#the-called-side).

// timeouts is the type of context.WithTimeout.
type timeouts = func(context.Context, time.Duration) (context.Context, context.CancelFunc)

// ParseQuestion returns the starts in the body of an await, and checks them.
func ParseQuestion(body []byte) (q crossing.Question, _ *msg.Error) {
	input, invalid := Input("", body)
	if invalid != nil {
		return q, invalid
	}
	decoder := json.NewDecoder(bytes.NewReader(input.Body))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&q); err != nil {
		return q, msg.Invalid(`the body is not {"starts":[{"id","key"}]}: %v`, err)
	}

	if len(q.Starts) < 1 || len(q.Starts) > crossing.StartsMax {
		return q, msg.Invalid("the body has %d starts, want 1 to %d", len(q.Starts), crossing.StartsMax)
	}
	for n, start := range q.Starts {
		if err := msg.ValidKey(start.ID); err != nil {
			return q, msg.Invalid("start %d has an invalid id: %v", n+1, err)
		}
		if start.Key == "" {
			return q, msg.Invalid("start %d has no key: want the idempotency key of the start", n+1)
		}
		if err := checkIdempotencyKey(start.Key); err != nil {
			return q, msg.Invalid("start %d: %s", n+1, err.Message)
		}
	}
	return q, nil
}

// Await returns the starts of a workflow that are not pending, as soon as there is one. After wait it may return none.
func Await(ctx context.Context, d Door, workflow string, q crossing.Question, wait time.Duration) (*crossing.Report, *msg.Error) {
	return awaitStarts(ctx, d, workflow, q, wait, context.WithTimeout)
}

func awaitStarts(ctx context.Context, d Door, workflow string, q crossing.Question, wait time.Duration, withTimeout timeouts) (*crossing.Report, *msg.Error) {
	request := msg.Request{Operation: msg.OperationAwait, Mode: msg.ModeWorkflow, Target: msg.Ref{Kind: workflow}}
	request.Starts = make([]msg.NamedStart, len(q.Starts))
	for n, start := range q.Starts {
		request.Starts[n] = msg.NamedStart(start)
	}

	if wait > 0 {
		waiting, cancel := withTimeout(ctx, wait)
		defer cancel()
		held := request
		held.Wait = true
		reply := d.Do(waiting, &held)

		// A node replies without an error at the end of the wait, but that reply may come too late from the leader of
		// replicas. A question without a wait then tells whether anything is wrong.
		if isTimeout := reply.Err != nil && waiting.Err() != nil && ctx.Err() == nil; !isTimeout {
			return reportOf(&reply)
		}
	}
	return reportOf(new(d.Do(ctx, &request)))
}

// reportOf returns the answer to an await.
func reportOf(reply *msg.Reply) (*crossing.Report, *msg.Error) {
	if reply.Err != nil {
		return nil, reply.Err
	}
	return &crossing.Report{Starts: each(reply.TakeEnds(), endOf), Unavailable: reply.Unavailable()}, nil
}

func endOf(end *msg.StartEnd) crossing.End {
	shown := crossing.End{Start: crossing.Start{ID: end.ID, Key: end.Key}, Own: end.Own}
	if end.OldSentAt != 0 {
		shown.Old = &crossing.OldRun{SentAt: end.OldSentAt.Std().UTC()}
	}

	switch {
	case !end.Known:
		shown.Status = crossing.Unknown
	case end.Err != nil:
		shown.Status = crossing.Failed
		shown.Error = exactError(end.Err)
		shown.CompensationFailed = new(msg.HasFailedCompensation(end.Err))
	default:
		shown.Status = crossing.Completed
		shown.Result = valueOf(end.Output)
	}
	return shown
}
