package pool

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/frontend/remote/place"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/demand"
	"github.com/holdfast-io/holdfast/internal/node/session"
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
	Overlaps    bool          // see place.Config

	CompletionBytesMax uint32 // see remote.Welcome

	DemandOf func(remote.Target) demand.Key // required with CountDemand
}

// AttemptsMaxDefault is the default of Config.AttemptsMax.
const AttemptsMaxDefault = 5

// Pool serves programs in other processes. It is safe for concurrent use.
type Pool struct {
	config   Config
	logger   *slog.Logger // set before door
	acceptor session.Acceptor

	mu      sync.Mutex
	table   *place.Table
	timer   *time.Timer      // for the table
	planned msg.Time         // of timer; 0: it has fired
	door    Door             // nil: not open
	opened  msg.Time         // by clock
	clock   func() time.Time // of the times in tasks
	closing bool
	meter   *demand.Meter // nil: none counts

	view      *remote.View // nil: the server is not a node of a cluster
	self      host.NodeID
	identity  host.Identity
	recovered map[uint16]map[msg.Partition]msg.Index // by log group: the last records of earlier owners

	name     string // of this run of the server
	began    time.Time
	ready    chan struct{}   // closed by Open
	closed   context.Context // ends with Close
	close    context.CancelFunc
	watching sync.WaitGroup // for logLongWaits
}

// New returns a Pool, which accepts no session before Open.
func New(c Config) *Pool {
	if c.Lease == 0 {
		c.Lease = session.LeaseDefault
	}
	if c.AttemptsMax == 0 {
		c.AttemptsMax = AttemptsMaxDefault
	}
	p := &Pool{config: c, clock: time.Now, began: time.Now(), ready: make(chan struct{}), recovered: map[uint16]map[msg.Partition]msg.Index{}}
	p.table = place.New(p.now(), place.Config{Lease: c.Lease, AttemptsMax: c.AttemptsMax, Quarantine: c.Quarantine != "", Overlaps: c.Overlaps, Seed: rand.Uint64()})
	p.timer = time.AfterFunc(math.MaxInt64, p.onTimer)
	p.closed, p.close = context.WithCancel(context.Background())
	p.name = fmt.Sprintf("%016x", rand.Uint64())
	return p
}

// UseClock replaces the machine's clock with the server's. Call it before Open.
func (p *Pool) UseClock(now func() time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clock = now
}

// Open starts to accept sessions. Call it once, when the door answers. Perform may
// be called before, and waits.
func (p *Pool) Open(d Door, logger *slog.Logger) {
	p.lock()
	defer p.unlock()
	p.door, p.logger, p.opened = d, logger, msg.TimeOf(p.clock())
	p.table.Open()
	close(p.ready)
	if !p.closing {
		p.watching.Go(p.logLongWaits)
	}
}

// Close ends the sessions. Attempts continue in their processes, and the next
// server adopts them.
func (p *Pool) Close() {
	defer p.watching.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closing = true
	p.close()
	p.timer.Stop()
	for s := range p.sessions {
		s.end("the server stops")
	}
}

// sessions yields the sessions. It is called with mu held.
func (p *Pool) sessions(yield func(*Session) bool) {
	for _, process := range p.table.Processes() {
		if !yield(sessionOf(process)) {
			return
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
	p.lock()
	defer p.unlock()
	if p.closing {
		return nil
	}
	w := &remote.Welcome{
		Version: session.Version, Server: p.config.Version, Run: p.name, Lease: p.config.Lease, BytesMax: session.BytesMax, Window: session.Window,
		Refused: p.refusal(h), View: p.view, Balances: true, CompletionBytesMax: p.config.CompletionBytesMax,
		Stale: !p.inCluster() && p.table.Find(h.Session) == nil && h.Run == p.name, // a node judges each report instead
	}
	w.Relays = p.relaysFor(h)
	conn.Post(session.FrameWelcome, w) // before the session can send other frames
	if w.Refused != "" || p.inCluster() && h.Address != p.view.Self && !w.Relays {
		return nil // two addresses of one node would replace each other's connections
	}
	s := p.join(conn, h)
	s.greeted = time.Now()
	p.disconnectRivals(h)
	if w.Stale {
		h.Live = nil
	}
	if !p.inCluster() {
		p.table.Report(s.process, &remote.Report{Live: h.Live, Actors: h.Actors})
	}
	return s
}

// refusal returns why a process cannot have a session, or nothing.
func (p *Pool) refusal(h *remote.Hello) string {
	switch {
	case h.Version != session.Version:
		return "this server speaks another version of the protocol: use programs of the same version"
	case h.App == "" || h.Session == "":
		return "an application and a session must be named"
	case h.OnlyCalls && len(h.Types)+len(h.Services) > 0:
		return "a process that only calls must offer no actors and no services"
	case p.inCluster() && h.Address == "":
		return "this program is too old for a cluster: use programs of the same version"
	}
	return p.refusalOfEntities(h)
}

var errReplaced = errors.New("the process has made another connection")

// join finds or makes the session of a Hello. It is called in a step.
func (p *Pool) join(conn *session.Conn, h *remote.Hello) *Session {
	process := p.table.Connect(h)
	if process.Owner == nil {
		process.Owner = &Session{pool: p, process: process, app: h.App, name: h.Session, inCluster: p.inCluster(),
			onlyCalls: h.OnlyCalls, held: map[uint64][]func(){}, requests: map[uint32]*requestOfLane{}}
		p.logger.Log(context.Background(), levelOf(process), "a process has joined", "app", h.App, "session", h.Session, "types", h.Types, "services", h.Services)
	}
	s := sessionOf(process)
	if before := s.conn.Swap(conn); before != nil {
		before.Fail(errReplaced)
	}
	return s
}

// levelOf returns the level at which the log reports that a process joins or leaves.
// A process that offers nothing, such as a command line, is of little interest.
func levelOf(p *place.Process) slog.Level {
	if !p.OffersAnything() {
		return slog.LevelDebug
	}
	return slog.LevelInfo
}

// disconnected tells the table that a connection has ended, unless the process has connected again.
func (p *Pool) disconnected(s *Session, conn *session.Conn, err error) {
	p.lock()
	defer p.unlock()
	if !s.conn.CompareAndSwap(conn, nil) {
		return
	}
	p.logger.Debug("a connection has broken", "session", s.name, "error", err)
	if p.closing {
		p.table.Goodbye(s.process)
	} else {
		p.table.Disconnect(s.process)
	}
}
