package server

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/connect"
)

// This file reports sources that repeat each other's effects; see connect.Twins.

const (
	twinsWait  = 5 * time.Minute // for all sources to answer after a start; the overview shows twins at any time
	twinsPause = time.Second
)

// logTwins logs the twins of a server that declares sources. It waits for their partitions in a goroutine, which stop ends.
func (s *Server) logTwins(ctx context.Context) (stop func()) {
	c := s.config.connections
	if len(c.Sources) == 0 {
		return func() {}
	}
	ctx, cancel := context.WithTimeout(ctx, twinsWait)
	var asking sync.WaitGroup
	asking.Go(func() {
		o := connect.Operator{Door: c.door, Config: &c.Config}
		all, err := o.TwinsAtStart(ctx)
		for err != nil && retry.Sleep(ctx, twinsPause) {
			all, err = o.TwinsAtStart(ctx)
		}
		for _, t := range all {
			s.config.Logger.Warn("a source needs attention: see holdfast source show", "source", t[0], "reason", t.Problem())
		}
	})
	return func() { cancel(); asking.Wait() }
}

// checkTwins runs after all sources have been read. Twins that only operators have set are a warning.
func (c *check) checkTwins() {
	declared := c.sources.Sources
	maps.Copy(c.sourceRules, declared)
	for _, t := range c.sources.FindTwins(c.sourceRules) {
		c.add(msg.Ref{Kind: msg.SourceKind, Key: t[0]}, finding{Warning: declared[t[0]].To == "" && declared[t[1]].To == "", Problem: t.Problem()})
	}
}
