package workflow

import (
	"context"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/attempt"
)

// This file has the part of package attempt that package holdfast needs, which may import only a few packages.

type (
	// Options say how an activity runs.
	Options = attempt.Options
	// Code is the function of an activity, without types.
	Code = attempt.Code
	// Verdict is the result of an attempt.
	Verdict = attempt.Verdict
	// Attempt is an attempt of an activity or of a local step.
	Attempt = attempt.Attempt
	// Keys makes the idempotency keys of one attempt.
	Keys = attempt.Keys
	// Sender gives the requests of one client of an attempt their automatic keys.
	Sender = attempt.Sender
	// StoredRefusal is a cause of an error that is stored under such a key.
	StoredRefusal = attempt.StoredRefusal
	// Dialled records the requests that an attempt makes with clients of its own.
	Dialled = attempt.Dialled
)

// AsReadError wraps the error of a request that changes nothing.
func AsReadError(err error, from client.Conn) error { return attempt.AsReadError(err, from) }

// DialledOf returns the record of the attempt that runs in ctx, or nil.
func DialledOf(ctx context.Context) *Dialled { return attempt.DialledOf(ctx) }

// NewSender returns the Sender for holdfast.ClientFrom, or nil outside of an attempt.
func NewSender(ctx context.Context) *Sender { return attempt.NewSender(ctx) }

// AttemptOf returns the attempt that runs in ctx, or nil.
func AttemptOf(ctx context.Context) *Attempt { return attempt.Of(ctx) }

// ExecutionOf returns a random id of the call of the function that runs in ctx, or "".
func ExecutionOf(ctx context.Context) string { return attempt.ExecutionOf(ctx) }

// KeysOf returns the keys of the attempt that runs in ctx, or nil.
func KeysOf(ctx context.Context) *Keys { return attempt.KeysOf(ctx) }

// Perform runs an attempt of an activity. A panic is a retryable error.
func (r *Runtime) Perform(ctx context.Context, t *msg.TaskRun, code Code, heartbeat func(msg.Payload)) *msg.TaskOutcome {
	return r.runner().Perform(ctx, t, code, heartbeat)
}

func (r *Runtime) runner() attempt.Runner {
	return attempt.Runner{Logger: r.config.Logger}
}
