package pool

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/marks/suspects"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/remote"
	"github.com/holdfast-io/holdfast/internal/remote/session"
)

// Door accepts requests for the hidden kinds of a frontend.
type Door interface {
	SendHidden(r *msg.Request, w msg.Waiter) (leave func())
	// Ready returns why requests would hang or be refused, or nil. It does not wait.
	Ready() error
}

// Model is a programming model: it gives the requests of processes their meaning.
type Model interface {
	// HandleRequest handles a request of a process. Requests of one lane of a
	// process come in order. HandleRequest must not wait: it forwards the request
	// with Session.Forward or Session.ForwardOfAttempt, or starts a goroutine that
	// calls Session.Answer.
	HandleRequest(s *Session, r *remote.Request)
	// WaitSettled returns a request that an entity answers when no call of an
	// invocation is in progress, or nil if attempts make no calls.
	WaitSettled(entity msg.Ref, invocation string) *msg.Request
}

// Config configures a Pool.
type Config struct {
	Model       Model
	Version     string        // of the server
	Lease       time.Duration // of a process whose connection broke; 0: session.LeaseDefault
	AttemptsMax uint32        // of an invocation whose attempts end their process, before it is quarantined; 0: AttemptsMaxDefault
	Quarantine  string        // command line that releases invocations from quarantine, for the log; empty: they are dropped at once
}

// AttemptsMaxDefault is the default of Config.AttemptsMax.
const AttemptsMaxDefault = 5

// Pool serves programs in other processes. It is safe for concurrent use.
type Pool struct {
	config   Config
	logger   *slog.Logger // set before door
	acceptor session.Acceptor

	mu          sync.Mutex
	changed     chan struct{} // closed, and replaced, when sessions or attempts change
	door        Door          // nil: not open
	opened      time.Time
	closing     bool
	sessions    map[string]*Session           // by name
	offered     map[remote.Target]struct{}    // all types and services that a process has offered
	groups      map[uint16]*group             // that this server owns, by number
	attempts    map[uint64]*attempt           // by token
	quarantined map[string]*quarantine        // by request
	suspects    map[string][]suspects.Suspect // that have not returned, by application

	view     *remote.View // nil: the server is not a node of a cluster
	self     host.NodeID
	identity host.Identity
	beat     time.Time     // of the last Beat, or of Open
	listed   time.Duration // see noteListed

	name   string // of this run of the server
	began  time.Time
	closed context.Context // ends with Close
	close  context.CancelFunc
}

// New returns a Pool, which accepts no session before Open.
func New(c Config) *Pool {
	if c.Lease == 0 {
		c.Lease = session.LeaseDefault
	}
	if c.AttemptsMax == 0 {
		c.AttemptsMax = AttemptsMaxDefault
	}
	p := &Pool{
		config: c, changed: make(chan struct{}), sessions: map[string]*Session{}, offered: map[remote.Target]struct{}{},
		groups: map[uint16]*group{0: newGroup(remote.Claim{})}, attempts: map[uint64]*attempt{}, quarantined: map[string]*quarantine{},
		suspects: map[string][]suspects.Suspect{}, began: time.Now(),
	}
	p.closed, p.close = context.WithCancel(context.Background())
	p.name = fmt.Sprintf("%016x", rand.Uint64())
	return p
}

// Open starts to accept sessions. Call it once, when the door answers. Perform may
// be called before, and waits.
func (p *Pool) Open(d Door, logger *slog.Logger) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.door, p.logger = d, logger
	p.opened, p.beat, p.listed = time.Now(), time.Now(), 0
	time.AfterFunc(p.config.Lease, func() { // see isKnown
		p.mu.Lock()
		defer p.mu.Unlock()
		p.wake()
	})
	p.wake()
}

// Close ends the sessions. Attempts continue in their processes, and the next
// server adopts them.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closing = true
	p.close()
	for _, s := range p.sessions {
		s.end("the server stops")
	}
	p.wake()
}

// wake makes waitFor check its condition again. It is called with mu held.
func (p *Pool) wake() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// waitFor waits until a condition holds, or until a time if that is not zero. The
// condition is called with mu held.
func (p *Pool) waitFor(ctx context.Context, until time.Time, holds func() bool) (late bool, err error) {
	var timer <-chan time.Time
	for first := true; ; first = false {
		p.mu.Lock()
		closing, held, changed := p.closing, !p.closing && holds(), p.changed
		p.mu.Unlock()
		switch {
		case closing:
			return false, errStopping
		case held:
			return false, nil
		case late:
			return true, nil
		case first && !until.IsZero():
			t := time.NewTimer(time.Until(until))
			defer t.Stop()
			timer = t.C
		}
		select {
		case <-ctx.Done():
			return false, ctx.Err()
		case <-changed:
		case <-timer:
			late = true
		}
	}
}

// DoRequest makes a request of an entity and waits for the reply.
func (p *Pool) DoRequest(ctx context.Context, r *msg.Request) msg.Reply {
	p.mu.Lock()
	door := p.door
	p.mu.Unlock()
	w := make(waiter, 1)
	leave := door.SendHidden(r, w)
	select {
	case reply := <-w:
		return reply
	case <-ctx.Done():
		leave()
		return msg.Reply{Err: msg.Errorf(msg.CodeCancelled, "the caller has left")}
	}
}

type waiter chan msg.Reply

// Answer implements msg.Waiter.
func (w waiter) Answer(r msg.Reply) { w <- r }

// ServeHTTP accepts a session and serves it until its connection ends.
func (p *Pool) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	ready := p.door != nil && !p.closing
	p.mu.Unlock()
	if !ready {
		http.Error(w, "the server is not ready for sessions: try again", http.StatusServiceUnavailable)
		return
	}
	conn, hello, err := p.acceptor.Accept(w, r, p.config.Lease)
	if err != nil {
		p.logger.Debug("no session", "from", r.RemoteAddr, "error", err)
		return
	}
	s := p.welcome(conn, hello)
	if s == nil {
		conn.End()
		return
	}
	conn.StartHeartbeat(p.config.Lease)
	conn.ShareReadiness(p.door.Ready)
	var reports session.ReportReader
	p.disconnected(s, conn, conn.Receive(func(t session.FrameType, body []byte) error { return s.handleFrame(&reports, t, body) }))
}

// welcome answers a Hello, and returns its session or nil.
func (p *Pool) welcome(conn *session.Conn, h *remote.Hello) *Session {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closing {
		return nil
	}
	w := &remote.Welcome{
		Version: session.Version, Server: p.config.Version, Run: p.name, Lease: p.config.Lease, BytesMax: session.BytesMax, Window: session.Window,
		Refused: p.refusal(h), Takes: true, View: p.view, Balances: true,
		Stale: !p.inCluster() && p.sessions[h.Session] == nil && h.Run == p.name, // a node judges each report instead
	}
	conn.Post(session.FrameWelcome, w) // before the session can send other frames
	if w.Refused != "" || p.inCluster() && h.Address != p.view.Self {
		return nil // two addresses of one node would replace each other's connections
	}
	s := p.join(conn, h)
	if w.Stale {
		h.Live = nil
	}
	if !p.inCluster() {
		s.handleReport(&remote.Report{Live: h.Live, Actors: h.Actors})
	}
	return s
}

// refusal returns why a process can never have a session, or nothing.
func (p *Pool) refusal(h *remote.Hello) string {
	switch {
	case h.Version != session.Version:
		return "this server speaks another version of the protocol: use programs of the same version"
	case h.App == "" || h.Session == "":
		return "an application and a session must be named"
	case p.inCluster() && h.Address == "":
		return "this program is too old for a cluster: use programs of the same version"
	}
	return ""
}

// join finds or makes the session of a Hello. It is called with mu held.
func (p *Pool) join(conn *session.Conn, h *remote.Hello) *Session {
	s := p.sessions[h.Session]
	if s == nil {
		s = newSession(p, h)
		p.sessions[h.Session] = s
		p.logger.Log(context.Background(), levelOf(h), "a process has joined", "app", h.App, "session", h.Session, "types", h.Types, "services", h.Services)
	}
	if s.conn != nil {
		s.conn.Fail(errReplaced)
	}
	s.hello, s.left = h, time.Time{}
	s.setConnection(conn)
	for _, t := range h.Types {
		p.offered[remote.Target{App: h.App, Type: t, ID: "*"}] = struct{}{}
	}
	for _, name := range h.Services {
		p.offered[remote.Target{App: h.App, Type: name}] = struct{}{}
	}
	return s
}

func offersAnything(h *remote.Hello) bool { return len(h.Types)+len(h.Services) > 0 }

// levelOf returns the level at which the log reports that a process joins or leaves.
// A process that offers nothing, such as a command line, is of little interest.
func levelOf(h *remote.Hello) slog.Level {
	if !offersAnything(h) {
		return slog.LevelDebug
	}
	return slog.LevelInfo
}

// disconnected keeps a session whose connection has ended for its lease.
func (p *Pool) disconnected(s *Session, conn *session.Conn, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.conn != conn {
		return // the process has connected again
	}
	s.left = time.Now()
	s.setConnection(nil)
	p.logger.Debug("a connection has broken", "session", s.name, "error", err)
	if s.goodbye || p.closing {
		p.remove(s, "the process has ended")
		return
	}
	left := s.left
	time.AfterFunc(p.config.Lease, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if s.conn == nil && s.left.Equal(left) && p.sessions[s.name] == s {
			p.remove(s, "its lease has expired")
		}
	})
}

// remove ends a session. Its attempts are lost. It is called with mu held.
func (p *Pool) remove(s *Session, why string) {
	delete(p.sessions, s.name)
	if !p.closing {
		s.blameAttempts()
	}
	s.dead = true
	for _, a := range p.attempts {
		if a.at == s {
			a.end(nil)
			p.forget(a)
		}
	}
	for _, g := range p.groups {
		delete(g.reported, s)
		for key, m := range g.placed {
			if m.at == s {
				g.unplace(key)
			}
		}
	}
	s.abandonRequests(func(uint64) bool { return true })
	if !p.closing {
		p.logger.Log(context.Background(), levelOf(s.hello), "a process has left", "app", s.app, "session", s.name, "reason", why)
	}
	p.wake()
}
