package holdfast

import (
	"errors"
	"fmt"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// This file makes the requests that get an idempotency key from their attempt.

// invokeWithKey makes a request, and leaves its automatic key in it, if it gets one.
func (c *ClientContext) invokeWithKey(r *client.Request, reads bool) (reply client.Reply, err error) {
	if !c.sender.AddsKey(r, reads) {
		return c.invokeConn(r, reads)
	}

	end, err := c.sender.Begin(c.Context, r)
	if err != nil {
		return reply, err
	}
	reply, err = c.invokeConn(r, reads)

	failure, _ := errors.AsType[*client.Error](err)
	if failure == nil || reads {
		end(nil)
		return reply, err
	}
	end(refusalOfAttempt(failure))
	if failure.Final {
		err = errors.Join(err, c.sender.StoredRefusal())
	}
	return reply, err
}

// refusalOfAttempt returns the error with which an attempt fails if it repeats a failed request, or nil if it may do that.
// It must not while the key can get another answer: after the "later" of an update, after a refusal of the server such as
// that of a full backlog, and after a wait without an answer.
func refusalOfAttempt(failure *client.Error) *msg.Error {
	isOpen := failure.Unknown || msg.Class(failure.Class).InvitesRetry()
	if failure.Final || !isOpen {
		return nil
	}

	refused := outcomeOf(fmt.Errorf("%w; the activity has called again: leave that to its next attempt, or pass an IdempotencyKey",
		arrived(failure, nil)))
	if failure.Unknown {
		return refused.WithImpact(msg.ImpactPossible)
	}
	return refused
}

// storedRefusalOf returns Invocation.refusal for a request that has no automatic key yet. The context may be nil.
func (c *ClientContext) storedRefusalOf(r *client.Request) *workflow.StoredRefusal {
	if c == nil || !c.sender.AddsKey(r, false) {
		return nil
	}
	return c.sender.StoredRefusal()
}

// storedRefusalOfSubmit is storedRefusalOf for the submission of an update with some options.
func (c *ClientContext) storedRefusalOfSubmit(opts []SendOption) *workflow.StoredRefusal {
	if c == nil || c.sender == nil {
		return nil
	}
	return c.storedRefusalOf(new(withSendOptions(client.Request{Operation: client.Submit}, opts)))
}
