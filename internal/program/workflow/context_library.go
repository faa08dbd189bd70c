package workflow

import (
	"context"
	"log/slog"

	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/workflow/attempt"
)

// libraryContext has the values of a turn and the logger of its run.
type libraryContext struct {
	context.Context // decides when it ends

	turn context.Context
	run  *run
}

type runKey struct{}

func (c *libraryContext) Value(key any) any {
	if key == (runKey{}) {
		return c.run
	}

	// Package context finds the parent of a derived context here. It would otherwise end that one on another goroutine,
	// at a moment that no replay could repeat.
	if own := c.Context.Value(key); own != nil {
		return own
	}
	return context.WithoutCancel(c.turn).Value(key)
}

// ForLibraries returns a context with the values of the turn and the carried headers of the run. It ends when
// the current strand has got the cancellation of the run, unless it is shielded or belongs to a compensation.
func (x *Context) ForLibraries() context.Context {
	r := x.live()
	lifetime := context.Background()
	if c := r.strands.current; !x.shielded && c.undo.From == 0 {
		lifetime = c.notice.context()
	}
	return &libraryContext{Context: lifetime, turn: program.WithHeaders(r.context, r.headers), run: r}
}

// LoggerOf returns the logger for user code that has a context: that of an attempt, of a run, or any other.
func LoggerOf(ctx context.Context) *slog.Logger {
	logger := program.Logger(ctx)
	if r, ok := ctx.Value(runKey{}).(*run); ok {
		logger = r.logger().With("kind", r.target.Kind, "key", r.target.Key)
	}
	return attempt.LoggerOf(ctx, program.LoggerWith(logger, program.Headers(ctx)))
}
