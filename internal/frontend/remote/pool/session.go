package pool

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/remote/place"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/session"
)

// Session is the session of one process. Pool.mu guards the fields that name no
// other lock.
type Session struct {
	pool      *Pool
	process   *place.Process
	app, name string                       // never change
	inCluster bool                         // never changes
	onlyCalls bool                         // never changes
	conn      atomic.Pointer[session.Conn] // nil: broken; it may be read without mu
	delayed   atomic.Int64                 // frames that wait for credit
	held      map[uint64][]func()          // by token: forward the requests of an unadopted attempt; at most one for each lane and route
	greeted   time.Time                    // when the last Hello has arrived

	takenMu sync.Mutex // guards taken
	taken   []uint64   // tokens of durable completions that the process still keeps

	requestsMu sync.Mutex                // guards requests
	requests   map[uint32]*requestOfLane // forwarded to an entity and not answered
}

// requestOfLane is the last request of a lane.
type requestOfLane struct {
	number  uint64
	token   uint64
	abandon func()
}

func sessionOf(p *place.Process) *Session {
	s, _ := p.Owner.(*Session)
	return s
}

// App returns the name of the application.
func (s *Session) App() string { return s.app }

// send sends a frame if there is a connection. It never waits: a frame without
// credit is sent by a goroutine, in any order.
func (s *Session) send(t session.FrameType, n codec.Noun) {
	if conn := s.conn.Load(); conn != nil && !conn.Post(t, n) {
		s.delayed.Add(1)
		go func() {
			defer s.delayed.Add(-1)
			_ = conn.Send(t, n) // an error ends the connection, too
		}()
	}
}

// end ends the session with a Goodbye.
func (s *Session) end(reason string) {
	if conn := s.conn.Load(); conn != nil {
		conn.Post(session.FrameGoodbye, &remote.Goodbye{Reason: reason})
		conn.End()
	}
}

func (s *Session) handleFrame(reports *session.ReportReader, t session.FrameType, body []byte) error {
	switch t {
	case session.FrameRequest:
		return session.Decode("Request", body, s.handleRequest)
	case session.FrameCompletion:
		return s.handleCompletion(body)
	}
	table := s.pool.table
	s.pool.lock()
	defer s.pool.unlock()
	switch t {
	case session.FrameReport:
		r, err := reports.Read(body)
		if r == nil {
			return err
		}
		if actor := table.Report(s.process, r); actor != nil {
			s.pool.logger.Warn("a process must end: its actor may have run in another process", "app", s.app, "session", s.name, "target", actor.String(), "group", r.Claim.Group)
		}
		return err
	case session.FrameInactive:
		return session.Decode("Inactive", body, func(i *remote.Inactive) { table.Inactive(s.process, i) })
	case session.FrameTrial:
		return session.Decode("Attempt", body, func(a *remote.Attempt) { table.Trial(s.process, a) })
	case session.FrameBalance:
		table.Balance(s.process)
		return nil
	case session.FrameGoodbye:
		var g remote.Goodbye
		if codec.Decode("Goodbye", body, &g) == nil && g.Reason == session.ReasonDismissed {
			table.Dismiss(s.process)
		}
		table.Goodbye(s.process)
		return errors.New("the process has ended the session")
	}
	return fmt.Errorf("unknown type of frame %d", t)
}

// handleCompletion ends an attempt, if it is current.
func (s *Session) handleCompletion(body []byte) error {
	c := new(remote.Completion)
	if err := codec.Decode("Completion", body, c); err != nil {
		return err
	}
	body = slices.Clone(body)
	s.pool.lock()
	defer s.pool.unlock()
	if a := s.pool.table.Complete(s.process, c); a != nil {
		attemptOf(a).by, attemptOf(a).encoded = s, body
	}
	return nil
}
