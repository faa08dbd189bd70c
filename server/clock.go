package server

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/internal/node/share"
)

// This file shows the server's clock to operators (docs/design/clock.md#one-clock).

// watchClock notices the jumps of the clock until stop is called.
func (s *Server) watchClock() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	watching.Go(func() { s.clock.Watch(ctx, s.config.Logger) })
	return func() {
		cancel()
		watching.Wait()
	}
}

// useClock adds the metric of a clock, and measures the ages of stored times by it.
func (m *metrics) useClock(clock *share.Clock) {
	m.node.now = clock.Now
	m.pools.now = clock.Now
	m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "holdfast_clock_ahead_seconds",
		Help: "Time by which the server's clock is ahead of the wall clock, which in a cluster is that of the database.",
	}, func() float64 { return clock.Ahead().Seconds() }))
}

// clockWarnings returns the overview's warnings about the clock.
func (s *Server) clockWarnings() []string {
	ahead := s.clock.Ahead()
	if ahead <= share.ClockTolerance {
		return nil
	}
	return []string{fmt.Sprintf("the server's clock is %v ahead of the wall clock, and runs at half speed until they meet: "+
		"see docs/guide/how-to/clocks.md", ahead.Round(time.Second))}
}
