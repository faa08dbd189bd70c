package overload

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
)

// connections makes requests over HTTP/1.1, each on its caller's goroutine. With three goroutines for each request,
// http.Transport collapses in a rush before the server does. As there, a caller that gives up closes its connection.
type connections struct {
	mu   sync.Mutex
	idle map[string][]net.Conn // by address; at most as many as there were open requests
}

var buffers = sync.Pool{New: func() any { return bufio.NewReadWriter(bufio.NewReader(nil), bufio.NewWriter(nil)) }}

// received is a response with its body.
type received struct {
	*http.Response
	body []byte
}

// do repeats a request that has failed on an idle connection, which the server may have closed meanwhile.
func (c *connections) do(r *http.Request) (received, error) {
	if conn := c.take(r.URL.Host); conn != nil {
		got, err := c.exchange(conn, r)
		if got.Response != nil || r.Context().Err() != nil {
			return got, err
		}
		if r.Body, err = r.GetBody(); err != nil {
			return got, err
		}
	}
	conn, err := (&net.Dialer{KeepAlive: -1}).DialContext(r.Context(), "tcp", r.URL.Host)
	if err != nil {
		return received{}, err
	}
	return c.exchange(conn, r)
}

func (c *connections) exchange(conn net.Conn, r *http.Request) (received, error) {
	inTime := context.AfterFunc(r.Context(), func() { _ = conn.Close() })
	got, err := roundTrip(conn, r)
	if !inTime() || err != nil || got.Close {
		_ = conn.Close()
		return got, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.idle[r.URL.Host] = append(c.idle[r.URL.Host], conn)
	return got, nil
}

func roundTrip(conn net.Conn, r *http.Request) (got received, err error) {
	b := buffers.Get().(*bufio.ReadWriter)
	defer buffers.Put(b)
	b.Reader.Reset(conn)
	b.Writer.Reset(conn)
	if err := r.Write(b.Writer); err != nil {
		return got, err
	}
	if err := b.Flush(); err != nil {
		return got, err
	}
	if got.Response, err = http.ReadResponse(b.Reader, r); err != nil {
		return got, err
	}
	defer got.Body.Close()
	got.body, err = io.ReadAll(got.Body)
	return got, err
}

// take returns the connection that was used last, or nil.
func (c *connections) take(address string) net.Conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	idle := c.idle[address]
	if len(idle) == 0 {
		return nil
	}
	c.idle[address] = idle[:len(idle)-1]
	return idle[len(idle)-1]
}

// close closes all connections. No request may be open.
func (c *connections) close() {
	for _, idle := range c.idle {
		for _, conn := range idle {
			_ = conn.Close()
		}
	}
}
