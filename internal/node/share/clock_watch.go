package share

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file notices the jumps of a Clock. Timers do not, because they use the monotonic clock.

const (
	// ClockTolerance is the largest difference that is no fault. It covers a leap second, and the difference
	// between two leaders with NTP.
	ClockTolerance = 5 * time.Second
	// lookEvery bounds how long an idle server oversleeps after a suspension.
	lookEvery = 5 * time.Second
	// gainMax is the time that a clock may gain on the timers before they are set again.
	gainMax = time.Second
)

// watchers are the functions that learn of a jump forward.
type watchers struct {
	changed Signal // makes Watch look at once

	mu    sync.Mutex
	wakes map[*func()]struct{}
}

func newWatchers() *watchers { return &watchers{changed: NewSignal(), wakes: map[*func()]struct{}{}} }

func (w *watchers) wake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for wake := range w.wakes {
		(*wake)()
	}
}

// Listen makes Watch call a function after each jump forward, until stop has returned. The function must not block.
func (c *Clock) Listen(wake func()) (stop func()) {
	w := c.watchers
	w.mu.Lock()
	defer w.mu.Unlock()
	w.wakes[&wake] = struct{}{}
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.wakes, &wake)
	}
}

// Watch wakes the listeners after a jump forward and logs the faults of the clock, until ctx ends.
func (c *Clock) Watch(ctx context.Context, logger *slog.Logger) {
	w := watch{clock: c, logger: logger, last: c.wall.read(), lowest: msg.Never}
	timer := time.NewTimer(lookEvery)
	defer timer.Stop()
	w.look()
	for c.watchers.changed.Wait(ctx.Done(), timer, lookEvery) {
		w.look()
	}
}

// watch is the state of Watch. It compares times minus the monotonic time, which a right clock leaves unchanged.
type watch struct {
	clock  *Clock
	logger *slog.Logger
	last   reading
	lowest msg.Time      // of the clock since the listeners last woke, so that small gains add up
	warned time.Duration // the smallest lead since the last warning; 0: the clocks have met since
}

func (w *watch) look() {
	r := w.clock.wall.read()
	now := w.clock.show(r)
	w.clock.track(r).jumps.note(now, r.elapsed) // Small gains do not add up to a jump, and losses hide none.

	own := now.Add(-r.elapsed)
	w.lowest = min(w.lowest, own)
	gain := time.Duration(own - w.lowest)
	if gain > gainMax {
		w.lowest = own
		w.clock.watchers.wake()
	}

	jump := time.Duration(r.wall-w.last.wall) - (r.elapsed - w.last.elapsed)
	// The wall clock may have gone forth and back since the last look.
	if now > max(r.wall, w.clock.adopted.at(r.elapsed).Add(ClockTolerance)) {
		jump = max(jump, gain)
	}
	if jump > ClockTolerance && r.ofDatabase == w.last.ofDatabase {
		w.logger.Warn("the wall clock has jumped forward, or the machine was suspended: timers follow it, but no retention counts a jump of over an hour",
			"by", jump.Round(time.Second).String())
	}

	w.last = r
	w.logLead(w.clock.Ahead())
}

func (w *watch) logLead(ahead time.Duration) {
	switch {
	case ahead > w.warned+ClockTolerance:
		w.warned = ahead
		w.logger.Warn("the server's clock is ahead of the wall clock, and runs at half speed until they meet: see docs/guide/how-to/clocks.md",
			"ahead", ahead.Round(time.Second).String())
	case ahead == 0 && w.warned > 0:
		w.logger.Info("the server's clock agrees with the wall clock again")
	}
	w.warned = min(w.warned, ahead)
}
