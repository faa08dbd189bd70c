package program

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

type headersKey struct{}

// hasHeaders saves a process that never sets a header the search through the context of each call.
var hasHeaders atomic.Bool

// WithHeaders returns a context with carried headers, which replace those of its parent that have the same names.
func WithHeaders(ctx context.Context, headers []msg.Header) context.Context {
	if len(headers) == 0 {
		return ctx
	}
	if !hasHeaders.Load() { // a store would make all processors fetch it again
		hasHeaders.Store(true)
	}
	return context.WithValue(ctx, headersKey{}, msg.Inherit(headers, Headers(ctx)))
}

// Headers returns the carried headers of a context, also empty ones. The caller must not change them.
func Headers(ctx context.Context) []msg.Header {
	if !hasHeaders.Load() {
		return nil
	}
	headers, _ := ctx.Value(headersKey{}).([]msg.Header)
	return headers
}

// Bequeath lets a message inherit carried headers, if its target is a handler or a run of the application.
func Bequeath(to *msg.Outgoing, headers []msg.Header) {
	switch {
	case len(headers) == 0:
	case to.Kind == msg.MessageSignal && !to.StartsRun, to.Kind == msg.MessageCancel: // a run keeps the headers of its start
	case strings.HasPrefix(to.Target.Kind, `\`), to.Payload.ContentType == invoke.ContentInput:
	default:
		to.Headers = msg.Inherit(to.Headers, headers)
	}
}

// LoggerWith returns a logger that adds the headers which have a value to each line.
func LoggerWith(l *slog.Logger, headers []msg.Header) *slog.Logger {
	var attributes []any
	for _, h := range headers {
		if h.Value != "" {
			attributes = append(attributes, slog.String(h.Name, h.Value))
		}
	}
	return l.With(attributes...)
}
