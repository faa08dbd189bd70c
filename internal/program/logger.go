package program

import (
	"context"
	"log/slog"
)

type loggerKey struct{}

// WithLogger returns a context with a logger, for Turn.
func WithLogger(ctx context.Context, l *slog.Logger) context.Context {
	return context.WithValue(ctx, loggerKey{}, l)
}

// Logger returns the logger of a context, or the default one.
func Logger(ctx context.Context) *slog.Logger {
	if l, ok := ctx.Value(loggerKey{}).(*slog.Logger); ok {
		return l
	}
	return slog.Default()
}

type adviceKey struct{}

// WithAdvice returns a context with a logger for advice about the program's code. A simulation
// shows such advice, although it discards the log.
func WithAdvice(ctx context.Context, l *slog.Logger) context.Context {
	return context.WithValue(ctx, adviceKey{}, l)
}

// Advice returns the logger of WithAdvice, or else that of Logger.
func Advice(ctx context.Context) *slog.Logger {
	if l, ok := ctx.Value(adviceKey{}).(*slog.Logger); ok {
		return l
	}
	return Logger(ctx)
}
