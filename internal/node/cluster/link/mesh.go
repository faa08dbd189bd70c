package link

import (
	"context"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/authority"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
	"github.com/holdfast-io/holdfast/internal/node/session"
)

// Config configures a Mesh.
type Config struct {
	Self      host.NodeID
	Listener  net.Listener
	Authority authority.Authority
	Logger    *slog.Logger

	Connected    func(peer host.NodeID)
	Receive      func(peer host.NodeID, f *wire.Frame)
	Disconnected func(peer host.NodeID)
	Resend       func(peer host.NodeID) // messages to the peer were dropped, and there is room again
}

// Mesh has the connections of a node. It is safe for concurrent use.
type Mesh struct {
	config  Config
	tls     *tls.Config
	running context.Context
	stop    context.CancelFunc
	tasks   sync.WaitGroup

	mu    sync.Mutex
	peers map[host.NodeID]*peer
}

// protocols are the versions of package wire that this node speaks, the newest first. The TLS
// handshake fails unless two nodes have one in common. A new field or kind of frame that older
// nodes may ignore needs no new version.
var protocols = []string{"holdfast/1"}

// New accepts connections from other nodes until Close, which closes the listener.
func New(c Config) (*Mesh, error) {
	config, err := c.Authority.Config(nameOf(c.Self))
	if err != nil {
		return nil, err
	}
	config.NextProtos = protocols
	m := &Mesh{config: c, tls: config, peers: map[host.NodeID]*peer{}}
	m.running, m.stop = context.WithCancel(context.Background())
	m.tasks.Go(m.accept)
	return m, nil
}

// nameOf returns the name of a node in its certificate.
func nameOf(id host.NodeID) string { return hex.EncodeToString(id[:]) }

// SetNodes sets the nodes of the cluster. The mesh connects to new ones, and ends the connections
// of those that are gone. The caller calls it for each beat.
func (m *Mesh) SetNodes(nodes []host.Node) {
	m.update(nodes)
	for _, p := range m.all() {
		if p.mayResend() {
			m.config.Resend(p.node.ID)
		}
	}
}

func (m *Mesh) all() []*peer {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Values(m.peers))
}

func (m *Mesh) update(nodes []host.Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.running.Err() != nil {
		return
	}
	listed := make(map[host.NodeID]bool, len(nodes))
	for _, n := range nodes {
		listed[n.ID] = true
		if n.ID == m.config.Self || m.peers[n.ID] != nil {
			continue
		}
		p := &peer{node: n}
		p.listed, p.remove = context.WithCancel(m.running)
		m.peers[n.ID] = p
		if string(m.config.Self[:]) < string(n.ID[:]) {
			m.tasks.Go(func() { m.dial(p) })
		}
	}
	for id, p := range m.peers {
		if !listed[id] {
			delete(m.peers, id)
			p.remove()
			p.fail(errGone)
		}
	}
}

// Send sends a frame, unless the peer is not connected: then it returns false. A frame that was
// sent is lost if the connection breaks.
func (m *Mesh) Send(to host.NodeID, f *wire.Frame) bool {
	m.mu.Lock()
	p := m.peers[to]
	m.mu.Unlock()
	return p != nil && p.send(f)
}

// Connected reports whether there is a connection to a peer.
func (m *Mesh) Connected(to host.NodeID) bool {
	m.mu.Lock()
	p := m.peers[to]
	m.mu.Unlock()
	return p != nil && p.current() != nil
}

// Close ends all connections after their frames are written.
func (m *Mesh) Close() {
	m.mu.Lock()
	m.stop()
	m.mu.Unlock()
	for _, p := range m.all() {
		if c := p.current(); c != nil {
			c.End()
		}
	}
	_ = m.config.Listener.Close()
	m.tasks.Wait()
}

const (
	handshakeTime = 5 * time.Second
	dialPause     = 50 * time.Millisecond // after a refusal: a node learns of a new one at its next beat
	dialPauseMax  = time.Second
	silentTime    = 5 * time.Second // without a connection before a warning
)

// dial keeps a connection to a peer while it is listed.
func (m *Mesh) dial(p *peer) {
	lost, warned := time.Now(), false
	for pause := dialPause; p.listed.Err() == nil; pause = min(2*pause, dialPauseMax) {
		conn, err := m.connect(p)
		if err == nil {
			err = m.serve(p, conn)
			pause, lost, warned = dialPause, time.Now(), false
		}
		if time.Since(lost) > silentTime && !warned && p.listed.Err() == nil {
			warned = true
			m.config.Logger.Warn("node cannot be reached: check its address and the network", "node", p.node.ID.String(), "address", p.node.Address, "error", err)
		}
		retry.Sleep(p.listed, pause)
	}
}

func (m *Mesh) connect(p *peer) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(p.listed, handshakeTime)
	defer cancel()
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", p.node.Address)
	if err != nil {
		return nil, err
	}
	config := m.tls.Clone()
	config.ServerName = nameOf(p.node.ID)
	conn := tls.Client(raw, config)
	err = conn.HandshakeContext(ctx)
	if err == nil {
		_ = conn.SetReadDeadline(time.Now().Add(handshakeTime))
		_, err = conn.Read(make([]byte, len(accepted)))
	}
	if err != nil {
		_ = raw.Close()
		return nil, fmt.Errorf("the node refuses the connection: %w", err)
	}
	return conn, nil
}

// accepted is the first byte of a connection, from the node that accepts it.
var accepted = []byte{1}

// accept serves the connections of nodes with lower ids.
func (m *Mesh) accept() {
	for {
		raw, err := m.config.Listener.Accept()
		switch {
		case err != nil && m.running.Err() != nil, errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			m.config.Logger.Warn("cannot accept connections of other nodes", "error", err)
			time.Sleep(dialPauseMax) // such as: too many open files
		default:
			m.tasks.Go(func() { m.admit(raw) })
		}
	}
}

// admit serves a connection if it is that of a listed node.
func (m *Mesh) admit(raw net.Conn) {
	ctx, cancel := context.WithTimeout(m.running, handshakeTime)
	defer cancel()
	conn := tls.Server(raw, m.tls)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		return
	}
	name := authority.Name(conn.ConnectionState())
	var id host.NodeID
	if n, err := hex.Decode(id[:], []byte(name)[:min(len(name), 2*len(id))]); n != len(id) || err != nil {
		_ = conn.Close()
		return
	}
	m.mu.Lock()
	p := m.peers[id]
	m.mu.Unlock()
	if p == nil {
		_ = conn.Close() // this node learns of it at the next beat, and it connects again
		return
	}
	if _, err := conn.Write(accepted); err != nil {
		_ = conn.Close()
		return
	}
	_ = m.serve(p, conn)
}

// lease is the time after which a connection without a frame has ended.
const lease = 3 * time.Second

var (
	errGone     = errors.New("the cluster does not list the node")
	errReplaced = errors.New("the node has connected again")
)

// serve receives the frames of a connection until it ends.
func (m *Mesh) serve(p *peer, c net.Conn) error {
	p.fail(errReplaced)
	p.serving.Lock()
	defer p.serving.Unlock()
	conn := session.NewConn(c, wire.BytesMax, lease)
	if !p.setConn(conn) {
		conn.End()
		return context.Canceled
	}
	m.config.Connected(p.node.ID)
	err := conn.Receive(func(_ session.FrameType, body []byte) error {
		f, err := wire.Decode(body)
		if err != nil {
			return fmt.Errorf("malformed frame of node %v: %w", p.node.ID, err)
		}
		m.config.Receive(p.node.ID, f)
		return nil
	})
	p.forget()
	m.config.Disconnected(p.node.ID)
	return err
}
