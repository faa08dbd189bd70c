package workflow

import (
	"context"
	"log/slog"

	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/workflow/attempt"
)

// libraryContext has the values of a turn and the logger of its run. It never ends.
type libraryContext struct {
	context.Context // the background

	turn context.Context
	run  *run
}

type runKey struct{}

func (c *libraryContext) Value(key any) any {
	if key == (runKey{}) {
		return c.run
	}
	return context.WithoutCancel(c.turn).Value(key)
}

// ForLibraries returns a context with the values of the turn and the carried headers of the run. It never ends.
func (x *Context) ForLibraries() context.Context {
	r := x.live()
	return &libraryContext{Context: context.Background(), turn: program.WithHeaders(r.context, r.headers), run: r}
}

// LoggerOf returns the logger for user code that has a context: that of an attempt, of a run, or any other.
func LoggerOf(ctx context.Context) *slog.Logger {
	logger := program.Logger(ctx)
	if r, ok := ctx.Value(runKey{}).(*run); ok {
		logger = r.logger().With("kind", r.target.Kind, "key", r.target.Key)
	}
	return attempt.LoggerOf(ctx, program.LoggerWith(logger, program.Headers(ctx)))
}
