package server

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/internal/program"
)

// flushTimeout limits the time for which a collector of traces delays a shutdown.
const flushTimeout = 5 * time.Second

// observe applies Config.Registerer and Config.Trace until end is called.
func (s *Server) observe() (end func(), err error) {
	inner := s.wrap
	traced, end, err := s.config.observe(s.metrics.registry, s.program.Describe())
	if traced != nil {
		s.wrap = func(p program.Program) program.Program { return traced(inner(p)) }
	}
	return end, err
}

// observe registers metrics and starts tracing, until end is called. Traced is nil without Trace.
func (c Config) observe(metrics prometheus.Collector, d program.Description) (traced func(program.Program) program.Program, end func(), err error) {
	registerer, flush := c.Registerer, func(context.Context) error { return nil }
	if registerer == nil {
		registerer = prometheus.NewRegistry()
	}
	if err := registerer.Register(metrics); err != nil {
		return nil, nil, fmt.Errorf("Config.Registerer: %w; give each server a label with prometheus.WrapRegistererWith", err)
	}
	if c.Trace != nil {
		if traced, flush, err = c.Trace(d); err != nil {
			registerer.Unregister(metrics)
			return nil, nil, err
		}
	}
	return traced, func() {
		registerer.Unregister(metrics)
		ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
		defer cancel()
		if err := flush(ctx); err != nil {
			c.Logger.Warn("the last spans were not sent", "error", err)
		}
	}, nil
}
