package session

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"time"
)

// open connects to a server, through memory if it is in this process.
func (c *ClientConfig) open(ctx context.Context, address string) (net.Conn, error) {
	if c.Local == nil {
		return c.dialNetwork(ctx, address)
	}
	up, down := newBuffer(), newBuffer()
	go serveLocal(c.Local, &pipe{in: up, out: down})
	return &pipe{in: down, out: up}, nil
}

// serveLocal gives the request of a pipe to a handler. A refusal closes the pipe, and the client
// tries again.
func serveLocal(h http.Handler, p *pipe) {
	w := &upgrade{pipe: p, in: bufio.NewReaderSize(p, 64<<10)}
	if r, err := http.ReadRequest(w.in); err == nil {
		h.ServeHTTP(w, r)
	}
	if !w.hijacked {
		_ = p.Close()
	}
}

// upgrade is an http.ResponseWriter that can only be hijacked.
type upgrade struct {
	pipe     *pipe
	in       *bufio.Reader
	hijacked bool
}

func (*upgrade) Header() http.Header         { return http.Header{} }
func (*upgrade) WriteHeader(int)             {}
func (*upgrade) Write(b []byte) (int, error) { return len(b), nil }

func (u *upgrade) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	u.hijacked = true
	return u.pipe, bufio.NewReadWriter(u.in, nil), nil
}

// pipe is one end of a connection in memory. Unlike net.Pipe it has buffers, so that a sender can
// write its frame itself. It has no deadlines, because both ends live and die together.
type pipe struct{ in, out *buffer }

func (*pipe) LocalAddr() net.Addr              { return &net.UnixAddr{Name: "memory"} }
func (p *pipe) RemoteAddr() net.Addr           { return p.LocalAddr() }
func (*pipe) SetDeadline(time.Time) error      { return nil }
func (*pipe) SetReadDeadline(time.Time) error  { return nil }
func (*pipe) SetWriteDeadline(time.Time) error { return nil }

func (p *pipe) Read(to []byte) (int, error) {
	b := p.in
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.bytes.Len() == 0 && !b.closed {
		b.changed.Wait()
	}
	b.changed.Broadcast()
	return b.bytes.Read(to)
}

func (p *pipe) Write(from []byte) (n int, err error) {
	b := p.out
	b.mu.Lock()
	defer b.mu.Unlock()
	for ; !b.closed; b.changed.Wait() {
		if n += b.add(from[n:]); n == len(from) {
			return n, nil
		}
	}
	return n, io.ErrClosedPipe
}

// tryWrite writes as many bytes as it can without waiting.
func (p *pipe) tryWrite(from []byte) int {
	p.out.mu.Lock()
	defer p.out.mu.Unlock()
	return p.out.add(from)
}

// Close lets the other end read what was written.
func (p *pipe) Close() error {
	for _, b := range []*buffer{p.in, p.out} {
		b.mu.Lock()
		if b.closed = true; b == p.in {
			b.bytes.Reset()
		}
		b.changed.Broadcast()
		b.mu.Unlock()
	}
	return nil
}

// bufferBytes is the size of a buffer, about that of a socket.
const bufferBytes = 256 << 10

// buffer is one direction of a pipe.
type buffer struct {
	mu      sync.Mutex
	changed sync.Cond
	bytes   bytes.Buffer
	closed  bool
}

func newBuffer() *buffer {
	b := new(buffer)
	b.changed.L = &b.mu
	return b
}

// add returns how many bytes had room. The caller holds the lock.
func (b *buffer) add(from []byte) (n int) {
	if !b.closed {
		n, _ = b.bytes.Write(from[:min(len(from), bufferBytes-b.bytes.Len())]) // never fails
		b.changed.Broadcast()
	}
	return n
}
