package link

import (
	"context"
	"sync"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
	"github.com/holdfast-io/holdfast/internal/node/session"
)

// peer is another node of the cluster.
type peer struct {
	node    host.Node
	listed  context.Context // ends when the cluster does not list the node
	remove  context.CancelFunc
	serving sync.Mutex // held from Connected to Disconnected

	mu      sync.Mutex
	conn    *session.Conn // nil: not connected
	dropped bool          // messages, because the node does not read
}

// setConn makes a connection the current one, unless the node is gone.
func (p *peer) setConn(c *session.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.listed.Err() != nil {
		return false
	}
	p.conn, p.dropped = c, false
	return true
}

// forget makes Send return false until the next connection.
func (p *peer) forget() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.conn = nil
}

// fail ends the current connection. Frames that are not written are lost.
func (p *peer) fail(err error) {
	if c := p.current(); c != nil {
		c.Fail(err)
	}
}

func (p *peer) current() *session.Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.conn
}

// unwrittenMax bounds the bytes that wait for a node that does not read, before its messages are
// dropped. Other frames are bounded by the requests of callers.
const unwrittenMax = 64 << 20

func (p *peer) send(f *wire.Frame) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conn == nil {
		return false
	}
	if f.Kind == wire.KindDeliver && (p.dropped || p.conn.Unwritten() > unwrittenMax) {
		p.dropped = true
		return true
	}
	return p.conn.SendBody(session.FrameNode, func(b []byte) []byte { return wire.Append(b, f) }) == nil
}

// mayResend reports whether messages were dropped and there is room again. It does so once.
func (p *peer) mayResend() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.dropped || p.conn == nil || p.conn.Unwritten() > unwrittenMax/2 {
		return false
	}
	p.dropped = false
	return true
}
