package client

import (
	"context"
	"strings"
	"sync/atomic"
)

type contextKey struct{}

// NewContext returns a context with a connection, for activities.
func NewContext(ctx context.Context, c Conn) context.Context {
	return context.WithValue(ctx, contextKey{}, c)
}

// FromContext returns the connection of a context, or nil.
func FromContext(ctx context.Context) Conn {
	c, _ := ctx.Value(contextKey{}).(Conn)
	return c
}

type traceparentKey struct{}

// hasTraces saves a process without traces the search through the context of each request.
var hasTraces atomic.Bool

// WithTraceparent returns a context whose requests carry a W3C traceparent.
func WithTraceparent(ctx context.Context, traceparent string) context.Context {
	if !hasTraces.Load() { // a store would make all processors fetch it again
		hasTraces.Store(true)
	}
	return context.WithValue(ctx, traceparentKey{}, strings.Clone(traceparent))
}

// Traceparent returns the traceparent of a context, or the empty string.
func Traceparent(ctx context.Context) string {
	if !hasTraces.Load() {
		return ""
	}
	value, _ := ctx.Value(traceparentKey{}).(string)
	return value
}

type tracestateKey struct{}

// WithTracestate returns a context whose requests carry a W3C tracestate, if they have a traceparent.
func WithTracestate(ctx context.Context, tracestate string) context.Context {
	return context.WithValue(ctx, tracestateKey{}, strings.Clone(tracestate))
}

// Tracestate returns the tracestate of a context, or the empty string.
func Tracestate(ctx context.Context) string {
	value, _ := ctx.Value(tracestateKey{}).(string)
	return value
}
