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
	registerer, flush := s.config.Registerer, func(context.Context) error { return nil }
	if registerer == nil {
		registerer = prometheus.NewRegistry()
	}
	if err := registerer.Register(s.metrics.registry); err != nil {
		return nil, fmt.Errorf("Config.Registerer: %w; give each server a label with prometheus.WrapRegistererWith", err)
	}
	if s.config.Trace != nil {
		inner := s.wrap
		var traced func(program.Program) program.Program
		if traced, flush, err = s.config.Trace(s.program.Describe()); err != nil {
			registerer.Unregister(s.metrics.registry)
			return nil, err
		}
		s.wrap = func(p program.Program) program.Program { return traced(inner(p)) }
	}
	return func() {
		registerer.Unregister(s.metrics.registry)
		ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
		defer cancel()
		if err := flush(ctx); err != nil {
			s.config.Logger.Warn("the last spans were not sent", "error", err)
		}
	}, nil
}
