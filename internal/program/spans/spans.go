// Package spans lets the programs of topics, feeds and sources take part in traces without importing
// OpenTelemetry (docs/design/observability.md#deliveries-keep-the-trace-of-their-cause). Package tracing provides the other side.
//
// Invariants:
//
//  1. Without tracing, Cause and Headers return nothing and Deliver does nothing. So no event or entry
//     stores a trace, and no receiver gets one.
//  2. No trace changes the state or the effects of a turn, except by being stored and passed on.
package spans

import (
	"context"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/tracecontext"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/post"
)

// Starter begins the span of a delivery to a subscription, sink or endpoint. The cause is a stored trace, or empty.
// End takes the problem of the delivery, or "".
type Starter func(ctx context.Context, receiver, cause string) (_ context.Context, end func(problem string))

type starterKey struct{}

// WithStarter returns a context in which deliveries have spans.
func WithStarter(ctx context.Context, s Starter) context.Context {
	return context.WithValue(ctx, starterKey{}, s)
}

// Deliver calls the Starter of a context, if there is one.
func Deliver(ctx context.Context, receiver, cause string) (_ context.Context, end func(problem string)) {
	if start, ok := ctx.Value(starterKey{}).(Starter); ok {
		return start(ctx, receiver, cause)
	}
	return ctx, func(string) {}
}

// Headers returns the headers with which a receiver continues the span in a context from Deliver.
func Headers(ctx context.Context) []msg.Header {
	parent := client.Traceparent(ctx)
	if parent == "" {
		return nil
	}
	headers := []msg.Header{{Name: tracecontext.HeaderParent, Value: parent}}
	if state := client.Tracestate(ctx); state != "" {
		headers = append(headers, msg.Header{Name: tracecontext.HeaderState, Value: state})
	}
	return headers
}

// Post sends a request as a delivery. The request must have a Header.
func Post(ctx context.Context, sender *post.Sender, receiver, cause string, r post.Request) error {
	ctx, end := Deliver(ctx, receiver, cause)
	for _, h := range Headers(ctx) {
		r.Header.Set(h.Name, h.Value)
	}
	err := sender.Post(ctx, r)
	if err != nil {
		end(post.Problem(err))
	} else {
		end("")
	}
	return err
}
