package main

import (
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/object"
)

// sweepPause is the time between two searches for expired locks.
const sweepPause = 250 * time.Millisecond

type (
	// Request is a request of a client.
	Request = object.Request[Command]
	// Reply is its reply.
	Reply = object.Reply[Result]
)

// Service is one node. Clocks only decide when a lock expires: the expiry itself is a command in
// the log, so all nodes agree on each holder.
type Service struct {
	*object.Object[Table, Command, Result]
	context *replica.Context
	timer   *replica.Timer
	expiry  map[uint64]time.Duration // by the version of a lock
}

var system = replica.NewSystem(New, (*Service).Ask)

func New(c *replica.Context, deliver func(Reply)) *Service {
	s := &Service{context: c, Object: object.New(c.In("table"), (*Table).change, (*Table).read, deliver)}
	s.timer = replica.NewTimer(c, s.sweep)
	s.timer.Set(sweepPause)
	c.Bound("entries", entriesMax, func() int { return len(s.Value().Entries) })
	return s
}

// sweep makes the leader delete the locks that it has seen unchanged for their Seconds. The
// deletion names the version, so it fails if a renewal comes first.
func (s *Service) sweep() {
	entries, earlier, now := s.Value().Entries, s.expiry, s.context.Now()
	s.expiry = map[uint64]time.Duration{}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		e := entries[name]
		if e.Token == 0 {
			continue
		}
		at, seen := earlier[e.Version]
		if !seen {
			at = now + time.Duration(e.Seconds)*time.Second
		}
		if s.expiry[e.Version] = at; now >= at && s.Leader() == s.context.Self() {
			s.Offer(Command{Do: "delete", Name: name, Version: &e.Version})
		}
	}
	s.timer.Set(sweepPause)
}
