package program

import (
	"context"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Clock measures local steps and the age of remote requests, in the time of msg.Turn.Now. A simulation has its own,
// so that no real time decides.
type Clock interface {
	Now() msg.Time

	// WithDeadline is like context.WithDeadline.
	WithDeadline(ctx context.Context, at msg.Time) (context.Context, context.CancelFunc)
}

type clockKey struct{}

// WithClock returns a context with a Clock, which may be nil, for Turn or Perform.
func WithClock(ctx context.Context, c Clock) context.Context {
	return context.WithValue(ctx, clockKey{}, c)
}

// ClockOf returns the Clock of a context. Without one, the time is always 0, and no deadline passes.
func ClockOf(ctx context.Context) Clock {
	if c, ok := ctx.Value(clockKey{}).(Clock); ok {
		return c
	}
	return stoppedClock{}
}

type stoppedClock struct{}

func (stoppedClock) Now() msg.Time { return 0 }

func (stoppedClock) WithDeadline(ctx context.Context, _ msg.Time) (context.Context, context.CancelFunc) {
	return ctx, func() {}
}

// RealClock is a Clock that runs as fast as that of the machine. It may be ahead or behind, as in a cluster.
type RealClock func() msg.Time

// Now implements Clock.
func (c RealClock) Now() msg.Time { return c() }

// WithDeadline implements Clock.
func (c RealClock) WithDeadline(ctx context.Context, at msg.Time) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, time.Duration(at-c()))
}
