package server

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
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
		if s.traced, flush, err = s.config.Trace(s.program); err != nil {
			registerer.Unregister(s.metrics.registry)
			return nil, err
		}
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
