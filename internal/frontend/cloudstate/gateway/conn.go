package gateway

import (
	"bufio"
	"bytes"
	"net"
	"runtime"
	"sync"
	"time"
)

const (
	readBufferBytes = 16 << 10 // about a hundred small calls
	// pendingBytesMax is the amount of unsent bytes at which Write waits. net/http writes at most a frame more.
	pendingBytesMax = 64 << 10
	// closeWait bounds the wait of Close for a client that does not read.
	closeWait = time.Second
)

// mergingListener accepts mergingConns. It passes on a connection with TLS, which net/http knows by its type.
type mergingListener struct{ net.Listener }

// Accept implements net.Listener.
func (l mergingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if plain, ok := conn.(*net.TCPConn); ok {
		c := &mergingConn{TCPConn: plain}
		c.sent.L = &c.mu
		return c, nil
	}
	return conn, err
}

// mergingConn saves system calls for HTTP/2, where net/http reads each frame in two parts, and writes the
// head, the message and the status of a reply one by one. It does not change HTTP/1, whose writes have deadlines.
type mergingConn struct {
	*net.TCPConn
	begun  bool          // the first Read has returned; net/http writes only after it
	reader *bufio.Reader // nil: not HTTP/2

	mu      sync.Mutex
	sent    sync.Cond
	pending []byte
	spare   []byte
	sending bool  // a goroutine runs send
	err     error // of the first write that has failed
}

// Read implements net.Conn.
func (c *mergingConn) Read(p []byte) (int, error) {
	if c.reader != nil {
		return c.reader.Read(p)
	}
	n, err := c.TCPConn.Read(p)
	if !c.begun && bytes.HasPrefix(p[:n], []byte("PRI * HTTP/2.0")) {
		c.reader = bufio.NewReaderSize(c.TCPConn, readBufferBytes)
	}
	c.begun = true
	return n, err
}

// Write implements net.Conn. For HTTP/2 it returns before the bytes are sent.
func (c *mergingConn) Write(p []byte) (int, error) {
	if c.reader == nil {
		return c.TCPConn.Write(p)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.pending) >= pendingBytesMax && c.err == nil {
		c.sent.Wait()
	}
	if c.err != nil {
		return 0, c.err
	}
	c.pending = append(c.pending, p...)
	if !c.sending {
		c.sending = true
		go c.send()
	}
	return len(p), nil
}

// send writes until nothing is pending. Before each write it lets the other goroutines add their frames.
func (c *mergingConn) send() {
	for more := true; more; {
		runtime.Gosched()
		c.mu.Lock()
		batch := c.pending
		c.pending = c.spare[:0]
		c.sent.Broadcast()
		c.mu.Unlock()
		_, err := c.TCPConn.Write(batch)
		if err != nil {
			_ = c.TCPConn.Close() // net/http may have nothing more to write, and learns it from Read
		}
		c.mu.Lock()
		more = err == nil && len(c.pending) > 0
		c.spare, c.err, c.sending = batch, err, more
		c.sent.Broadcast()
		c.mu.Unlock()
	}
}

// Close implements net.Conn. It sends the pending bytes first.
func (c *mergingConn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sending {
		_ = c.SetWriteDeadline(time.Now().Add(closeWait)) // fails if the connection is closed
	}
	for c.sending {
		c.sent.Wait()
	}
	return c.TCPConn.Close()
}
