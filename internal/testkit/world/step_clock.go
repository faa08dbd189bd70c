package world

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	local "github.com/holdfast-io/holdfast/internal/program/workflow/attempt"
)

// This file gives the local steps of a timedTurn their clocks and deadlines in virtual time.

// runClock shows the time of the server, which may jump and drift.
type runClock struct{ *timedTurn }

var _ program.Clock = runClock{}

// Now implements program.Clock.
func (c runClock) Now() msg.Time { return c.group.now() }

// WithDeadline implements program.Clock.
func (c runClock) WithDeadline(ctx context.Context, at msg.Time) (context.Context, context.CancelFunc) {
	return c.withTimeout(ctx, time.Duration(at-c.Now()))
}

// stepTimer shows the true time of the world.
type stepTimer struct{ *timedTurn }

var _ local.Timer = stepTimer{}

// Now implements attempt.Timer.
func (t stepTimer) Now() time.Time { return t.group.world.Now() }

// WithDeadline implements attempt.Timer.
func (t stepTimer) WithDeadline(ctx context.Context, at time.Time) (context.Context, context.CancelFunc) {
	return t.withTimeout(ctx, at.Sub(t.Now()))
}

// Sleep implements attempt.Timer.
func (t stepTimer) Sleep(ctx context.Context, d time.Duration) bool {
	for _, one := range t.deadlines {
		d = min(d, one.at-t.group.world.clock)
	}
	t.wait(d)
	return ctx.Err() == nil
}

// deadline ends a context at a time of the world's clock.
type deadline struct {
	at     time.Duration
	cancel context.CancelCauseFunc
}

func (t *timedTurn) withTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	one := &deadline{at: t.group.world.clockAfter(d), cancel: cancel}
	t.deadlines = append(t.deadlines, one)
	return expiring{ctx}, func() {
		cancel(nil)
		t.deadlines = slices.DeleteFunc(t.deadlines, func(o *deadline) bool { return o == one })
	}
}

// expire ends the contexts whose deadlines have passed.
func (t *timedTurn) expire() {
	for _, one := range t.deadlines {
		if one.at <= t.group.world.clock {
			one.cancel(context.DeadlineExceeded)
		}
	}
}

// expiring is a context that a deadline may end. It does not show that deadline, which code would compare with real time.
type expiring struct{ context.Context }

// Err implements context.Context.
func (c expiring) Err() error {
	if errors.Is(context.Cause(c.Context), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return c.Context.Err()
}
