package main

import (
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/object"
	"github.com/holdfast-io/holdfast/replica/raft"
)

// sweepPause is the time between two searches for expired locks.
const sweepPause = 250 * time.Millisecond

// Request is an object.Request of a client, or with Member a request of an operator.
type Request struct {
	Client  string
	Number  uint64
	Command Command
	Since   uint64
	Member  *raft.Member // to add, change or remove; an empty one only asks for the Status
}

// Reply is the reply to a request.
type Reply struct {
	object.Reply[Result]
	Status *raft.Status `json:",omitempty"` // for a request with Member
}

// Service is one node. Clocks only decide when a lock expires: the expiry itself is a command in
// the log, so all nodes agree on each holder.
type Service struct {
	*object.Object[Table, Command, Result]
	context *replica.Context
	timer   *replica.Timer
	expiry  map[uint64]time.Duration // by the version of a lock
	deliver func(Reply)
	member  *raft.Member // a change that is not complete
}

var system = replica.NewSystem(New, (*Service).Ask)

func New(c *replica.Context, deliver func(Reply)) *Service {
	s := &Service{context: c, deliver: deliver}
	s.Object = object.New(c.In("table"), (*Table).change, (*Table).read, func(r object.Reply[Result]) { deliver(Reply{Reply: r}) })
	s.timer = replica.NewTimer(c, s.sweep)
	s.timer.Set(sweepPause)
	c.Bound("entries", entriesMax, func() int { return len(s.Value().Entries) })
	return s
}

// Ask runs a request and delivers its reply.
func (s *Service) Ask(r Request) {
	if r.Member != nil {
		s.askMember(*r.Member)
	} else {
		s.Object.Ask(object.Request[Command]{Client: r.Client, Number: r.Number, Command: r.Command, Since: r.Since})
	}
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
	s.repeatChange()
	s.timer.Set(sweepPause)
}
