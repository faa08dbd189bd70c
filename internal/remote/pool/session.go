package pool

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/codec"
	"github.com/holdfast-io/holdfast/internal/marks/suspects"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/remote"
	"github.com/holdfast-io/holdfast/internal/remote/session"
)

// Session is the session of one process. Pool.mu guards the fields that name no
// other lock.
type Session struct {
	pool      *Pool
	app, name string                       // never change
	inCluster bool                         // never changes
	conn      *session.Conn                // nil: broken
	current   atomic.Pointer[session.Conn] // the same, for sending without mu
	hello     *remote.Hello
	left      time.Time // when the connection broke
	goodbye   bool
	dead      bool
	expired   bool                  // the process must end
	balances  bool                  // actors may move to and from the process
	load      map[string]int        // number of actors, by type
	live      map[uint64]*unadopted // by token
	trials    map[uint64]bool       // by token of a suspect that the process was asked for: whether it may start
	delayed   atomic.Int64          // frames that wait for credit
	gate      *suspects.Gate[*attempt]
	planned   msg.Time // the next time at which the gate is checked; 0: none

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

func newSession(p *Pool, h *remote.Hello) *Session {
	return &Session{pool: p, app: h.App, name: h.Session, hello: h, requests: map[uint32]*requestOfLane{},
		inCluster: p.inCluster(), load: map[string]int{}, live: map[uint64]*unadopted{}, trials: map[uint64]bool{},
		gate: suspects.NewGate[*attempt](p.now(), p.suspects[h.App])}
}

// App returns the name of the application.
func (s *Session) App() string { return s.app }

// setConnection replaces the connection; nil: it has ended. It is called with mu
// held.
func (s *Session) setConnection(conn *session.Conn) {
	s.conn = conn
	s.current.Store(conn)
}

// send sends a frame if there is a connection. It never waits: a frame without
// credit is sent by a goroutine, in any order.
func (s *Session) send(t session.FrameType, n codec.Noun) {
	if conn := s.current.Load(); conn != nil && !conn.Post(t, n) {
		s.delayed.Add(1)
		go func() {
			defer s.delayed.Add(-1)
			_ = conn.Send(t, n) // an error ends the connection, too
		}()
	}
}

// sendAssignment sends the bytes of the task, if they are still right, with token
// and attempt before them.
func (s *Session) sendAssignment(a *attempt) {
	if a.input == nil {
		s.send(session.FrameAssignment, &a.Assignment)
		return
	}
	s.send(session.FrameAssignment, &codec.Encoded{Head: &remote.Assignment{Token: a.Token, Attempt: a.Attempt}, Rest: a.input})
}

// end ends the session with a Goodbye.
func (s *Session) end(reason string) {
	if s.conn != nil {
		s.conn.Post(session.FrameGoodbye, &remote.Goodbye{Reason: reason})
		s.conn.End()
	}
}

func (s *Session) handleFrame(reports *session.ReportReader, t session.FrameType, body []byte) error {
	switch t {
	case session.FrameRequest:
		return session.Decode("Request", body, s.handleRequest)
	case session.FrameCompletion:
		done := new(completion)
		if err := codec.Decode("Completion", body, &done.Completion); err != nil {
			return err
		}
		if done.Request != "" {
			done.encoded = slices.Clone(body)
		}
		s.handleCompletion(done)
		return nil
	}
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	switch t {
	case session.FrameReport:
		r, err := reports.Read(body)
		if r != nil {
			s.handleReport(r)
		}
		return err
	case session.FrameInactive:
		return session.Decode("Inactive", body, s.handleInactive)
	case session.FrameTrial:
		return session.Decode("Attempt", body, s.handleTrial)
	case session.FrameBalance:
		s.balances = true
		return nil
	case session.FrameGoodbye:
		s.goodbye = true
		return errors.New("the process has ended the session")
	}
	return fmt.Errorf("unknown type of frame %d", t)
}

// handleCompletion ends an attempt, if it is current.
func (s *Session) handleCompletion(done *completion) {
	p := s.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	a := p.attempts[done.Token]
	if a == nil { // the invocation has ended, or the server has not assigned the attempt again yet
		s.addTakenLater(p.groupOf(done.Token), []uint64{done.Token})
		return
	}
	if a.at != s || a.Attempt != done.Attempt {
		s.send(session.FrameStale, &remote.Attempt{Token: done.Token, Attempt: done.Attempt, Request: done.Request})
		return
	}
	p.forget(a)
	p.acquit(a)
	if a.Invocation.Kind == remote.InvocationDelete && a.placement != nil {
		a.group.unplace(a.Invocation.Target.Key())
	}
	done.by = s
	a.end(done)
}
