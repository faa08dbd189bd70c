package sidecar

import (
	"bytes"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/web"
)

// The package kar-sdk opens one connection with HTTP/2 and never another, so no time limit may close it.

// ownListener marks the connections that may be those of the application.
type ownListener struct {
	net.Listener
	anyHost bool
	spoken  *atomic.Bool // set by the first one with HTTP/2
}

// Accept implements net.Listener.
func (l ownListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if tcp, ok := conn.(*net.TCPConn); ok && (l.anyHost || web.IsLoopback(conn.RemoteAddr())) {
		return &ownConn{TCPConn: tcp, spoken: l.spoken}, nil
	}
	return conn, err
}

type ownConn struct {
	*net.TCPConn
	spoken       *atomic.Bool
	begun, lasts atomic.Bool
}

// Read implements net.Conn.
func (c *ownConn) Read(p []byte) (int, error) {
	n, err := c.TCPConn.Read(p)
	if !c.begun.Swap(true) && bytes.HasPrefix(p[:n], []byte("PRI ")) {
		c.lasts.Store(true)
		c.spoken.Store(true)
		_ = c.SetReadDeadline(time.Time{}) // that for the first request; the next read reports a failure
	}
	return n, err
}

// spareLasting limits the idle timeout of a server to the other connections.
func spareLasting(server *http.Server) {
	var timers sync.Map // by idle connection
	limit, next := server.IdleTimeout, server.ConnState
	server.IdleTimeout = -1
	server.ConnState = func(conn net.Conn, state http.ConnState) {
		if own, ok := conn.(*ownConn); ok && own.lasts.Load() && state == http.StateIdle {
			return
		}
		if timer, ok := timers.LoadAndDelete(conn); ok {
			timer.(*time.Timer).Stop()
		}
		if state == http.StateIdle {
			timers.Store(conn, time.AfterFunc(limit, func() {
				timers.Delete(conn)
				_ = conn.Close()
			}))
		}
		if next != nil {
			next(conn, state)
		}
	}
}
