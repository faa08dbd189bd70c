package translate

import (
	"context"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/program"
)

// This file sends requests to runs, and waits for their replies.

// Ask is Exchange for client.Ask and client.AskAgain. It waits up to WaitMax and the deadline, neither of which
// ends the request. Ended reports whether the request has its answer, which may be the error.
func Ask(ctx context.Context, d Door, p *Parsed, now func() time.Time) (Result, *msg.Error) {
	request, err := p.translate(now)
	if err != nil {
		return Result{}, err
	}

	wait := p.WaitMax
	if request.Deadline != 0 {
		wait = min(wait, request.Deadline.Std().Sub(now()))
	}
	request.Deadline = 0

	send := func(ctx context.Context, r *msg.Request) msg.Reply { return d.Do(ctx, new(*r)) }
	var reply msg.Reply
	if wait > 0 {
		waiting, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		reply = await(ctx, waiting, send, request)
	} else {
		reply = send(ctx, request)
	}

	if reply.Err != nil || reply.Status == msg.StatusPending {
		return Result{Ended: reply.Status == msg.StatusFailed}, reply.Err
	}
	output := outputOf(&reply)
	return Result{Body: output.Body, ContentType: output.ContentType, Ended: true}, nil
}

// invokeAsk is Invoke for client.Ask and client.AskAgain.
func (c *conn) invokeAsk(ctx context.Context, r client.Request) (client.Reply, error) {
	if r.IdempotencyKey == "" && r.Operation == client.Ask {
		r.IdempotencyKey = program.NewID(ctx)
	}
	r.Deadline = time.Time{}
	request := &msg.Request{Traceparent: traceOf(ctx), Wait: true}
	if err := Translate(request, &r, c.retry.Now); err != nil {
		return client.Reply{}, clientError(err, false)
	}
	reply, unknown := c.send(ctx, request)
	switch {
	case reply.Status == msg.StatusUnknown:
		return c.convertReply(ctx, &r, request, &reply, unknown)
	case reply.Err != nil:
		return client.Reply{}, clientError(final(reply.Err), false)
	}
	output := outputOf(&reply)
	output.Body = cloneBody(output.Body) // the engine shares it
	return output, nil
}

// CheckAsk returns the error of a request that the program would refuse, so that no run is started for it.
func CheckAsk(d Door, p *Parsed, now func() time.Time) *msg.Error {
	request, err := p.translate(now)
	if err != nil {
		return err
	}
	return ingress.CheckAsk(d.Describe(), request)
}

// RenewsFirst parses the conflict policy of the start that may precede a request, and reports whether it is renew.
func RenewsFirst(name string, starts bool) (bool, *msg.Error) {
	switch policy, err := ConflictPolicy(name); {
	case err != nil || policy == msg.ConflictAttach:
		return false, err
	case policy != msg.ConflictRenew:
		return false, msg.Invalid("the start of a request cannot have the policy %s: use attach or renew", name)
	case !starts:
		return false, msg.Invalid("the policy renew is that of a start: add one to the request")
	}
	return true, nil
}
