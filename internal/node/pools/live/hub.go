package live

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/activity"
	"github.com/holdfast-io/holdfast/internal/node/demand"
	"github.com/holdfast-io/holdfast/internal/node/pools"
	"github.com/holdfast-io/holdfast/internal/node/session"
	"github.com/holdfast-io/holdfast/internal/program"
)

// SlotsMax bounds the slots of a worker, as a node bounds its own attempts.
const SlotsMax = 10_000

// HubConfig configures a Hub. All fields but InServer and Demand are required.
type HubConfig struct {
	Description program.Description
	InServer    []string // pools whose activities the node runs itself
	Lease       time.Duration
	LossesMax   uint32       // see pools.Config
	Calls       http.Handler // serves the requests of activities
	Version     string       // of the server
	Logger      *slog.Logger
	Demand      *demand.Meter // counts the attempts for workers
}

// Hub has the sessions of workers at one node. It is safe for concurrent use. A nil Hub has no pools.
type Hub struct {
	config   HubConfig
	acceptor session.Acceptor

	mu     sync.Mutex
	table  *pools.Table
	clock  clock
	conns  map[*pools.Peer]*session.Conn
	local  *activity.Pool // of the node; nil: it has not started
	warner *time.Timer    // calls warn; nil: it is not planned
	warned time.Time
	opened bool // the node has a log group, or an address in its cluster
	closed bool

	// Of a node of a cluster.
	view     *remote.View // nil: the node is alone
	self     host.NodeID
	hasLease func() bool
	others   map[host.NodeID][]answer.Pool
}

// NewHub returns a Hub, or nil if no activity has a pool.
func NewHub(c HubConfig) *Hub {
	if len(Names(&c.Description)) == 0 {
		return nil
	}

	h := &Hub{config: c, conns: map[*pools.Peer]*session.Conn{}, others: map[host.NodeID][]answer.Pool{}}
	table := pools.Config{Lease: c.Lease, LossesMax: c.LossesMax, GivenUp: h.logGivenUp}
	if c.Demand != nil {
		table.Counted = func(pool string, delta int) { c.Demand.Add(demand.Key{Of: demand.OfPool, Name: pool}, delta) }
	}
	for _, a := range c.Description.Activities {
		if a.Pool != "" && !slices.Contains(c.InServer, a.Pool) {
			table.Activities = append(table.Activities, a)
		}
	}

	h.table = pools.New(table)
	h.clock.start(func() {
		h.lock()
		defer h.unlock()
		h.clock.planned = 0
	})
	return h
}

// Names returns the pools of a program, sorted.
func Names(d *program.Description) (names []string) {
	for _, a := range d.Activities {
		if a.Pool != "" {
			names = append(names, a.Pool)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// lock begins a step of the table.
func (h *Hub) lock() {
	h.mu.Lock()
	h.table.Tick(h.clock.now())
}

func (h *Hub) unlock() {
	if !h.closed {
		h.clock.plan(h.table.Next())
	}
	h.mu.Unlock()
}

// BeginStop is pools.Table.BeginStop.
func (h *Hub) BeginStop() {
	if h != nil {
		h.lock()
		defer h.unlock()
		h.table.BeginStop()
	}
}

// Unrepeatable is pools.Table.Unrepeatable.
func (h *Hub) Unrepeatable() int {
	if h == nil {
		return 0
	}
	h.lock()
	defer h.unlock()
	return h.table.Unrepeatable()
}

// Close ends the sessions. Attempts continue on their workers, and the next owner adopts them.
func (h *Hub) Close() {
	if h == nil {
		return
	}
	h.lock()
	defer h.unlock()
	h.closed = true
	h.clock.timer.Stop()
	if h.warner != nil {
		h.warner.Stop()
	}
	for g := range h.table.Groups {
		g.Close()
	}
	for _, conn := range h.conns {
		conn.End()
	}
}

// Joined makes the hub that of a new node of a cluster.
func (h *Hub) Joined(c host.Cluster, hasLease func() bool) {
	if h != nil {
		h.lock()
		defer h.unlock()
		h.view = session.NewView(c)
		h.self = c.Self()
		h.hasLease = hasLease
		h.table.Joined()
	}
}

// Beat tells the workers when the nodes have changed.
func (h *Hub) Beat(d *host.Directory) {
	if h == nil {
		return
	}
	h.lock()
	defer h.unlock()
	h.opened = true
	if session.SetNodes(h.view, d, h.self) {
		h.sendView()
	}
	for id := range h.others {
		if !slices.ContainsFunc(d.Nodes, func(n host.Node) bool { return n.ID == id }) {
			delete(h.others, id)
		}
	}
}

// sendView sends the nodes and the log groups of this one to all workers.
func (h *Hub) sendView() {
	if h.view == nil {
		return
	}
	view := *h.view // frames may still refer to the old one
	view.Claims = nil
	for g := range h.table.Groups {
		view.Claims = append(view.Claims, g.Claim)
	}
	h.view = new(view)
	for _, conn := range h.conns {
		send(conn, &view)
	}
}

// ServeHTTP accepts the session of a worker, and serves it until its connection ends.
func (h *Hub) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h.mu.Lock()
	ready := h.opened && !h.closed
	h.mu.Unlock()
	if !ready {
		http.Error(w, "the server is not ready for workers: try again", http.StatusServiceUnavailable)
		return
	}

	silence := pools.SilenceMax(h.config.Lease)
	conn, hello, err := h.acceptor.Accept(w, r, silence)
	if err != nil {
		h.config.Logger.Debug("no session", "from", r.RemoteAddr, "error", err)
		return
	}
	peer := h.welcome(conn, hello)
	if peer == nil {
		conn.End()
		return
	}

	conn.StartHeartbeat(silence)
	ctx, cancel := context.WithCancel(context.Background())
	calls := &calls{ctx: ctx, conn: conn, handler: h.config.Calls}
	err = conn.Receive(func(t session.FrameType, body []byte) error {
		switch t {
		case session.FrameRequest:
			return session.Decode("Request", body, calls.start)
		case session.FrameGoodbye:
			return errGoodbye
		}
		return h.receive(peer, conn, t, body)
	})

	h.disconnected(peer, conn, err)
	cancel()
	calls.running.Wait()
}

var (
	errGoodbye  = errors.New("the worker has ended")
	errReplaced = errors.New("the worker has made another connection")
)

// welcome answers a Hello, and returns its worker or nil.
func (h *Hub) welcome(conn *session.Conn, hello *remote.Hello) *pools.Peer {
	h.lock()
	defer h.unlock()
	if h.closed {
		return nil
	}

	w := &remote.Welcome{
		Version: session.Version, Server: h.config.Version, Lease: pools.SilenceMax(h.config.Lease), WorkerLease: h.config.Lease,
		BytesMax: session.BytesMax, Window: session.Window, Refused: h.refusal(hello), View: h.view,
	}
	conn.WriteOnlyWhile(h.hasLease)
	conn.Post(session.FrameWelcome, w)
	if w.Refused != "" {
		h.config.Logger.Warn("a worker was refused", "worker", hello.Session, "reason", w.Refused)
		return nil
	}
	if h.view != nil && hello.Address != h.view.Self {
		return nil // two addresses of one node would replace each other's connections
	}

	peer, isNew := h.table.Connect(hello, func(f pools.Frame) { send(conn, f) })
	if before := h.conns[peer]; before != nil {
		before.Fail(errReplaced)
	}
	h.conns[peer] = conn
	if isNew {
		h.config.Logger.Info("a worker has joined", "worker", hello.Session, "pool", hello.Pool, "slots", hello.Slots, "version", hello.Code)
	}
	return peer
}

// refusal returns why a process cannot be a worker of this server, or nothing. Another version of the
// code can: it gets only the activities that it names.
func (h *Hub) refusal(hello *remote.Hello) string {
	switch app := h.config.Description.App; {
	case hello.Version != session.Version:
		return "this server speaks another version of the protocol: use programs of the same version"
	case hello.App != app:
		return fmt.Sprintf("the server runs the application %s, and this worker %.64q: check --server", app, hello.App)
	case !hello.Nonces: // it would give other keys to the requests of a retry
		return "this worker's Holdfast is too old: upgrade the worker and start it again; the activities of its pool wait until then"
	case msg.ValidPool(hello.Pool) != nil || msg.ValidKey(hello.Session) != nil || hello.Slots == 0 || hello.Slots > SlotsMax:
		return fmt.Sprintf("a worker must have a name, a pool, and 1 to %d slots", SlotsMax)
	case slices.Contains(h.config.InServer, msg.PoolOf(hello.Pool)):
		return fmt.Sprintf("the server runs the pool %s itself: start it without --pool %[1]s", msg.PoolOf(hello.Pool))
	}
	return ""
}

func (h *Hub) receive(from *pools.Peer, conn *session.Conn, t session.FrameType, body []byte) error {
	f, err := decode(t, body)
	if err != nil {
		return err
	}
	h.lock()
	defer h.unlock()
	if h.conns[from] == conn {
		h.table.Receive(from, f)
	}
	return nil
}

// disconnected tells the table that a connection has ended, unless the worker has connected again.
func (h *Hub) disconnected(peer *pools.Peer, conn *session.Conn, err error) {
	h.lock()
	defer h.unlock()
	if h.conns[peer] != conn {
		return
	}
	delete(h.conns, peer)
	h.table.Disconnect(peer)
	if !h.closed {
		h.config.Logger.Info("a worker has disconnected", "worker", peer.Hello.Session, "pool", peer.Hello.Pool, "reason", err)
	}
}

func (h *Hub) logGivenUp(p *pools.Peer, attempts int) {
	switch {
	case attempts == 0:
	case p.Draining():
		h.config.Logger.Info("a worker has stopped: other workers repeat its attempts", "worker", p.Hello.Session, "pool", p.Hello.Pool, "attempts", attempts)
	default:
		h.config.Logger.Warn("a worker is lost: its attempts have failed", "worker", p.Hello.Session, "pool", p.Hello.Pool, "attempts", attempts)
	}
}
