package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

const (
	// connectFirst and connectMax are the pauses between attempts to connect.
	connectFirst = 5 * time.Millisecond
	connectMax   = 300 * time.Millisecond
	// warnAfter is the time after which the log reports a node that is out of reach. A cluster
	// stops listing a dead node within half of it.
	warnAfter = 12 * time.Second
	// directWait is the time for direct connections before a client settles for a relaying node. Packets
	// to a private address often vanish, and each command on a laptop would wait for dialMax.
	directWait = 200 * time.Millisecond
)

// link is the series of connections to one address. Client.mu guards its fields.
type link struct {
	address  string
	tried    bool            // the first attempt to connect has ended
	outdated bool            // Reintroduce was called after the last Hello was made
	welcome  *remote.Welcome // of the last connection; nil: there was none
	route    *route          // nil: not connected
	view     *remote.View    // the last one on route
	failure  error           // of the last connection or attempt to connect
}

// connectedLinks yields the links that have a connection. It is called with mu held, as the next
// three functions are.
func (c *Client) connectedLinks(yield func(*link) bool) {
	for _, l := range c.links {
		if l.route != nil && !yield(l) {
			return
		}
	}
}

func (c *Client) hasConnection() bool {
	for range c.connectedLinks {
		return true
	}
	return false
}

// isListed reports whether a connected node lists an address.
func (c *Client) isListed(address string) bool {
	for l := range c.connectedLinks {
		if slices.Contains(l.view.Nodes, address) {
			return true
		}
	}
	return false
}

// addLinks starts to connect to the addresses that have no link.
func (c *Client) addLinks(ctx context.Context, addresses []string) {
	for _, address := range addresses {
		if c.links[address] == nil {
			l := &link{address: address}
			c.links[address] = l
			c.tasks.Go(func() { c.keep(ctx, l) })
		}
	}
}

// keep connects to an address, again after each break, until the client does not need it.
func (c *Client) keep(ctx context.Context, l *link) {
	away, warned := time.Now(), false
	for pause := connectFirst; ; pause = min(2*pause, connectMax) {
		conn, err := c.connect(ctx, l)
		if err == nil {
			err = c.serve(ctx, l, conn)
			away, warned, pause = time.Now(), false, connectFirst
		}
		if ctx.Err() != nil {
			return
		}
		needed := c.disconnected(ctx, l, err)
		c.follow()
		c.replica.CompareAndSwap(l, nil)
		if !needed {
			return
		}
		c.config.Logger.Debug("no connection to the server", "server", l.address, "error", err)
		if !warned && time.Since(away) > warnAfter && c.missesNodes() {
			warned = true
			level := slog.LevelWarn
			if c.config.AwayIsError {
				level = slog.LevelError
			}
			c.config.Logger.Log(ctx, level, "a server is out of reach: trying again", "server", l.address, "error", err)
		}
		if !retry.Sleep(ctx, pause) {
			return
		}
	}
}

// missesNodes reports whether requests may suffer from a node that is out of reach.
func (c *Client) missesNodes() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.hasRelay()
}

// connect makes a connection with a session.
func (c *Client) connect(ctx context.Context, l *link) (*Conn, error) {
	conn, welcome, err := dial(ctx, &c.config, l.address, func(replica bool) (*remote.Hello, error) {
		if replica && !c.replica.CompareAndSwap(nil, l) {
			return nil, errors.New("another replica has answered first")
		}
		return c.hello(l), nil
	})
	if err != nil {
		return nil, err
	}
	if err := c.welcomed(ctx, l, conn, welcome); err != nil {
		conn.End()
		return nil, AnsweredError{err}
	}
	if _, ok := conn.conn.(*polled); ok {
		c.polling.Do(func() {
			c.config.Logger.Warn("a proxy does not pass upgrades: polling over plain HTTP, which is slower", "server", l.address)
		})
	}
	if welcome.Stale {
		c.handling.Lock()
		defer c.handling.Unlock()
		c.config.Handler.Expired()
	}
	return conn, nil
}

func (c *Client) hello(l *link) *remote.Hello {
	c.handling.Lock()
	defer c.handling.Unlock()
	c.mu.Lock()
	l.outdated = false
	c.mu.Unlock()
	h := c.config.Handler.Hello()
	h.Version, h.Address = Version, l.address
	h.OnlyCalls = c.config.OnlyCalls
	c.mu.Lock()
	if c.replica.Load() == l {
		h.Run = c.lastRun
	} else if l.welcome != nil {
		h.Run = l.welcome.Run
	}
	inCluster := c.inCluster()
	c.mu.Unlock()
	if !inCluster {
		r := c.config.Handler.Report(func(uint64) bool { return true })
		h.Live, h.Actors = r.Live, r.Actors
	}
	return h
}

// welcomed gives a link its connection, if the Welcome begins a session.
func (c *Client) welcomed(ctx context.Context, l *link, conn *Conn, w *remote.Welcome) error {
	if w.Refused != "" {
		return fmt.Errorf("%w: %s", ErrRefused, w.Refused)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	v := w.View
	if v == nil {
		v = single
	}
	if v == single && !c.inCluster() && len(c.seeds) > 1 && c.replica.Load() != l {
		return fmt.Errorf("%w: it is neither a replica nor a node of a cluster: name one server only", ErrRefused)
	}
	if err := c.setView(ctx, l, v); err != nil {
		return err
	}
	if v != single && v.Self != l.address {
		if !w.Relays {
			return c.wrongAddress(l.address, v.Self)
		}
		c.joinBy = time.Now().Add(directWait)
	}
	l.tried, l.welcome, l.route = true, w, &route{conn: conn, relays: w.Relays}
	l.failure = nil
	c.lastRun = w.Run
	c.sendBalance(l)
	if l.outdated {
		conn.Fail(errOutdated)
	}
	return nil
}

// wrongAddress returns the error for a node that gives this process a session only at its own address.
func (c *Client) wrongAddress(dialled, own string) error {
	remedy := "a process that takes work must reach each node directly, or through a proxy in HTTP_PROXY (with TLS, HTTPS_PROXY)"
	if c.config.OnlyCalls {
		remedy = "check that this process reaches that address, or upgrade the node"
	}
	return fmt.Errorf("the node at %s accepts sessions at %s: %s", dialled, own, remedy)
}

// setView notes the view of a node, and connects to the nodes in it. It is called with mu held.
func (c *Client) setView(ctx context.Context, l *link, v *remote.View) error {
	if err := c.acceptView(v); err != nil {
		return err
	}
	l.view = v
	c.addLinks(ctx, v.Nodes)
	return nil
}

// disconnected notes that a link has no connection. It reports whether the client still needs the
// link: without any connection it tries all addresses that it knows.
func (c *Client) disconnected(ctx context.Context, l *link, err error) (needed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if l.route != nil {
		c.lost = time.Now()
	}
	l.tried, l.route, c.failure = true, nil, err
	l.failure = err
	switch alone := !c.hasConnection(); {
	case errors.Is(err, ErrExpired), alone && errors.Is(err, ErrRefused):
		c.stop(err)
	case alone:
		c.addLinks(ctx, c.seeds)
		c.failure = cmp.Or(c.answeredFailure(), err)
	case !c.isListed(l.address):
		delete(c.links, l.address)
		return false
	}
	return true
}

// answeredFailure returns the failure of a configured address at which a server has answered, or nil. It says
// more than the silence at the addresses which that server has named. It is called with mu held.
func (c *Client) answeredFailure() error {
	for _, seed := range c.seeds {
		l := c.links[seed]
		if !errors.As(l.failure, new(AnsweredError)) {
			continue
		}
		if l.view == nil {
			return l.failure
		}
		if direct := c.links[l.view.Self]; direct != nil && direct != l && direct.failure != nil {
			return fmt.Errorf("%w: %w", l.failure, direct.failure)
		}
		return l.failure
	}
	return nil
}

// serve handles a connection until it ends.
func (c *Client) serve(ctx context.Context, l *link, conn *Conn) error {
	goodbye := func() {
		reason := "the process ends"
		if c.Dismissed() {
			reason = ReasonDismissed
		}
		_ = conn.Send(FrameGoodbye, &remote.Goodbye{Reason: reason})
		conn.End()
	}
	defer context.AfterFunc(ctx, goodbye)()
	c.follow()
	return conn.Receive(func(t FrameType, body []byte) error {
		switch t {
		case FrameAnswer:
			return Decode("Answer", body, func(a *remote.Answer) { c.handleAnswer(conn, a) })
		case FrameView:
			return c.handleView(ctx, l, body)
		case FrameGoodbye:
			return errors.New("the server has ended the session")
		}
		err := c.callHandler(conn, t, body)
		if errors.Is(err, ErrExpired) {
			goodbye()
		}
		return err
	})
}

// Decode decodes the message of a frame and calls a function with it.
func Decode[T any, P interface {
	*T
	codec.Noun
}](name string, body []byte, use func(P)) error {
	message := P(new(T))
	if err := codec.Decode(name, body, message); err != nil {
		return err
	}
	use(message)
	return nil
}

func (c *Client) handleView(ctx context.Context, l *link, body []byte) error {
	v := new(remote.View)
	if err := codec.Decode("View", body, v); err != nil {
		return err
	}
	c.mu.Lock()
	err := c.setView(ctx, l, v)
	c.mu.Unlock()
	c.follow()
	return err
}

// callHandler gives a frame to the handler. It ignores a node that does not own the log group of
// the frame: the next owner has a report, which must stay true.
func (c *Client) callHandler(conn *Conn, t FrameType, body []byte) error {
	c.handling.Lock()
	defer c.handling.Unlock()
	if f := c.config.Follower; f != nil {
		return f.Frame(conn, t, body)
	}
	h := c.config.Handler
	fromOwner := func(token uint64, call func()) {
		if c.isOwner(conn, token) {
			call()
		}
	}
	switch t {
	case FrameAssignment:
		return Decode("Assignment", body, func(a *remote.Assignment) { fromOwner(a.Token, func() { h.Assigned(a) }) })
	case FrameStale:
		return Decode("Attempt", body, func(a *remote.Attempt) { fromOwner(a.Token, func() { h.Stale(*a) }) })
	case FrameTrial:
		return Decode("Attempt", body, func(a *remote.Attempt) { fromOwner(a.Token, func() { h.Trial(*a) }) })
	case FrameEviction:
		return Decode("Eviction", body, func(e *remote.Eviction) { fromOwner(e.Token, func() { h.Evict(*e) }) })
	case FrameTaken: // a durable record stays durable
		return Decode("Taken", body, func(t *remote.Taken) { h.Taken(t.Tokens) })
	case FrameExpired:
		var k remote.Claim
		if err := codec.Decode("Claim", body, &k); err != nil || !c.isOwner(conn, uint64(k.Group)) {
			return err
		}
		return ErrExpired
	}
	return fmt.Errorf("unknown frame type %d", t)
}
