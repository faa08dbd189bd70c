package pool

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/session"
)

// A process keeps each completion until the server reports that it is durable, with
// a Taken.

// takenPause collects tokens for one Taken: a frame for each completion would
// cost as much as the answer to its caller.
const takenPause = 20 * time.Millisecond

// durable is the waiter of a completion's record.
type durable struct {
	s     *Session
	token uint64
}

// Answer implements msg.Waiter. It runs on the loops of the node and must not wait.
func (d durable) Answer(msg.Reply) { d.s.addTaken(d.token) }

// addTaken adds a token to the next Taken.
func (s *Session) addTaken(token uint64) {
	s.takenMu.Lock()
	defer s.takenMu.Unlock()
	if len(s.taken) == 0 {
		time.AfterFunc(takenPause, s.sendTaken)
	}
	s.taken = append(s.taken, token)
}

func (s *Session) sendTaken() {
	s.takenMu.Lock()
	tokens := s.taken
	s.taken = nil
	s.takenMu.Unlock()
	s.pool.mu.Lock()
	keeps := s.process.Hello.Keeps
	s.pool.mu.Unlock()
	if keeps {
		s.send(session.FrameTaken, &remote.Taken{Tokens: tokens})
	}
}
