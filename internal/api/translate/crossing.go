package translate

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/plain"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/burst"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

// This file serves the requests of other applications, which repeat a request until its answer is marked
// (docs/design/calls-between-applications.md#the-called-side).

// setRemote completes the request of another application, and checks it.
func (p *Parsed) setRemote(request *msg.Request) *msg.Error {
	request.Remote = true
	request.Lossless = p.Lossless
	request.AgeSeconds = p.AgeSeconds
	if err := crossing.Check(string(p.Operation), p.Wait); err != nil {
		return msg.Invalid("%v", err)
	}
	if isStart(request) && p.IdempotencyKey == "" {
		return msg.Invalid("a start from another application has no idempotency key: send one, which names it for /v1/await")
	}
	if p.Start != "" {
		request.Marks.Update(func(marks *msg.RareMarks) { marks.Remote.StartKey = p.Start })
	}
	if p.Place != "" && isStart(request) {
		place, isValid := burst.Crossed(p.Caller, p.Place)
		if !isValid {
			return msg.Invalid("the place is %.200q, want exactly %d hexadecimal digits in lower case: pad each part with zeros", p.Place, burst.Digits)
		}
		request.Marks.Update(func(marks *msg.RareMarks) { marks.Queue.Place = place })
	}
	if p.Restarted && isStart(request) {
		request.Marks.Update(func(marks *msg.RareMarks) { marks.Remote.Restarted = true })
	}
	return checkIdempotencyKey(p.Start)
}

// markHandled makes the error of a reply final if it is stored, or if the handler of a read has returned it. Its code
// may look temporary, but a workflow of the same application would get it as its result, too.
func markHandled(reply *msg.Reply) {
	isHandled := reply.Status == msg.StatusFailed || reply.Found
	if isHandled && reply.Err.Advice.PauseSeconds == 0 {
		reply.Err = final(reply.Err)
	}
}

// OutcomeOf returns the mark for the error of a request from another application.
func OutcomeOf(e *msg.Error) crossing.Outcome {
	switch {
	case e.Advice.Refusal:
		return crossing.Refusal
	case e.Retryable(), e.Unknown(), e.Advice.PauseSeconds > 0:
		return crossing.Unmarked
	}
	return crossing.Answer
}

// ExactFailure is Failure for another application, whose workflow must get the same error as one of this application.
func ExactFailure(e *msg.Error) *answer.Failure {
	failure := Failure(e)
	failure.Error = *exactError(e)
	return failure
}

// exactError returns an error with its class, which a status does not always show, and with each byte of its detail.
func exactError(e *msg.Error) *answer.Error {
	shown := failureOf(e)
	if shown == nil || shown.Detail == nil {
		return shown
	}

	// The encoder would remove white space from a detail in JSON.
	var compact bytes.Buffer
	if json.Compact(&compact, e.Detail) != nil || compact.Len() != len(e.Detail) || plain.IsDeeper(e.Detail, plain.ShownLevelsMax) {
		shown.Detail = nil
		shown.DetailBase64 = e.Detail
	}
	return shown
}

// invokeCrossing makes one attempt at a request that crosses, with the invariants of package crossing.
func (c *conn) invokeCrossing(ctx context.Context, r *client.Request) (client.Reply, error) {
	reply, err := c.attemptCrossing(ctx, r)
	if err == nil {
		return reply, nil
	}

	failure := clientError(err, err.Unknown())
	failure.InTransit = OutcomeOf(err) != crossing.Answer
	failure.Unknown = failure.Unknown && !crossing.IsTurnedAway(failure.RetryAfter, failure.Also)
	if failure.InTransit && ctx.Err() != nil {
		return client.Reply{}, fmt.Errorf("wait for the reply of %s: %w; last attempt: %w", r.Kind, ctx.Err(), failure)
	}
	return client.Reply{}, failure
}

func (c *conn) attemptCrossing(ctx context.Context, r *client.Request) (client.Reply, *msg.Error) {
	if r.Operation == crossing.Await {
		question, err := ParseQuestion(r.Body)
		if err != nil {
			return client.Reply{}, err
		}
		wait := max(crossing.WaitMax, r.Delay)
		if !r.Wait {
			wait = 0
		}
		report, err := awaitStarts(ctx, c.door, r.Kind, question, wait, c.withTimeout)
		if err != nil {
			return client.Reply{}, err
		}
		return encode(report)
	}

	p := Parsed{Request: *r, Remote: true, Lossless: true, Start: r.Crossing.Start, Place: r.Crossing.Place, Restarted: r.Crossing.Restarted, Traceparent: traceOf(ctx)}
	p.AgeSeconds = r.Crossing.AgeSeconds
	p.UntilEnd = r.Crossing.UntilEnd
	result, err := Exchange(ctx, c.door, &p, c.retry.Now)

	// The engine shares the body, and the caller may write to it.
	return client.Reply{Body: cloneBody(result.Body), ContentType: result.ContentType}, err
}
