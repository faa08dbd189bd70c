package live

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

const (
	// queueBytesMax bounds the messages that wait for one peer, and those from it that wait for
	// the node. It is a quarter of a second at 1 Gbit/s. The last message may exceed it.
	queueBytesMax = 32 << 20
	// clientMessagesMax bounds the messages of a client that wait for the node: a command and its repeats.
	clientMessagesMax = 4
	// absentBytesMax bounds the messages for a peer that is not connected. They bridge a start.
	absentBytesMax = 256 << 10

	// The pause between two dials doubles. A peer that starts ends it with its own dial.
	dialPauseMin = 10 * time.Millisecond
	dialPauseMax = time.Second

	// A connection without a heartbeat for silenceMax is replaced. TCP alone would take
	// minutes to notice that a cut has healed.
	heartbeatPause = time.Second
	silenceMax     = 5 * time.Second
)

var (
	errDialing   = errors.New("not connected yet")
	errSuccessor = errors.New("a node with a higher ID has taken its address")
)

// peer is another node at an address, with the messages for it.
type peer struct {
	network  *network
	id       replica.ID
	endpoint string
	client   bool            // one of Config.Clients
	ctx      context.Context // ends both connections
	cancel   context.CancelFunc

	seen    signal      // the peer has dialed this node
	refuses atomic.Bool // its last verdict was impostor

	inboxBytes atomic.Int64
	inboxRoom  signal

	mu     sync.Mutex
	queue  []byte    // messages before their encryption
	queued uint64    // their number
	met    bool      // there has been a connection
	tls    *tls.Conn // over outlet; nil without a connection
	outlet *outlet
	err    error              // of the last connection
	hangUp context.CancelFunc // ends the connection that the peer has dialed
}

// room returns the part of queueBytesMax that a message of the peer takes in the inbox.
func (p *peer) room(m message) int64 {
	if p.client {
		return queueBytesMax/clientMessagesMax + 1
	}
	return int64(m.bytes())
}

// send queues a message until flush, and reports whether there was room.
func (p *peer) send(m message) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.tls == nil && len(p.queue)+m.bytes() > absentBytesMax || p.tls != nil && len(p.queue)+p.outlet.waitingBytes() > queueBytesMax {
		return false
	}
	p.queue = m.append(p.queue)
	p.queued++
	return true
}

// flush sends the queue, if the peer is connected. It does not wait.
func (p *peer) flush() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.tls != nil && len(p.queue) > 0 {
		_, _ = p.tls.Write(p.queue) // fails only after a read has failed, which ends the connection
		p.outlet.push()
		p.queue, p.queued = reuse(p.queue), 0
	}
}

// keepConnected dials the peer again and again. It logs an outage when its reason changes,
// but not the first attempts: nodes do not start at the same time.
func (p *peer) keepConnected() {
	logger := p.network.config.Logger.With("peer", p.id, "address", p.endpoint)
	pause, logged := dialPauseMin, ""
	for p.network.ready.wait(p.ctx) {
		err := p.connect(func() {
			level := slog.LevelDebug
			if logged != "" {
				level = slog.LevelInfo
			}
			logger.Log(p.ctx, level, "peer connected")
			pause, logged = dialPauseMin, ""
		})
		p.noteOutage(err, pause == dialPauseMax || errors.Is(err, context.DeadlineExceeded))
		if reason := innermost(err).Error(); pause == dialPauseMax && reason != logged && p.ctx.Err() == nil {
			level := slog.LevelWarn
			if errors.Is(err, errSuccessor) {
				level = slog.LevelDebug // lists may keep a node that was replaced
			}
			logger.Log(p.ctx, level, "peer not connected", "error", err)
			logged = reason
		}
		time.Sleep(dialPauseMin)
		select {
		case <-time.After(pause - dialPauseMin):
		case <-p.seen:
		case <-p.ctx.Done():
			return
		}
		pause = min(2*pause, dialPauseMax)
	}
}

// noteOutage notes why there is no connection. If the outage lasts, it applies Config.DropStale.
// A peer that has not started yet keeps its messages.
func (p *peer) noteOutage(reason error, lasts bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.err = reason
	if p.met && lasts && p.network.config.DropStale {
		p.network.lost.Add(p.queued)
		p.queue, p.queued = nil, 0
	}
}

// innermost returns an error without its wrappers, which name ports that differ each time.
func innermost(err error) error {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err
}

// connect serves one connection and returns the reason for its end.
func (p *peer) connect(connected func()) error {
	o := &outlet{wake: newSignal()}
	c, err := p.dial(p.ctx, o)
	if err != nil {
		return err
	}
	defer c.Close()
	connected()
	o.open()
	p.network.running.Go(func() {
		defer c.Close()
		_ = o.drain(c.ctx) // the read below fails too
	})
	p.attach(c.Conn, o)
	defer p.attach(nil, nil)
	p.flush()
	p.network.introduce()
	for beat := make([]byte, 1); err == nil; _, err = c.Read(beat) {
		_ = c.SetReadDeadline(time.Now().Add(p.network.config.silence))
	}
	return err
}

func (p *peer) attach(c *tls.Conn, o *outlet) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.tls, p.outlet = c, o
	p.met = true
}

// outage returns nil if the peer is connected, and otherwise the reason.
func (p *peer) outage() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.tls != nil {
		return nil
	}
	return cmp.Or(p.err, errDialing)
}

// dial returns a connection that the peer has accepted: for messages through an outlet, or
// without one a stream.
func (p *peer) dial(ctx context.Context, o *outlet) (*connection, error) {
	ctx, cancel := context.WithTimeout(ctx, p.network.config.silence)
	defer cancel()
	raw, err := p.network.config.Dial(ctx, "tcp", p.endpoint)
	if err != nil {
		return nil, err
	}
	if o != nil {
		o.Conn, raw = raw, o
	}
	c := own(p.ctx, tls.Client(raw, p.network.keys.tls))
	inTime := context.AfterFunc(ctx, c.cancel)
	err = p.greet(c.Conn, hello{p.network.config.Self, p.id, o == nil})
	if !inTime() {
		err = fmt.Errorf("greet: %w", ctx.Err())
	}
	if err != nil {
		c.cancel()
		return nil, err
	}
	return c, nil
}

// greet returns nil if the other end has the peer's key and accepts this node. Only here does
// a node learn a key from a connection: it has chosen the address itself.
func (p *peer) greet(c *tls.Conn, h hello) error {
	if err := binary.Write(c, binary.BigEndian, h); err != nil {
		return fmt.Errorf("greet: %w", err)
	}
	var v verdict
	if err := binary.Read(c, binary.BigEndian, &v); err != nil {
		return fmt.Errorf("greet: %w", err)
	}
	if v != misdialed {
		if err := p.network.keys.bind(p.id, keyOf(c)); err != nil {
			return err
		}
		if err := p.checkHistory(c); err != nil {
			return err
		}
		p.refuses.Store(v == impostor)
		p.network.countRefusals()
	}
	if next := v; v == misdialed && binary.Read(c, binary.BigEndian, &next) == nil && next == successor {
		return errSuccessor
	}
	if v != accepted {
		return errors.New(v.String())
	}
	return nil
}
