package session

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// Handler handles the messages of a server. The client calls one method at a time.
type Handler interface {
	// Hello returns a description of the process, for a new connection.
	Hello() *remote.Hello
	// Report returns the attempts and the actors whose tokens are chosen.
	Report(chosen func(token uint64) bool) *remote.Report
	// Assigned starts an attempt. After the connection broke, the server may assign the
	// same attempt again: then Assigned sends its completion again, or does nothing if the
	// attempt is in progress.
	Assigned(a *remote.Assignment)
	// Stale reports that a newer attempt has superseded an attempt.
	Stale(a remote.Attempt)
	// Taken reports that completions are durable.
	Taken(tokens []uint64)
	// Expired reports that the session ended before the client resumed it. The attempts in
	// the last Hello are superseded.
	Expired()
	// Trial asks for a FrameTrial when no other suspect is on trial in the process.
	Trial(a remote.Attempt)
	// Evict asks for the deactivation of an actor, and for a FrameInactive.
	Evict(e remote.Eviction)
}

// Idle is the Handler of a process that offers nothing.
type Idle struct{ App, Session string }

var _ Handler = Idle{}

// Hello implements Handler.
func (h Idle) Hello() *remote.Hello { return &remote.Hello{App: h.App, Session: h.Session} }

// Report implements Handler.
func (Idle) Report(func(uint64) bool) *remote.Report { return new(remote.Report) }

// Assigned implements Handler.
func (Idle) Assigned(*remote.Assignment) {}

// Stale implements Handler.
func (Idle) Stale(remote.Attempt) {}

// Taken implements Handler.
func (Idle) Taken([]uint64) {}

// Expired implements Handler.
func (Idle) Expired() {}

// Trial implements Handler.
func (Idle) Trial(remote.Attempt) {}

// Evict implements Handler.
func (Idle) Evict(remote.Eviction) {}

// Follower follows the owners of log groups by itself, as a worker does. The client calls one method
// at a time.
type Follower interface {
	// Reached reports a new owner of a log group, or a new connection to it.
	Reached(k remote.Claim, groups int, to *Conn, w *remote.Welcome)
	// Lost ends the last Reached of a log group. The last frame of that owner arrived at a time, or later.
	Lost(group uint16, heard time.Time)
	// Frame handles a frame that the client does not handle itself. It may be of a former owner.
	Frame(from *Conn, t FrameType, body []byte) error
}

// ClientConfig configures a Client.
type ClientConfig struct {
	Server   string // host:port or URL; for a cluster, of one or more nodes, separated by commas
	Login    login.Login
	Path     string       // empty: Path
	Local    http.Handler // of the sessions of a single server in this process; nil: use TCP
	Handler  Handler
	Follower Follower // not nil: Handler only makes the Hello
	Logger   *slog.Logger
	AwayMax  time.Duration // bound for the time without a connection, or without the owner of a log group; 0: none

	// AwayIsError logs a node that stays out of reach as an error, for a Logger that hides warnings by default.
	AwayIsError bool

	// OnlyCalls promises that no Hello will offer anything. The client then needs only one node, at any address.
	OnlyCalls bool

	prefixes   map[string]string // the paths of the URLs in Server, by host:port
	serverName string            // the first host in Server with TLS; empty: no TLS
	nodeName   string            // that the certificate needs in one attempt to connect
	proxy      *url.URL          // of one attempt to connect; nil: it is direct
}

// Client is the client of a session. It repeats requests until they are answered, however
// often the connection breaks. It is safe for concurrent use.
type Client struct {
	config    ClientConfig
	seeds     []string       // the addresses in the configuration
	homeToken uint64         // random; see chooseHome
	connected chan struct{}  // closed when requests have a route for the first time
	dismissed atomic.Bool    // see Dismiss
	failed    chan error     // ends Run
	tasks     sync.WaitGroup // goroutines of Run
	polling   sync.Once      // logs the first polled connection

	replica atomic.Pointer[link] // the one link that may have a session through a replica; nil: none

	handling sync.Mutex // held while the handler is called, or owners change; taken before mu

	mu       sync.Mutex
	links    map[string]*link // by address
	first    *remote.View     // of the first Welcome; nil: there was none
	lastRun  string           // of the last Welcome
	joinBy   time.Time        // end of the wait for all nodes
	joined   bool             // see hasReachedAll
	owners   []owner          // by log group
	home     *route           // of requests without a token; nil: none
	lost     time.Time        // when the last connection broke
	failure  error            // of the last connection or attempt to connect
	balances bool             // Balance was called, and is not suspended
	lanes    []*lane          // all
	free     []*lane
	requests uint64 // counts them
	stopped  error
	once     sync.Once
}

// lane has at most one request at a time.
type lane struct {
	id      uint32
	number  uint64
	request *remote.Request // waits for its answer; nil: none
	wanted  context.Context // after its end the request is not repeated
	order   uint64          // of the request among all
	route   *route          // on which the request was sent last; nil: none
	answer  chan *remote.Answer
}

// NewClient returns a Client, which does nothing before Run.
func NewClient(c ClientConfig) *Client {
	seeds := c.parseServers()
	return &Client{
		config: c, seeds: seeds, homeToken: rand.Uint64(),
		connected: make(chan struct{}), failed: make(chan error, 1), links: map[string]*link{}, owners: make([]owner, 1),
	}
}

// Connected returns a channel that is closed at the first connection.
func (c *Client) Connected() <-chan struct{} { return c.connected }

var errOutdated = errors.New("the process has a new Hello")

// Reintroduce makes new connections, because Handler.Hello has changed. The session continues.
func (c *Client) Reintroduce() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.links {
		if l.outdated = true; l.route != nil {
			l.route.conn.Fail(errOutdated)
		}
	}
}

// ReasonDismissed is the reason in the Goodbye of a process that was asked to end.
const ReasonDismissed = "dismissed"

// Dismiss makes the Goodbye say that the process was asked to end: none of its attempts is the cause.
func (c *Client) Dismiss() { c.dismissed.Store(true) }

// Dismissed reports whether Dismiss was called.
func (c *Client) Dismissed() bool { return c.dismissed.Load() }

// CompletionBytesMax returns the least limit that the nodes have announced, because a log group can move
// to any of them. It is 0 if one has announced none. Before the first Welcome, it is the largest limit.
func (c *Client) CompletionBytesMax() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	limit := uint32(remote.CompletionBytesMax)
	for _, l := range c.links {
		if l.welcome != nil {
			limit = min(limit, l.welcome.CompletionBytesMax)
		}
	}
	return int(limit)
}

// Failure returns why the last connection broke or was not made, or nil.
func (c *Client) Failure() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failure
}

// ErrRefused is the error of Run if the server refuses the session for good.
var ErrRefused = errors.New("the server refuses the session")

// AnsweredError is a failure to begin a session at an address where a server has answered.
type AnsweredError struct{ Err error }

// Error implements error.
func (e AnsweredError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e AnsweredError) Unwrap() error { return e.Err }

// ErrAway is the error of Run if there was no connection for ClientConfig.AwayMax.
var ErrAway = errors.New("the server was away for too long")

// ErrExpired is the error of Run if a node has given actors of this process to others.
var ErrExpired = errors.New("lease expired: another process has taken over this application's actors")

// Run connects to the server, again after each break, until ctx ends, the server refuses
// the session or ClientConfig.AwayMax passes. Then all requests return the error.
func (c *Client) Run(ctx context.Context) error {
	err := c.run(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopped = err
	if err == nil {
		c.stopped = errEnded
	}
	for _, l := range c.lanes {
		if l.request != nil {
			l.request = nil
			close(l.answer)
		}
	}
	return err
}

// checkEvery is how often Run checks its time limits.
const checkEvery = 250 * time.Millisecond

func (c *Client) run(ctx context.Context) error {
	defer c.tasks.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.mu.Lock()
	c.lost = time.Now()
	c.addLinks(ctx, c.seeds)
	c.mu.Unlock()
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	for logged := false; ; logged = c.logReadiness(logged) {
		select {
		case <-ctx.Done():
			return nil
		case err := <-c.failed:
			return err
		case <-tick.C:
		}
		if err := c.checkAway(); err != nil {
			return err
		}
		select {
		case <-c.connected:
			c.forgetEpochs()
		default:
			c.follow() // joinBy may have passed
		}
	}
}

// stop ends Run with an error, unless another one does.
func (c *Client) stop(err error) {
	select {
	case c.failed <- err:
	default:
	}
}

// Balance lets servers move actors to this process, and away from it with Handler.Evict.
func (c *Client) Balance() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.balances = true
	for l := range c.connectedLinks {
		c.sendBalance(l)
	}
}

// SuspendBalance undoes Balance. No frame does that, so it replaces the connections.
func (c *Client) SuspendBalance() {
	c.mu.Lock()
	balanced := c.balances
	c.balances = false
	c.mu.Unlock()

	if balanced {
		c.Reintroduce()
	}
}

// sendBalance is called with mu held.
func (c *Client) sendBalance(l *link) {
	if c.balances && l.welcome.Balances {
		l.route.conn.Post(FrameBalance, nil)
	}
}

func (c *Client) handleAnswer(from *Conn, a *remote.Answer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if int(a.Lane) > len(c.lanes) || a.Lane == 0 {
		return
	}
	l := c.lanes[a.Lane-1]
	if l.request == nil || l.number != a.Number || l.route == nil || l.route.conn != from {
		return // only the answer to the last repeat counts
	}
	l.request = nil
	l.answer <- a
}

// assignLane puts a request on a free lane.
func (c *Client) assignLane(wanted context.Context, r *remote.Request) (*lane, *route, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped != nil {
		return nil, nil, c.stopped
	}
	var l *lane
	if n := len(c.free); n > 0 {
		l, c.free = c.free[n-1], c.free[:n-1]
	} else {
		l = &lane{id: uint32(len(c.lanes) + 1), answer: make(chan *remote.Answer, 1)}
		c.lanes = append(c.lanes, l)
	}
	l.number++
	r.Lane, r.Number = l.id, l.number
	c.requests++
	l.wanted = wanted
	l.request, l.order, l.route = r, c.requests, c.routeOf(r)
	return l, l.route, nil
}

// Pending is a request without an answer.
type Pending struct {
	c *Client
	l *lane
}

// StartRequest makes a request. The requests of one goroutine with the same token reach the
// server in order.
func (c *Client) StartRequest(r *remote.Request) (*Pending, error) {
	return c.start(context.Background(), r)
}

func (c *Client) start(wanted context.Context, r *remote.Request) (*Pending, error) {
	l, to, err := c.assignLane(wanted, r)
	if err != nil {
		return nil, err
	}
	if to != nil {
		if err := to.conn.Send(FrameRequest, r); err != nil && to.conn.alive() {
			c.freeLane(l) // the request is too large and was not sent
			return nil, err
		}
	}
	return &Pending{c, l}, nil
}

// Wait waits for the answer, until ctx ends. It continues when the connection breaks or the
// server restarts. The end of ctx does not cancel the request. Call Wait once.
func (p *Pending) Wait(ctx context.Context) (*remote.Answer, error) {
	select {
	case a, ok := <-p.l.answer:
		if !ok {
			return nil, p.c.stopReason()
		}
		p.c.freeLane(p.l)
		return a, nil
	case <-ctx.Done():
		go func() { // the lane is free after the answer
			if _, ok := <-p.l.answer; ok {
				p.c.freeLane(p.l)
			}
		}()
		return nil, ctx.Err()
	}
}

// DoRequest makes a request and waits for the answer.
func (c *Client) DoRequest(ctx context.Context, r *remote.Request) (*remote.Answer, error) {
	p, err := c.StartRequest(r)
	if err != nil {
		return nil, err
	}
	return p.Wait(ctx)
}

// DoWhileWanted is DoRequest for a request that is neither started nor repeated after ctx has ended.
func (c *Client) DoWhileWanted(ctx context.Context, r *remote.Request) (*remote.Answer, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	p, err := c.start(ctx, r)
	if err != nil {
		return nil, err
	}
	a, err := p.Wait(ctx)
	if a == nil && err == nil { // repeat has dropped it, and an earlier copy may have taken effect
		return nil, ctx.Err()
	}
	return a, err
}

// DoForGroups makes a request of the owner of each log group, and returns all answers. The client
// must have been connected.
func (c *Client) DoForGroups(ctx context.Context, r remote.Request) (answers []*remote.Answer, err error) {
	c.mu.Lock()
	groups := len(c.owners)
	c.mu.Unlock()
	for group := range groups {
		one := r
		one.Token = remote.TokenIn(uint16(group), groups, 0)
		a, err := c.DoRequest(ctx, &one)
		if err != nil {
			return nil, err
		}
		answers = append(answers, a)
	}
	return answers, nil
}

func (c *Client) stopReason() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stopped
}

func (c *Client) freeLane(l *lane) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l.request, l.wanted = nil, nil
	select {
	case <-l.answer: // repeat has dropped a request that was too large
	default:
	}
	c.free = append(c.free, l)
}

// SendFrame sends a frame that has no answer to the owner of the log group of a token. Without a
// connection it does nothing: the next report must have what the server needs.
func (c *Client) SendFrame(token uint64, t FrameType, n codec.Noun) error {
	c.mu.Lock()
	to := c.ownerOf(token).route
	c.mu.Unlock()
	if to == nil {
		return nil
	}
	return to.conn.Send(t, n)
}

func (c *Conn) alive() bool {
	select {
	case <-c.done:
		return false
	default:
		return true
	}
}
