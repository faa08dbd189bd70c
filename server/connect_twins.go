package server

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/program/connect"
)

// This file reports sources that repeat each other's effects; see connect.Twins.

const (
	twinsWait  = 5 * time.Minute // for all sources to answer after a start; the overview shows twins at any time
	twinsPause = time.Second
)

// logAtStart logs the work that waits for an operator. It waits for the partitions in goroutines, which stop ends.
func (s *Server) logAtStart(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	asking.Go(func() { s.logTwins(ctx) })
	asking.Go(func() { s.watchRestoredEndpoints(ctx) })
	return func() { cancel(); asking.Wait() }
}

// logTwins logs the twins of a server that declares sources.
func (s *Server) logTwins(ctx context.Context) {
	c := s.config.connections
	if len(c.Sources) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, twinsWait)
	defer cancel()
	o := connect.Operator{Door: c.door, Config: &c.Config}
	all, err := o.TwinsAtStart(ctx)
	for err != nil && retry.Sleep(ctx, twinsPause) {
		all, err = o.TwinsAtStart(ctx)
	}
	for _, t := range all {
		s.config.Logger.Warn("a source needs attention: see holdfast source show", "source", t[0], "reason", t.Problem())
	}
}
