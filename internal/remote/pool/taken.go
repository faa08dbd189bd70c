package pool

import (
	"math"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/remote"
	"github.com/holdfast-io/holdfast/internal/remote/session"
)

// A process keeps each completion until the server reports that it is durable, with
// a Taken.

const (
	// takenPause collects tokens for one Taken: a frame for each completion would
	// cost as much as the answer to its caller.
	takenPause = 20 * time.Millisecond
	// unknownLeases is the time, in leases, after which the server does not assign
	// an attempt again that has ended: a minute with the default lease.
	unknownLeases = 20
)

// durable is the waiter of a completion's record.
type durable struct {
	s     *Session
	token uint64
}

// Answer implements msg.Waiter. It runs on the loops of the node and must not wait.
func (d durable) Answer(msg.Reply) { d.s.addTaken(d.token) }

// addTaken adds tokens to the next Taken.
func (s *Session) addTaken(tokens ...uint64) {
	if len(tokens) == 0 {
		return
	}
	s.takenMu.Lock()
	defer s.takenMu.Unlock()
	if len(s.taken) == 0 {
		time.AfterFunc(takenPause, s.sendTaken)
	}
	s.taken = append(s.taken, tokens...)
}

func (s *Session) sendTaken() {
	s.takenMu.Lock()
	tokens := s.taken
	s.taken = nil
	s.takenMu.Unlock()
	s.pool.mu.Lock()
	keeps := s.hello.Keeps
	s.pool.mu.Unlock()
	if keeps {
		s.send(session.FrameTaken, &remote.Taken{Tokens: tokens})
	}
}

// addTakenLater adds tokens of completions that no attempt waits for. Their records
// are durable and the Taken was lost with a connection, or their invocations were
// purged. A server that has just started may still assign their attempts again, so
// the process keeps them for a while.
func (s *Session) addTakenLater(g *group, tokens []uint64) {
	if len(tokens) == 0 || g == nil {
		return
	}
	time.AfterFunc(unknownLeases*min(s.pool.config.Lease, math.MaxInt64/unknownLeases), func() {
		s.pool.mu.Lock()
		defer s.pool.mu.Unlock()
		for _, token := range tokens {
			if !g.stopped && s.pool.attempts[token] == nil {
				s.stopWaiting(token)
				s.addTaken(token)
			}
		}
	})
}
