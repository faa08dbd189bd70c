package attempt

import (
	"context"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// Timer measures the limit of a local step and the pauses between its attempts. Unlike the clock of a run, it never jumps.
type Timer interface {
	Now() time.Time

	// WithDeadline is like context.WithDeadline.
	WithDeadline(ctx context.Context, at time.Time) (context.Context, context.CancelFunc)

	// Sleep waits for a duration. It reports false if the context ended first.
	Sleep(ctx context.Context, d time.Duration) bool
}

type timerKey struct{}

// WithTimer returns a context for a turn whose local steps use the timer of a simulation, and not that of the machine.
func WithTimer(ctx context.Context, t Timer) context.Context {
	return context.WithValue(ctx, timerKey{}, t)
}

func timerOf(ctx context.Context) Timer {
	if t, ok := ctx.Value(timerKey{}).(Timer); ok {
		return t
	}
	return realTimer{}
}

type realTimer struct{}

func (realTimer) Now() time.Time { return time.Now() }

func (realTimer) WithDeadline(ctx context.Context, at time.Time) (context.Context, context.CancelFunc) {
	return context.WithDeadline(ctx, at)
}

func (realTimer) Sleep(ctx context.Context, d time.Duration) bool { return retry.Sleep(ctx, d) }
